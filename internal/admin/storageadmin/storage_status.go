package storageadmin

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin"
	"ottla/internal/storage/status"
	"ottla/protocol"
)

// StorageStatus is the result of DescribeStorage, and the JSON output of `ottla storage status`.
type StorageStatus struct {
	Partitions []TieredPartition `json:"partitions"`
	Tables     []TableStatus     `json:"tables"`
	Brokers    []StorageBroker   `json:"brokers"` // those that have answered
	Cost       StorageCost       `json:"estimated_monthly_cost"`
	TopicCosts []TopicCost       `json:"estimated_monthly_topic_costs"`
	// SharedBytes is the size of the shared objects of diskless topics. It is 0 in the status of one topic.
	SharedBytes int64    `json:"shared_bytes"`
	Warnings    []string `json:"warnings"`
	Missing     []string `json:"missing"` // why the result is incomplete, one line for each cause
	// Unused says why no store has anything of the cluster or the named topic, and how to begin. It is empty otherwise.
	Unused []string `json:"unused"`
	// Backup is nil if the cluster has none, and in the status of one topic.
	Backup *status.Backup `json:"backup,omitempty"`
}

// Bytes is the size of the listed partitions, tables and shared objects in the store.
func (s *StorageStatus) Bytes() (n int64) {
	for i := range s.Partitions {
		n += s.Partitions[i].RemoteBytes
	}
	for i := range s.Tables {
		n += s.Tables[i].Bytes
	}
	return n + s.SharedBytes
}

// TieredPartition is a tiered partition as its leader sees it.
type TieredPartition struct {
	status.Partition
	Leader     int32  `json:"leader"`
	LocalBytes *int64 `json:"local_bytes"` // on the leader's disk; nil if it is not known
}

// Name returns the topic and the partition.
func (p *TieredPartition) Name() protocol.TopicPartition {
	return protocol.TopicPartition{Topic: p.Topic, Partition: p.Partition.Partition}
}

// LacksRecords reports whether the leader knows of records that the store cannot serve.
func (p *TieredPartition) LacksRecords() bool {
	return len(p.Damaged) > 0 || p.Wait == status.WaitDamaged || p.Wait == status.WaitMissing
}

// StorageBroker is a broker's view of the store, without its partitions and tables.
type StorageBroker struct {
	Node int32 `json:"node"`
	status.Broker
}

// DescribeStorage returns the state of the store, and of what it has of one topic, or of all if topic is empty.
// It estimates the topics' costs even if they, or the whole cluster, use no store.
func DescribeStorage(ctx context.Context, cl *kgo.Client, topic string) (*StorageStatus, error) {
	t, answers, err := askLiveBrokers(ctx, cl, status.Request{Op: status.Describe, Topic: topic, Usage: true, Look: true})
	if err != nil {
		return nil, err
	}
	storeErr := requireStore(answers)
	if storeErr != nil && !errors.Is(storeErr, errNoStore) {
		return nil, storeErr
	}
	s := mergeStorage(ctx, cl, topic, t, answers)
	for _, reason := range []error{t.requireUseOrTable(topic, answers), storeErr} {
		if reason != nil {
			s.Unused = append(s.Unused, reason.Error())
		}
	}
	s.estimate(answers, topic)
	if len(s.Brokers) < len(t.live)+len(t.down) {
		s.Warnings = append(s.Warnings, "the estimates count only the brokers that have answered")
	}
	return s, ctx.Err()
}

// DescribeStoredTopic is DescribeStorage without the estimates. It fails with ErrNotStored if the store has nothing
// of the topic.
func DescribeStoredTopic(ctx context.Context, cl *kgo.Client, topic string) (*StorageStatus, error) {
	t, answers, err := surveyStorage(ctx, cl, topic)
	if err != nil {
		return nil, err
	}
	return mergeStorage(ctx, cl, topic, t, answers), ctx.Err()
}

