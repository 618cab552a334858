package share

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/group/assign"
	"ottla/group/kind"
	"ottla/group/runtime"
	"ottla/internal/base/nullable"
	"ottla/protocol"
)

// Kafka's record types for share groups.
const (
	subscriptionRecord int16 = 10 // ShareGroupMemberMetadata, by member
	groupRecord        int16 = 11 // ShareGroupMetadata
	targetEpochRecord  int16 = 12 // ShareGroupTargetAssignmentMetadata
	targetRecord       int16 = 13 // ShareGroupTargetAssignmentMember, by member
	assignmentRecord   int16 = 14 // ShareGroupCurrentMemberAssignment, by member
	partitionsRecord   int16 = 15 // ShareGroupStatePartitionMetadata
)

func decodeKey(key []byte) (recordType int16, group, member string, err error) {
	r := kbin.Reader{Src: key}
	recordType, group = r.Int16(), r.String()
	if recordType == subscriptionRecord || recordType == targetRecord || recordType == assignmentRecord {
		member = r.String()
	}
	if !r.Ok() {
		return 0, "", "", kind.ErrMalformed
	}
	return recordType, group, member, nil
}

// memberTombstones are in the order in which Kafka's replay expects them.
func memberTombstones(group, member string) []runtime.Record {
	return []runtime.Record{
		kind.Record(assignmentRecord, nil, group, member),
		kind.Record(targetRecord, nil, group, member),
		kind.Record(subscriptionRecord, nil, group, member),
	}
}

// groupInfo is the group epoch, and the hash of the subscribed topics that it stands for.
type groupInfo struct {
	epoch        int32
	metadataHash int64
	copied       copiedStarts // nil unless the group follows a mirror
}

func (g groupInfo) encode() []byte {
	w := kind.NewValue()
	w.Int32(g.epoch)
	w.Int64(g.metadataHash)
	var tags kmsg.Tags
	if g.copied != nil {
		tags.Set(copiedTag, g.copied.encode())
	}
	return tags.AppendEach(kbin.AppendUvarint(w.Bytes, uint32(tags.Len())))
}

func readGroupInfo(r *kind.Reader) groupInfo {
	g := groupInfo{epoch: r.Int32(), metadataHash: r.Int64()}
	for n := r.Uvarint(); n > 0 && r.Ok(); n-- {
		if tag, field := r.Uvarint(), r.Span(int(r.Uvarint())); tag == copiedTag {
			g.copied = decodeCopiedStarts(field)
		}
	}
	return g
}

// targetInfo says for which group epoch, and when, the target assignment was computed.
type targetInfo struct {
	epoch        int32
	assignedAtMs int64 // 0 if unknown; the next assignment then need not wait
}

func (t targetInfo) encode() []byte {
	w := kind.NewValue()
	w.Int32(t.epoch)
	if t.assignedAtMs == 0 {
		w.Tags()
	} else {
		w.Tags(func(w *kind.Writer) { w.Int64(t.assignedAtMs) })
	}
	return w.Bytes
}

func readTargetInfo(r *kind.Reader) targetInfo {
	t := targetInfo{epoch: r.Int32()}
	r.Tags(func(r *kind.Reader) { t.assignedAtMs = r.Int64() })
	return t
}

// subscription is what a member has said about itself.
type subscription struct {
	rack   *string
	client protocol.Client
	topics []string // sorted and distinct
}

func (s *subscription) equal(o *subscription) bool {
	return s.client == o.client && nullable.OrEmpty(s.rack) == nullable.OrEmpty(o.rack) && slices.Equal(s.topics, o.topics)
}

func (s *subscription) encode() []byte {
	w := kind.NewValue()
	w.NullableString(s.rack)
	w.String(s.client.ID)
	w.String(s.client.Host)
	kind.WriteArray(w, s.topics, w.String)
	w.Tags()
	return w.Bytes
}

func readSubscription(r *kind.Reader) subscription {
	s := subscription{rack: r.CompactNullableString()}
	s.client.ID, s.client.Host = r.CompactString(), r.CompactString()
	s.topics = kind.ReadArray(r, r.CompactString)
	r.Tags()
	slices.Sort(s.topics)
	s.topics = slices.Compact(s.topics)
	return s
}

// assignment is what a member has been told.
type assignment struct {
	epoch, previousEpoch int32
	partitions           []assign.Partition // sorted
}

func (a *assignment) encode() []byte {
	w := kind.NewValue()
	w.Int32(a.epoch)
	w.Int32(a.previousEpoch)
	w.Int8(0) // the member state Stable: a member of a share group never has to revoke
	writePartitions(w, a.partitions)
	w.Tags()
	return w.Bytes
}

func readAssignment(r *kind.Reader) assignment {
	a := assignment{epoch: r.Int32(), previousEpoch: r.Int32()}
	r.Int8()
	a.partitions = readTarget(r)
	return a
}

func encodeTarget(target []assign.Partition) []byte {
	w := kind.NewValue()
	writePartitions(w, target)
	w.Tags()
	return w.Bytes
}

func writePartitions(w *kind.Writer, list []assign.Partition) {
	topics := maps.Collect(assign.ByTopic(list))
	kind.WriteArray(w, sortedIDs(topics), func(id protocol.TopicID) {
		w.UUID(id)
		kind.WriteArray(w, topics[id], w.Int32)
		w.Tags()
	})
}

// readTarget reads a list of partitions that ends a value.
func readTarget(r *kind.Reader) (list []assign.Partition) {
	for n := r.CompactArrayLen(); n > 0 && r.Ok(); n-- {
		topic := r.Uuid()
		for _, index := range kind.ReadArray(r, r.Int32) {
			list = append(list, assign.Partition{Topic: topic, Index: index})
		}
		r.Tags()
	}
	r.Tags()
	slices.SortFunc(list, assign.Compare)
	return slices.Compact(list)
}

func (p *partitionStates) encode() []byte {
	w := kind.NewValue()
	write := func(set topicSet, withPartitions bool) {
		kind.WriteArray(w, sortedIDs(set), func(id protocol.TopicID) {
			w.UUID(id)
			w.String(set[id].name)
			if withPartitions {
				kind.WriteArray(w, set[id].partitions, w.Int32)
			}
			w.Tags()
		})
	}
	write(p.initializing, true)
	write(p.initialized, true)
	write(p.deleting, false)
	w.Tags()
	return w.Bytes
}

// CountPartitions returns how many partitions a ShareGroupStatePartitionMetadata value lists as
// initializing or initialized, or 0 if the value is malformed.
func CountPartitions(value []byte) (count int) {
	p, err := kind.DecodeValue(value, readPartitionStates)
	if err != nil || p == nil {
		return 0
	}
	for _, set := range []topicSet{p.initializing, p.initialized} {
		for _, topic := range set {
			count += len(topic.partitions)
		}
	}
	return count
}

func readPartitionStates(r *kind.Reader) partitionStates {
	read := func(withPartitions bool) topicSet {
		set := topicSet{}
		for n := r.CompactArrayLen(); n > 0 && r.Ok(); n-- {
			id, t := r.Uuid(), topicPartitions{name: r.CompactString()}
			if withPartitions {
				t.partitions = kind.ReadArray(r, r.Int32)
				slices.Sort(t.partitions)
			}
			r.Tags()
			set[id] = t
		}
		return set
	}
	p := partitionStates{initializing: read(true), initialized: read(true), deleting: read(false)}
	r.Tags()
	// Kafka lists a partition twice while it resets its offset. Initializing it again would erase that.
	for id, t := range p.initialized {
		p.initializing.remove(id, t.partitions)
	}
	return p
}
