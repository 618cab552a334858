package image

import (
	"maps"
	"slices"
	"strings"

	"ottla/controller/record"
	"ottla/internal/meta/mirror/state"
	"ottla/protocol/acl"
)

// phases has each phase at its code in the records.
var phases = []state.Phase{1: state.Mirroring, 2: state.Forwarding, 3: state.Promoting, 4: state.Promoted}

func phaseCode(p state.Phase) int32 { return int32(slices.Index(phases, p)) }

// MirrorRecords returns the records that create m, or replace a mirror that has the properties before.
func MirrorRecords(m *state.Mirror, before map[string]string) []*record.Record {
	rs := []*record.Record{record.Of(&record.Mirror{
		Name: m.Name, Id: m.ID[:], Phase: phaseCode(m.Phase), CreatedMs: m.CreatedMs,
		Brokers: strings.Join(m.Source.Brokers, ","), SourceClusterId: m.SourceClusterID,
		Topics: m.Settings.Topics, ExcludeTopics: m.Settings.ExcludeTopics, Groups: m.Settings.Groups,
		SkipAcls: m.Settings.SkipACLs, BytesPerSecond: m.Settings.BytesPerSecond,
	})}
	after := m.Source.Properties
	for _, name := range sortedKeys(before) {
		if _, kept := after[name]; !kept {
			rs = append(rs, record.Of(&record.MirrorProperty{Mirror: m.Name, Name: name}))
		}
	}
	for _, name := range sortedKeys(after) {
		if was, had := before[name]; !had || was != after[name] {
			rs = append(rs, record.Of(&record.MirrorProperty{Mirror: m.Name, Name: name, Value: new(after[name])}))
		}
	}
	return rs
}

// MirrorTopicRecords returns the records that put t into its phase. They leave out its maps of partitions.
func MirrorTopicRecords(t *state.Topic) []*record.Record {
	rs := []*record.Record{record.Of(&record.MirrorTopic{
		Mirror: t.Mirror, Name: t.Name, TopicId: t.ID[:], SourceId: t.SourceID[:],
		Phase: phaseCode(t.Phase), Previous: phaseCode(t.Previous), Forced: t.Forced,
		Version: int64(t.Version), SinceMs: t.SinceMs, OffsetsCopiedMs: t.OffsetsCopiedMs,
	})}
	for _, end := range t.Ends {
		rs = append(rs, record.Of(&record.MirrorEnd{
			TopicId: t.ID[:], Offset: int64(end.Offset), LeaderEpoch: int32(end.LeaderEpoch),
			SourceEnd: int64(end.SourceEnd), ContactMs: end.ContactMs, Aborted: end.Aborted,
		}))
	}
	return rs
}

// MirrorACLRecord returns the record that adds an ACL which a mirror owns.
func MirrorACLRecord(mirror string, a acl.ACL) *record.Record {
	r := ACLRecord(a, false)
	r.GetAccessControlEntry().Mirror = mirror
	return r
}

// mirrorRecords must follow aclRecords, which would take the ACLs from their owners.
func (i *Image) mirrorRecords() (rs []*record.Record) {
	for _, m := range i.Mirrors() {
		rs = append(rs, MirrorRecords(m, nil)...)
		for _, t := range i.MirrorTopics(m.Name) {
			rs = append(rs, MirrorTopicRecords(t)...)
			rs = append(rs, mirrorPartitionRecords(t)...)
		}
		for a := range i.MirrorACLs(m.Name).All() {
			rs = append(rs, MirrorACLRecord(m.Name, a))
		}
	}
	return rs
}

func mirrorPartitionRecords(t *state.Topic) (rs []*record.Record) {
	partitions := slices.AppendSeq(slices.Collect(maps.Keys(t.Stopped)), maps.Keys(t.Compacted))
	partitions = slices.AppendSeq(partitions, maps.Keys(t.LeftBehind))
	partitions = slices.AppendSeq(partitions, maps.Keys(t.Warnings))
	slices.Sort(partitions)
	for _, p := range slices.Compact(partitions) {
		rs = append(rs, record.Of(&record.MirrorPartition{
			TopicId: t.ID[:], Partition: p, StopReason: t.Stopped[p], CompactedBelow: int64(t.Compacted[p]),
			LeftBehindEnd: int64(t.LeftBehind[p]), Warning: t.Warnings[p],
		}))
	}
	return rs
}
