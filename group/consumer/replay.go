package consumer

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/group/assign"
	"ottla/group/runtime"
	"ottla/internal/base/nullable"
)

// Replays implements kind.Machine.
func (s *Groups) Replays(recordType int16) bool {
	return recordType >= groupRecord && recordType <= progressRecord || recordType == regexRecord
}

// Apply implements kind.Machine. Any record creates its group and member, because compaction may have
// removed the records that came first.
func (s *Groups) Apply(r runtime.Record) (string, error) {
	in := kbin.Reader{Src: r.Key}
	k := key{recordType: in.Int16(), group: in.String()}
	if k.hasName() {
		k.name = in.String()
	}
	if err := in.Complete(); err != nil {
		return "", fmt.Errorf("decode key of consumer group record type %d: %w", k.recordType, err)
	}
	g, exists := s.groups.Get(k.group)
	if r.Value == nil {
		if k.recordType == groupRecord {
			s.groups.Delete(k.group)
		} else if exists {
			g.applyTombstone(k)
		}
		return k.group, nil
	}
	if !exists {
		g = newGroup(s.timeline)
	}
	if err := g.apply(k, r.Value); err != nil {
		return "", fmt.Errorf("consumer group %q, record type %d: %w", k.group, k.recordType, err)
	}
	if !exists {
		s.groups.Set(k.group, g)
	}
	return k.group, nil
}

func (g *group) applyTombstone(k key) {
	e := g.epochs.Get()
	switch k.recordType {
	case legacyRecord:
		e.legacyMetadata = false
		g.epochs.Set(e)
	case targetEpochRecord:
		e.assignment, e.assignedAtMs = firstEpoch, 0
		g.epochs.Set(e)
	case subscriptionRecord:
		g.setMember(k.name, nil)
	case progressRecord:
		if m := g.member(k.name); m != nil {
			g.setMember(k.name, &member{id: m.id, subscription: m.subscription, progress: newMember("").progress})
		}
	case targetRecord:
		g.targets.Delete(k.name)
	case regexRecord:
		g.matches.Delete(k.name)
	}
}

// apply changes nothing unless the whole value can be decoded.
func (g *group) apply(k key, value []byte) error {
	in := &reader{Reader: kbin.Reader{Src: value}}
	if version := in.Int16(); version != 0 {
		return fmt.Errorf("the value has version %d, but this broker supports only version 0", version)
	}
	e, m := g.epochs.Get(), newMember(k.name)
	if old := g.member(k.name); old != nil {
		*m = *old
	}
	set := func() { g.epochs.Set(e) }
	switch k.recordType {
	case legacyRecord:
		e.legacyMetadata = true
	case groupRecord:
		e.group, e.metadataHash = in.epoch()
	case targetEpochRecord:
		e.assignment, e.assignedAtMs = in.epoch()
	case subscriptionRecord:
		m.subscription, set = in.subscription(), func() { g.setMember(m.id, m) }
	case progressRecord:
		m.progress, set = in.progress(), func() { g.setMember(m.id, m) }
	case targetRecord:
		target := partitionsOf(in.partitions(0))
		set = func() { g.targets.Set(k.name, target) }
	case regexRecord:
		topics := in.strings()
		set = func() { g.matches.Set(k.name, topics) }
	}
	if !in.ok() {
		return fmt.Errorf("decode value: %w", kbin.ErrNotEnoughData)
	}
	set()
	return nil
}

// reader decodes a value. What it returns does not alias the value.
type reader struct {
	kbin.Reader
	badField bool
}

func (r *reader) ok() bool { return r.Ok() && !r.badField }

// tags reads the tagged fields that end a struct, and calls field0, if not nil, for tag 0.
func (r *reader) tags(field0 func(*reader)) {
	for n := r.Uvarint(); n > 0 && r.ok(); n-- {
		tag := r.Uvarint()
		field := reader{Reader: kbin.Reader{Src: r.Span(int(r.Uvarint()))}}
		if tag == 0 && field0 != nil {
			field0(&field)
			r.badField = !field.ok()
		}
	}
}

func (r *reader) epoch() (epoch int32, tagged int64) {
	epoch = r.Int32()
	r.tags(func(f *reader) { tagged = f.Int64() })
	return epoch, tagged
}

func (r *reader) strings() (list []string) {
	for n := r.CompactArrayLen(); n > 0 && r.ok(); n-- {
		list = append(list, r.CompactString())
	}
	return sortedSet(list)
}

func (r *reader) subscription() (s subscription) {
	s.instance, s.rack = nullable.OrEmpty(r.CompactNullableString()), nullable.OrEmpty(r.CompactNullableString())
	s.client.ID, s.client.Host = r.CompactString(), r.CompactString()
	s.topics, s.regex = r.strings(), nullable.OrEmpty(r.CompactNullableString())
	s.rebalanceTimeoutMs, s.assignor = r.Int32(), nullable.OrEmpty(r.CompactNullableString())
	r.tags(func(f *reader) {
		if f.Uvarint() == 0 { // null
			return
		}
		s.classic = &classicMetadata{sessionTimeoutMs: f.Int32()}
		for n := f.CompactArrayLen(); n > 0 && f.ok(); n-- {
			s.classic.protocols = append(s.classic.protocols,
				kmsg.JoinGroupRequestProtocol{Name: f.CompactString(), Metadata: bytes.Clone(f.CompactBytes())})
			f.tags(nil)
		}
		f.badField = f.badField || len(s.classic.protocols) == 0
	})
	return s
}

func (r *reader) progress() (p progress) {
	p.epoch, p.previousEpoch, p.state = r.Int32(), r.Int32(), memberState(r.Int8())
	p.assigned = r.partitions(max(p.epoch, 0))
	p.revoking = r.partitions(max(p.epoch, 0))
	r.tags(nil)
	return p
}

// partitions reads a list by topic. Records from before KIP-1251 have no epochs, and get since.
func (r *reader) partitions(since int32) (list []held) {
	for topics := r.CompactArrayLen(); topics > 0 && r.ok(); topics-- {
		topic, start := r.Uuid(), len(list)
		for n := r.CompactArrayLen(); n > 0 && r.ok(); n-- {
			list = append(list, held{assign.Partition{Topic: topic, Index: r.Int32()}, since})
		}
		r.tags(func(f *reader) {
			if int(f.CompactArrayLen()) == len(list)-start {
				for n := start; n < len(list); n++ {
					list[n].since = f.Int32()
				}
			}
		})
	}
	slices.SortFunc(list, compareHeld)
	return slices.CompactFunc(list, func(a, b held) bool { return a.Partition == b.Partition })
}
