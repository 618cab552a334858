package kraft

import (
	"fmt"
	"maps"
	"slices"

	"ottla/protocol"
)

// State is the metadata at the end of the log.
type State struct {
	Topics  map[protocol.TopicID]*Topic
	Configs map[Resource]map[string]string
	// NextProducerID is the first producer id that no broker was given.
	NextProducerID protocol.ProducerID
	// Access holds the ACLs, SCRAM credentials, delegation tokens and client quotas.
	Access Access
	// Skipped counts, by name, the records that Read cannot decode: malformed ones of the kinds in
	// Access, and those of unknown types.
	Skipped map[string]int
	// Listeners holds the listeners that each broker registered last.
	Listeners map[protocol.BrokerID][]Listener
}

// Topic is one topic. Its partitions are complete and in order once Read has returned.
type Topic struct {
	Name       string
	ID         protocol.TopicID
	Partitions []Partition
	// Assignments holds the replicas of each partition, by partition number.
	Assignments map[int32]Assignment
}

// Partition is what of a partition's state outlives its replicas.
type Partition struct {
	LeaderEpoch protocol.LeaderEpoch
}

// Resource is what a config belongs to: Kafka's resource type (2 topic, 4 broker, 32 group) and name.
type Resource struct {
	Type int8
	Name string
}

const topicResource = 2

func newState() *State {
	return &State{
		Topics: map[protocol.TopicID]*Topic{}, Configs: map[Resource]map[string]string{},
		Skipped: map[string]int{}, Listeners: map[protocol.BrokerID][]Listener{}, Access: newAccess(),
	}
}

// Sorted are the topics by name.
func (s *State) Sorted() []*Topic {
	return slices.SortedFunc(maps.Values(s.Topics), func(a, b *Topic) int {
		switch {
		case a.Name < b.Name:
			return -1
		case a.Name > b.Name:
			return 1
		}
		return 0
	})
}

// Kafka's API keys of metadata records.
const (
	keyRegisterBroker    = 0
	keyTopic             = 2
	keyPartition         = 3
	keyConfig            = 4
	keyPartitionChange   = 5
	keyRemoveTopic       = 9
	keyProducerIDs       = 15
	keyBeginTransaction  = 23
	keyEndTransaction    = 24
	keyAbortTransaction  = 25
	lastKnownKey         = 29 // UnregisterControllerRecord, the highest key of Kafka 4.4
	maxPartitionsOfTopic = 1 << 20
)

// apply makes one record part of the state.
func (s *State) apply(kind, version uint64, f *fields) error {
	switch kind {
	case keyRegisterBroker:
		s.registerBroker(version, f)
	case keyTopic:
		s.topic(f)
	case keyPartition:
		return s.partition(version, f)
	case keyConfig:
		s.config(f)
	case keyPartitionChange:
		return s.partitionChange(f)
	case keyRemoveTopic:
		s.removeTopic(f)
	case keyProducerIDs:
		f.int32()
		f.int64()
		s.NextProducerID = protocol.ProducerID(f.int64())
	default:
		s.applyAccess(kind, f)
		return nil
	}
	if f.err != nil {
		return fmt.Errorf("metadata record of type %d, version %d: %w", kind, version, f.err)
	}
	return nil
}

func (s *State) topic(f *fields) {
	t := &Topic{Name: f.string()}
	if t.ID = f.id(); f.err == nil {
		s.Topics[t.ID] = t
	}
}

func (s *State) partition(version uint64, f *fields) error {
	number := f.int32()
	id := f.id()
	assignment, epoch := readAssignment(version, f)
	t := s.Topics[id]
	switch {
	case f.err != nil:
		return fmt.Errorf("PartitionRecord: %w", f.err)
	case t == nil:
		return fmt.Errorf("PartitionRecord for partition %d of unknown topic id %s", number, id)
	case number < 0 || number >= maxPartitionsOfTopic:
		return fmt.Errorf("partition %d of topic %s is out of range", number, t.Name)
	}
	for int(number) >= len(t.Partitions) {
		t.Partitions = append(t.Partitions, Partition{LeaderEpoch: protocol.NoLeaderEpoch})
	}
	t.Partitions[number] = Partition{LeaderEpoch: epoch}
	t.assign(number, assignment)
	return nil
}

// partitionChange updates the assignment. Each change that names a leader begins a leader epoch.
func (s *State) partitionChange(f *fields) error {
	number := f.int32()
	id := f.id()
	t := s.Topics[id]
	var assignment Assignment
	if t != nil {
		assignment = t.Assignments[number]
	}
	elected := assignment.change(f)
	switch {
	case f.err != nil:
		return fmt.Errorf("PartitionChangeRecord: %w", f.err)
	case t == nil || number < 0 || int(number) >= len(t.Partitions):
		return fmt.Errorf("PartitionChangeRecord for unknown partition %d of topic id %s", number, id)
	}
	t.assign(number, assignment)
	if elected {
		t.Partitions[number].LeaderEpoch++
	}
	return nil
}

func (s *State) config(f *fields) {
	r := Resource{Type: f.int8(), Name: f.string()}
	name := f.string()
	value, set := f.nullable()
	if f.err != nil {
		return
	}
	if !set {
		delete(s.Configs[r], name)
		return
	}
	if s.Configs[r] == nil {
		s.Configs[r] = map[string]string{}
	}
	s.Configs[r][name] = value
}

func (s *State) removeTopic(f *fields) {
	id := f.id()
	if t := s.Topics[id]; t != nil {
		delete(s.Configs, Resource{topicResource, t.Name})
		delete(s.Topics, id)
	}
}

// check finds what a whole log cannot lack.
func (s *State) check() error {
	for _, t := range s.Sorted() {
		if err := protocol.ValidateTopicName(t.Name); err != nil {
			return err
		}
		if len(t.Partitions) == 0 {
			return fmt.Errorf("topic %s has no partitions", t.Name)
		}
		for n, p := range t.Partitions {
			if p.LeaderEpoch < 0 {
				return fmt.Errorf("partition %d of topic %s is missing", n, t.Name)
			}
		}
	}
	return nil
}