func mergeStorage(ctx context.Context, cl *kgo.Client, topic string, t *storageLayout,
	answers []storageAnswer) *StorageStatus {
	s := &StorageStatus{Partitions: []TieredPartition{}, Warnings: t.downWarnings(), Unused: []string{}}
	if topic == "" {
		s.Backup = mergeBackup(answers)
	}
	var silent admin.Causes[int32]
	failures := map[int32]error{}
	for _, a := range answers {
		if failures[a.node] = a.err; a.err != nil {
			silent.Add(a.err.Error(), a.node)
		} else if a.Broker != nil {
			b := StorageBroker{a.node, *a.Broker}
			b.Partitions, b.Tables, b.TablePartitions = nil, nil, nil
			s.Brokers = append(s.Brokers, b)
			if swept := b.Diskless.Sweep; swept != nil && topic == "" {
				s.SharedBytes = swept.Bytes
			}
		}
	}
	found := tieredPartitions(ctx, cl, answers, func(tp protocol.TopicPartition) int32 { return t.tiered[tp].node })
	for _, tp := range slices.SortedFunc(maps.Keys(found), admin.ComparePartitions) {
		s.Partitions = append(s.Partitions, *found[tp])
	}
	var missing admin.Causes[string]
	for _, tp := range slices.SortedFunc(maps.Keys(t.tiered), admin.ComparePartitions) {
		if leader := t.tiered[tp].node; found[tp] == nil {
			missing.Add(leaderProblem(leader, failures[leader]), tp.String())
		}
	}
	s.Missing = append(silent.Lines(admin.NodeList), missing.Lines(admin.Abbreviate)...)
	tables, unknown := describeTables(t, answers)
	s.Tables, s.Missing = tables, append(s.Missing, unknown...)
	for _, f := range storageFindings(answers) {
		s.Warnings = append(s.Warnings, protocol.Printable(f.Message))
	}
	return s
}

// surveyStorage asks all live brokers, and fails unless the topic, if one is named, and the cluster use a store.
func surveyStorage(ctx context.Context, cl *kgo.Client, topic string) (*storageLayout, []storageAnswer, error) {
	t, answers, err := askLiveBrokers(ctx, cl, status.Request{Op: status.Describe, Topic: topic})
	if err != nil {
		return nil, nil, err
	}
	return t, answers, cmp.Or(t.requireUseOrTable(topic, answers), requireStore(answers))
}

// askLiveBrokers fails for a topic that does not exist, unless it has left a table behind.
func askLiveBrokers(ctx context.Context, cl *kgo.Client, r status.Request) (*storageLayout, []storageAnswer, error) {
	var unknown error
	t, err := readStorageLayout(ctx, cl, r.Topic)
	if errors.Is(err, kerr.UnknownTopicOrPartition) {
		t, unknown = &storageLayout{}, err
		err = t.readBrokers(ctx, cl)
	}
	if err != nil {
		return nil, nil, err
	}
	answers := AskBrokers(ctx, cl, t.live, r)
	if unknown != nil && len(committedTables(t, answers)) == 0 {
		return nil, nil, unknown
	}
	return t, answers, nil
}

// requireUseOrTable is requireUse, but accepts a topic that has left a table behind.
func (t *storageLayout) requireUseOrTable(topic string, answers []storageAnswer) error {
	if len(committedTables(t, answers)) > 0 {
		return nil
	}
	return t.requireUse(topic)
}

