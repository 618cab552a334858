package streams

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/group/runtime"
)

// Kafka's record types for streams groups. 18 was used only by its early access releases.
const (
	groupRecord        int16 = 17 // StreamsGroupMetadata
	memberRecord       int16 = 19 // StreamsGroupMemberMetadata
	targetEpochRecord  int16 = 20 // StreamsGroupTargetAssignmentMetadata
	memberTargetRecord int16 = 21 // StreamsGroupTargetAssignmentMember
	progressRecord     int16 = 22 // StreamsGroupCurrentMemberAssignment
	topologyRecord     int16 = 23 // StreamsGroupTopology
)

// key is a record's key. member is empty unless the type is per member.
type key struct {
	recordType    int16
	group, member string
}

func (k key) perMember() bool {
	return k.recordType == memberRecord || k.recordType == memberTargetRecord || k.recordType == progressRecord
}

// record makes the record with this key; a nil value makes a tombstone.
func (k key) record(value []byte) runtime.Record {
	b := kbin.AppendString(kbin.AppendInt16(nil, k.recordType), k.group)
	if k.perMember() {
		b = kbin.AppendString(b, k.member)
	}
	return runtime.Record{Key: b, Value: value}
}

func decodeKey(b []byte) (key, error) {
	r := kbin.Reader{Src: b}
	k := key{recordType: r.Int16(), group: r.String()}
	if k.perMember() {
		k.member = r.String()
	}
	if !r.Ok() {
		return key{}, errMalformed
	}
	return k, nil
}

// memberTombstones are in the order in which Kafka's replay expects them.
func memberTombstones(group, member string) []runtime.Record {
	return []runtime.Record{
		key{progressRecord, group, member}.record(nil),
		key{memberTargetRecord, group, member}.record(nil),
		key{memberRecord, group, member}.record(nil),
	}
}

type keyValue struct{ key, value string }

func sortPairs(pairs []keyValue) []keyValue {
	slices.SortStableFunc(pairs, func(a, b keyValue) int { return strings.Compare(a.key, b.key) })
	return pairs
}

func (w *writer) pairs(pairs []keyValue) {
	writeArray(w, pairs, func(p keyValue) {
		w.string(p.key)
		w.string(p.value)
		w.tags()
	})
}

func (r *reader) pairs() []keyValue {
	return sortPairs(readArray(r, func() keyValue {
		p := keyValue{r.CompactString(), r.CompactString()}
		r.tags()
		return p
	}))
}

// groupInfo is the group epoch and the inputs of the assignor that it stands for.
type groupInfo struct {
	epoch        int32
	metadataHash int64
	// validated is the topology's epoch if all its topics exist and are partitioned correctly, else -1.
	validated int32
	configs   []keyValue
}

func (g groupInfo) encode() []byte {
	w := newValue()
	w.int32(g.epoch)
	w.int64(g.metadataHash)
	var validated func(*writer)
	if g.validated != -1 {
		validated = func(w *writer) { w.int32(g.validated) }
	}
	w.tags(validated, func(w *writer) { w.pairs(g.configs) })
	return w.b
}

func readGroupInfo(r *reader) groupInfo {
	g := groupInfo{epoch: r.Int32(), metadataHash: r.Int64(), validated: -1}
	r.tags(func(r *reader) { g.validated = r.Int32() }, func(r *reader) { g.configs = r.pairs() })
	return g
}

// targetInfo says for which group epoch the members' target assignments were computed, and when.
type targetInfo struct {
	epoch      int32
	computedMs int64 // Unix time; 0 if the next assignment need not wait
}

func (t targetInfo) encode() []byte {
	w := newValue()
	w.int32(t.epoch)
	var computed func(*writer)
	if t.computedMs != 0 {
		computed = func(w *writer) { w.int64(t.computedMs) }
	}
	w.tags(computed)
	return w.b
}

func readTargetInfo(r *reader) targetInfo {
	t := targetInfo{epoch: r.Int32()}
	r.tags(func(r *reader) { t.computedMs = r.Int64() })
	return t
}

