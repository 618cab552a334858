package streams

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/group/kind"
	"ottla/group/runtime"
	"ottla/internal/base/nullable"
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
	if k.perMember() {
		return kind.Record(k.recordType, value, k.group, k.member)
	}
	return kind.Record(k.recordType, value, k.group)
}

func decodeKey(b []byte) (key, error) {
	r := kbin.Reader{Src: b}
	k := key{recordType: r.Int16(), group: r.String()}
	if k.perMember() {
		k.member = r.String()
	}
	if !r.Ok() {
		return key{}, kind.ErrMalformed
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

func writePairs(w *kind.Writer, pairs []keyValue) {
	kind.WriteArray(w, pairs, func(p keyValue) {
		w.String(p.key)
		w.String(p.value)
		w.Tags()
	})
}

func readPairs(r *kind.Reader) []keyValue {
	return sortPairs(kind.ReadArray(r, func() keyValue {
		p := keyValue{r.CompactString(), r.CompactString()}
		r.Tags()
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
	w := kind.NewValue()
	w.Int32(g.epoch)
	w.Int64(g.metadataHash)
	var validated func(*kind.Writer)
	if g.validated != -1 {
		validated = func(w *kind.Writer) { w.Int32(g.validated) }
	}
	w.Tags(validated, func(w *kind.Writer) { writePairs(w, g.configs) })
	return w.Bytes
}

func readGroupInfo(r *kind.Reader) groupInfo {
	g := groupInfo{epoch: r.Int32(), metadataHash: r.Int64(), validated: -1}
	r.Tags(func(r *kind.Reader) { g.validated = r.Int32() }, func(r *kind.Reader) { g.configs = readPairs(r) })
	return g
}

// targetInfo says for which group epoch the members' target assignments were computed, and when.
type targetInfo struct {
	epoch      int32
	computedMs int64 // Unix time; 0 if the next assignment need not wait
}

func (t targetInfo) encode() []byte {
	w := kind.NewValue()
	w.Int32(t.epoch)
	var computed func(*kind.Writer)
	if t.computedMs != 0 {
		computed = func(w *kind.Writer) { w.Int64(t.computedMs) }
	}
	w.Tags(computed)
	return w.Bytes
}

func readTargetInfo(r *kind.Reader) targetInfo {
	t := targetInfo{epoch: r.Int32()}
	r.Tags(func(r *kind.Reader) { t.computedMs = r.Int64() })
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

func (m *memberInfo) encode() []byte {
	w := kind.NewValue()
	w.NullableString(nullable.String(m.instance))
	w.NullableString(nullable.String(m.rack))
	w.String(m.clientID)
	w.String(m.clientHost)
	w.Int32(m.rebalanceTimeoutMs)
	w.Int32(m.topologyEpoch)
	w.String(m.process)
	if m.endpoint.set {
		w.Int8(1)
		w.String(m.endpoint.host)
		w.Int16(int16(m.endpoint.port))
		w.Tags()
	} else {
		w.Int8(-1)
	}
	writePairs(w, m.tags)
	w.Tags()
	return w.Bytes
}

func readMemberInfo(r *kind.Reader) memberInfo {
	m := memberInfo{
		instance: nullable.OrEmpty(r.CompactNullableString()), rack: nullable.OrEmpty(r.CompactNullableString()),
		clientID: r.CompactString(), clientHost: r.CompactString(),
		rebalanceTimeoutMs: r.Int32(), topologyEpoch: r.Int32(), process: r.CompactString(),
	}
	if r.Int8() >= 0 {
		m.endpoint = endpoint{true, r.CompactString(), r.Uint16()}
		r.Tags()
	}
	m.tags = readPairs(r)
	r.Tags()
	return m
}

// assignment writes one list per role. withEpochs adds the epochs of the active tasks.
func writeAssignment(w *kind.Writer, a assignment, withEpochs bool) {
	for _, role := range roles {
		kind.WriteArray(w, a.bySubtopology(role), func(run assignment) {
			w.String(run[0].subtopology)
			kind.WriteArray(w, run, func(d duty) { w.Int32(d.partition) })
			var epochs func(*kind.Writer)
			if withEpochs && role == active {
				epochs = func(w *kind.Writer) { kind.WriteArray(w, run, func(d duty) { w.Int32(d.epoch) }) }
			}
			w.Tags(epochs)
		})
	}
}

// assignment reads one list per role. An active task without an epoch of its own gets the given one.
func readAssignment(r *kind.Reader, epoch int32) assignment {
	var duties []duty
	for _, role := range roles {
		for n := r.CompactArrayLen(); n > 0 && r.Ok(); n-- {
			subtopology, partitions := r.CompactString(), kind.ReadArray(r, r.Int32)
			var epochs []int32
			r.Tags(func(r *kind.Reader) { epochs = kind.ReadArray(r, r.Int32) })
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
	w := kind.NewValue()
	writeAssignment(w, a, false)
	w.Tags()
	return w.Bytes
}

func readTarget(r *kind.Reader) assignment {
	a := readAssignment(r, 0)
	r.Tags()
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
	w := kind.NewValue()
	w.Int32(p.epoch)
	w.Int32(p.previousEpoch)
	w.Int8(int8(p.state))
	writeAssignment(w, p.assigned, true)
	writeAssignment(w, p.revoking, true)
	w.Tags()
	return w.Bytes
}

func readProgress(r *kind.Reader) progress {
	p := progress{epoch: r.Int32(), previousEpoch: r.Int32(), state: memberState(r.Int8())}
	p.assigned = readAssignment(r, p.epoch)
	p.revoking = readAssignment(r, p.epoch)
	r.Tags()
	return p
}

func writeTopics(w *kind.Writer, topics []kmsg.TopicInfo) {
	kind.WriteArray(w, topics, func(t kmsg.TopicInfo) {
		w.String(t.Topic)
		w.Int32(t.NumPartitions)
		w.Int16(t.ReplicationFactor)
		kind.WriteArray(w, t.Configs, func(c kmsg.TopicInfoConfig) {
			w.String(c.Key)
			w.String(c.Value)
			w.Tags()
		})
		w.Tags()
	})
}

func readTopics(r *kind.Reader) []kmsg.TopicInfo {
	return kind.ReadArray(r, func() kmsg.TopicInfo {
		t := kmsg.TopicInfo{Topic: r.CompactString(), NumPartitions: r.Int32(), ReplicationFactor: r.Int16()}
		t.Configs = kind.ReadArray(r, func() kmsg.TopicInfoConfig {
			c := kmsg.TopicInfoConfig{Key: r.CompactString(), Value: r.CompactString()}
			r.Tags()
			return c
		})
		r.Tags()
		return t
	})
}

func (t *topology) encode() []byte {
	w := kind.NewValue()
	w.Int32(t.epoch)
	kind.WriteArray(w, t.subtopologies, func(s subtopology) {
		w.String(s.SubtopologyID)
		kind.WriteArray(w, s.SourceTopics, w.String)
		kind.WriteArray(w, s.SourceTopicRegex, w.String)
		writeTopics(w, s.StateChangelogTopics)
		kind.WriteArray(w, s.RepartitionSinkTopics, w.String)
		writeTopics(w, s.RepartitionSourceTopics)
		kind.WriteArray(w, s.CopartitionGroups, func(g copartitionGroup) {
			kind.WriteArray(w, g.SourceTopics, w.Int16)
			kind.WriteArray(w, g.SourceTopicRegex, w.Int16)
			kind.WriteArray(w, g.RepartitionSourceTopics, w.Int16)
			w.Tags()
		})
		w.Tags()
	})
	w.Tags()
	return w.Bytes
}

func readTopology(r *kind.Reader) topology {
	epoch := r.Int32()
	subtopologies := kind.ReadArray(r, func() subtopology {
		s := subtopology{
			SubtopologyID: r.CompactString(), SourceTopics: kind.ReadArray(r, r.CompactString),
			SourceTopicRegex: kind.ReadArray(r, r.CompactString), StateChangelogTopics: readTopics(r),
			RepartitionSinkTopics: kind.ReadArray(r, r.CompactString), RepartitionSourceTopics: readTopics(r),
		}
		s.CopartitionGroups = kind.ReadArray(r, func() copartitionGroup {
			g := copartitionGroup{
				SourceTopics: kind.ReadArray(r, r.Int16), SourceTopicRegex: kind.ReadArray(r, r.Int16),
				RepartitionSourceTopics: kind.ReadArray(r, r.Int16),
			}
			r.Tags()
			return g
		})
		r.Tags()
		return s
	})
	r.Tags()
	return *newTopology(epoch, subtopologies)
}