// StoredPartitions returns the tiered ones among some partitions and those with a table, given their leaders. It
// leaves out those that no leader reports, and so all for a caller without Describe on the cluster.
func StoredPartitions(ctx context.Context, cl *kgo.Client, leaders map[protocol.TopicPartition]int32) (
	map[protocol.TopicPartition]*TieredPartition, map[protocol.TopicPartition]status.TablePartition) {
	named := map[string]bool{}
	for tp := range leaders {
		named[tp.Topic] = true
	}
	topics := storedAmong(ctx, cl, slices.Sorted(maps.Keys(named)))
	slices.Sort(topics)
	leaders = maps.Clone(leaders)
	maps.DeleteFunc(leaders, func(tp protocol.TopicPartition, _ int32) bool {
		_, tiered := slices.BinarySearch(topics, tp.Topic)
		return !tiered
	})
	request := status.Request{Op: status.Describe}
	if len(topics) == 1 {
		request.Topic = topics[0]
	}
	ids := slices.DeleteFunc(slices.Compact(slices.Sorted(maps.Values(leaders))), func(id int32) bool { return id < 0 })
	answers := AskBrokers(ctx, cl, ids, request)
	for _, a := range answers {
		if a.Broker != nil {
			a.Broker.Partitions = slices.DeleteFunc(a.Broker.Partitions, func(p status.Partition) bool {
				_, wanted := leaders[protocol.TopicPartition{Topic: p.Topic, Partition: p.Partition}]
				return !wanted
			})
		}
	}
	leader := func(tp protocol.TopicPartition) int32 {
		if id, wanted := leaders[tp]; wanted {
			return id
		}
		return -1
	}
	return tieredPartitions(ctx, cl, answers, leader), tablePartitions(answers, leader)
}

// tieredTopicsTimeout is short, because any broker is asked, and the leaders may answer if that one hangs.
const tieredTopicsTimeout = time.Second

// storedAmong returns the topics that are tiered or have a table, and none for a caller who may not ask for their sizes.
// Without an answer it returns all.
func storedAmong(ctx context.Context, r kmsg.Requestor, topics []string) []string {
	if len(topics) == 0 {
		return topics
	}
	// A broker that ignores the tag has no tiered storage, so the answer is empty.
	call := admin.TaggedCall[[]string]{Tag: protocol.TieredTopicsTag, Timeout: tieredTopicsTimeout}
	tiered, err := call.Send(ctx, r, topics)
	if err != nil {
		return topics
	}
	return tiered
}

// tieredPartitions merges the partitions of answers, and asks for their local sizes. If two brokers report
// one partition, its leader counts.
func tieredPartitions(ctx context.Context, cl *kgo.Client, answers []storageAnswer,
	leader func(protocol.TopicPartition) int32) map[protocol.TopicPartition]*TieredPartition {
	found := map[protocol.TopicPartition]*TieredPartition{}
	var asking sync.WaitGroup
	for _, a := range answers {
		if a.Broker == nil || len(a.Broker.Partitions) == 0 {
			continue
		}
		led := map[protocol.TopicPartition]*TieredPartition{}
		for _, reported := range a.Broker.Partitions {
			p := &TieredPartition{Partition: reported, Leader: a.node}
			if led[p.Name()] = p; found[p.Name()] == nil || leader(p.Name()) == a.node {
				found[p.Name()] = p
			}
		}
		asking.Go(func() {
			ReadLocalSizes(ctx, cl.Broker(int(a.node)), led, func(p *TieredPartition, size int64) { p.LocalBytes = &size })
		})
	}
	asking.Wait()
	return found
}

// ReadLocalSizes calls store with each partition's size on a broker. If the request fails, the sizes stay unknown.
func ReadLocalSizes[P any](ctx context.Context, broker kmsg.Requestor, led map[protocol.TopicPartition]*P,
	store func(partition *P, bytes int64)) {
	ctx, cancel := context.WithTimeout(ctx, admin.LogDirsTimeout)
	defer cancel()
	req := kmsg.NewPtrDescribeLogDirsRequest()
	for _, tp := range slices.SortedFunc(maps.Keys(led), admin.ComparePartitions) {
		if n := len(req.Topics); n == 0 || req.Topics[n-1].Topic != tp.Topic {
			req.Topics = append(req.Topics, kmsg.DescribeLogDirsRequestTopic{Topic: tp.Topic})
		}
		t := &req.Topics[len(req.Topics)-1]
		t.Partitions = append(t.Partitions, tp.Partition)
	}
	dirs, err := req.RequestWith(ctx, broker)
	if err != nil {
		return
	}
	admin.EachReplica(dirs, func(tp protocol.TopicPartition, replica *admin.ReplicaLog) {
		if p := led[tp]; p != nil && !replica.IsFuture {
			store(p, replica.Size)
		}
	})
}