// endpoint is where a member serves interactive queries. The zero value is none.
type endpoint struct {
	set  bool
	host string
	port uint16
}

// memberInfo is what a member says about itself. An empty instance or rack is null.
type memberInfo struct {
	instance, rack       string
	clientID, clientHost string
	rebalanceTimeoutMs   int32
	topologyEpoch        int32
	process              string
	endpoint             endpoint
	tags                 []keyValue
}

// samePlacement compares the fields that an assignor may use.
func (m *memberInfo) samePlacement(o *memberInfo) bool {
	return m.topologyEpoch == o.topologyEpoch && m.rack == o.rack && m.process == o.process &&
		slices.Equal(m.tags, o.tags)
}

func (m *memberInfo) equal(o *memberInfo) bool {
	return m.samePlacement(o) && m.instance == o.instance && m.clientID == o.clientID &&
		m.clientHost == o.clientHost && m.rebalanceTimeoutMs == o.rebalanceTimeoutMs && m.endpoint == o.endpoint
}

func nullIfEmpty(s string) *string {
	if s == "" {
		return nil
	}
	return &s
}

func emptyIfNull(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}

func (m *memberInfo) encode() []byte {
	w := newValue()
	w.nullableString(nullIfEmpty(m.instance))
	w.nullableString(nullIfEmpty(m.rack))
	w.string(m.clientID)
	w.string(m.clientHost)
	w.int32(m.rebalanceTimeoutMs)
	w.int32(m.topologyEpoch)
	w.string(m.process)
	if m.endpoint.set {
		w.int8(1)
		w.string(m.endpoint.host)
		w.int16(int16(m.endpoint.port))
		w.tags()
	} else {
		w.int8(-1)
	}
	w.pairs(m.tags)
	w.tags()
	return w.b
}

func readMemberInfo(r *reader) memberInfo {
	m := memberInfo{
		instance: emptyIfNull(r.CompactNullableString()), rack: emptyIfNull(r.CompactNullableString()),
		clientID: r.CompactString(), clientHost: r.CompactString(),
		rebalanceTimeoutMs: r.Int32(), topologyEpoch: r.Int32(), process: r.CompactString(),
	}
	if r.Int8() >= 0 {
		m.endpoint = endpoint{true, r.CompactString(), r.Uint16()}
		r.tags()
	}
	m.tags = r.pairs()
	r.tags()
	return m
}

// assignment writes one list per role. withEpochs adds the epochs of the active tasks.
func (w *writer) assignment(a assignment, withEpochs bool) {
	for _, role := range roles {
		writeArray(w, a.bySubtopology(role), func(run assignment) {
			w.string(run[0].subtopology)
			writeArray(w, run, func(d duty) { w.int32(d.partition) })
			var epochs func(*writer)
			if withEpochs && role == active {
				epochs = func(w *writer) { writeArray(w, run, func(d duty) { w.int32(d.epoch) }) }
			}
			w.tags(epochs)
		})
	}
}

// assignment reads one list per role. An active task without an epoch of its own gets the given one.
func (r *reader) assignment(epoch int32) assignment {
	var duties []duty
	for _, role := range roles {
		for n := r.CompactArrayLen(); n > 0 && r.Ok(); n-- {
			subtopology, partitions := r.CompactString(), readArray(r, r.Int32)
			var epochs []int32
			r.tags(func(r *reader) { epochs = readArray(r, r.Int32) })
			for at, p := range partitions {
				d := duty{task: task{subtopology, p}, role: role}
				if role == active {
					if d.epoch = epoch; len(epochs) == len(partitions) {
						d.epoch = epochs[at]
					}
				}
				duties = append(duties, d)
			}
		}
	}
	return newAssignment(duties)
}

func encodeTarget(a assignment) []byte {
	w := newValue()
	w.assignment(a, false)
	w.tags()
	return w.b
}

func readTarget(r *reader) assignment {
	a := r.assignment(0)
	r.tags()
	return a
}

// memberState is where a member is in its reconciliation. The numbers are those of Kafka's record.
type memberState int8

const (
	stable     memberState = 1 // has its target assignment of its epoch
	unrevoked  memberState = 2 // must give up tasks before it gets a new epoch
	unreleased memberState = 3 // waits for tasks that other members still hold
)

// progress is how far a member has come towards its target assignment.
type progress struct {
	epoch, previousEpoch int32
	state                memberState
	assigned, revoking   assignment
}

func (p *progress) equal(o *progress) bool {
	return p.epoch == o.epoch && p.previousEpoch == o.previousEpoch && p.state == o.state &&
		slices.Equal(p.assigned, o.assigned) && slices.Equal(p.revoking, o.revoking)
}

func (p *progress) encode() []byte {
	w := newValue()
	w.int32(p.epoch)
	w.int32(p.previousEpoch)
	w.int8(int8(p.state))
	w.assignment(p.assigned, true)
	w.assignment(p.revoking, true)
	w.tags()
	return w.b
}

func readProgress(r *reader) progress {
	p := progress{epoch: r.Int32(), previousEpoch: r.Int32(), state: memberState(r.Int8())}
	p.assigned = r.assignment(p.epoch)
	p.revoking = r.assignment(p.epoch)
	r.tags()
	return p
}

func (w *writer) topics(topics []kmsg.TopicInfo) {
	writeArray(w, topics, func(t kmsg.TopicInfo) {
		w.string(t.Topic)
		w.int32(t.NumPartitions)
		w.int16(t.ReplicationFactor)
		writeArray(w, t.Configs, func(c kmsg.TopicInfoConfig) {
			w.string(c.Key)
			w.string(c.Value)
			w.tags()
		})
		w.tags()
	})
}

func (r *reader) topics() []kmsg.TopicInfo {
	return readArray(r, func() kmsg.TopicInfo {
		t := kmsg.TopicInfo{Topic: r.CompactString(), NumPartitions: r.Int32(), ReplicationFactor: r.Int16()}
		t.Configs = readArray(r, func() kmsg.TopicInfoConfig {
			c := kmsg.TopicInfoConfig{Key: r.CompactString(), Value: r.CompactString()}
			r.tags()
			return c
		})
		r.tags()
		return t
	})
}

func (t *topology) encode() []byte {
	w := newValue()
	w.int32(t.epoch)
	writeArray(w, t.subtopologies, func(s subtopology) {
		w.string(s.SubtopologyID)
		writeArray(w, s.SourceTopics, w.string)
		writeArray(w, s.SourceTopicRegex, w.string)
		w.topics(s.StateChangelogTopics)
		writeArray(w, s.RepartitionSinkTopics, w.string)
		w.topics(s.RepartitionSourceTopics)
		writeArray(w, s.CopartitionGroups, func(g copartitionGroup) {
			writeArray(w, g.SourceTopics, w.int16)
			writeArray(w, g.SourceTopicRegex, w.int16)
			writeArray(w, g.RepartitionSourceTopics, w.int16)
			w.tags()
		})
		w.tags()
	})
	w.tags()
	return w.b
}

func readTopology(r *reader) topology {
	epoch := r.Int32()
	subtopologies := readArray(r, func() subtopology {
		s := subtopology{
			SubtopologyID: r.CompactString(), SourceTopics: readArray(r, r.CompactString),
			SourceTopicRegex: readArray(r, r.CompactString), StateChangelogTopics: r.topics(),
			RepartitionSinkTopics: readArray(r, r.CompactString), RepartitionSourceTopics: r.topics(),
		}
		s.CopartitionGroups = readArray(r, func() copartitionGroup {
			g := copartitionGroup{
				SourceTopics: readArray(r, r.Int16), SourceTopicRegex: readArray(r, r.Int16),
				RepartitionSourceTopics: readArray(r, r.Int16),
			}
			r.tags()
			return g
		})
		r.tags()
		return s
	})
	r.tags()
	return *newTopology(epoch, subtopologies)
}
