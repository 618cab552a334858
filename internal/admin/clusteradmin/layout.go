package clusteradmin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/placement"
	"ottla/internal/admin"
	"ottla/internal/base/async"
	"ottla/internal/base/nullable"
	"ottla/internal/base/retry"
	"ottla/internal/health"
	"ottla/protocol"
	"ottla/protocol/handlers"
)

// layout is a snapshot of the brokers and of where the replicas are. It is put together from
// several responses, so a change in progress may show in some of its parts only.
type layout struct {
	brokers    []brokerState    // sorted by id
	partitions []partitionState // sorted by topic and index

	clusterID string
	defaults  map[string]string // the cluster-wide broker configs
	pinned    map[string]bool   // the topics that were created with an explicit assignment

	sizedAt time.Time    // of readLogDirs
	marks   health.Marks // only the health check sets them
}

type brokerState struct {
	id              int32
	address, rack   string
	live            bool // not fenced
	drained         bool // listed in ottla.drained: it leads nothing and gets no new replicas
	decommissioning bool // listed in ottla.decommissioned: its replicas move away as well

	// After readLogDirs a live broker has one of these two.
	logDirs    *kmsg.DescribeLogDirsResponse
	logDirsErr error
	answers    bool // at least an ApiVersions request

	report admin.NodeReport // only the health check sets it
}

// eligible reports whether the broker may lead partitions and receive replicas.
func (b *brokerState) eligible() bool { return b.live && !b.drained && !b.decommissioning }

type partitionState struct {
	protocol.TopicPartition
	leader           int32 // -1: none
	replicas, isr    []int32
	adding, removing []int32 // of a reassignment in progress
	size, rate       int64   // bytes and bytes per second, as rounded for balancing; set by readLogDirs

	offline []int32 // replicas whose broker is down or lacks their log directory

	// readLost sets these for a partition without a leader. See health.Partition for eligible and lastCopyOn.
	eligible, lastCopyOn []int32
	lostOn               []int32 // the live brokers that lack their log directory, if no replica is eligible

	arrived []protocol.BrokerID // the replicas that the running Balance has moved
}

func (p *partitionState) reassigning() bool { return len(p.adding)+len(p.removing) > 0 }

// Cluster-wide broker configs that hold lists of node ids.
const (
	drainedConfig        = "ottla.drained"
	decommissionedConfig = "ottla.decommissioned"
)

// readLayout reads the cluster's metadata through r, which is a client or one broker of it.
func readLayout(ctx context.Context, r kmsg.Requestor) (*layout, error) {
	described, err := admin.DescribeEndpoints(ctx, r, admin.BrokerEndpoints)
	if err != nil {
		return nil, err
	}
	l := &layout{clusterID: described.ClusterID, defaults: map[string]string{}}
	for _, b := range described.Brokers {
		state := brokerState{id: b.NodeID, address: admin.JoinHostPort(b.Host, b.Port), live: !b.IsFenced}
		state.rack = nullable.OrEmpty(b.Rack)
		l.brokers = append(l.brokers, state)
	}
	admin.Sort(l.brokers, func(a, b brokerState) int { return cmp.Compare(a.id, b.id) })
	if err := l.readDrains(ctx, r); err != nil {
		return nil, fmt.Errorf("describe cluster-wide broker configs: %w", err)
	}
	if err := l.readPartitions(ctx, r); err != nil {
		return nil, fmt.Errorf("list topics: %w", err)
	}
	if err := l.readReassignments(ctx, r); err != nil {
		return nil, fmt.Errorf("list reassignments: %w", err)
	}
	return l, nil
}

// nextLayout reads the layout after one poll interval.
func nextLayout(ctx context.Context, r kmsg.Requestor) (*layout, error) {
	if !retry.Sleep(ctx, admin.PollInterval) {
		return nil, ctx.Err()
	}
	return readLayout(ctx, r)
}

func (l *layout) readDrains(ctx context.Context, r kmsg.Requestor) error {
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.Resources = []kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeBroker}}
	resp, err := req.RequestWith(ctx, r)
	if err != nil {
		return err
	}
	if len(resp.Resources) != 1 {
		return errors.New("the response does not describe exactly one resource")
	}
	defaults := &resp.Resources[0]
	if err := admin.ErrorWithMessage(defaults.ErrorCode, defaults.ErrorMessage); err != nil {
		return err
	}
	for _, c := range defaults.Configs {
		if c.Value == nil {
			continue
		}
		l.defaults[c.Name] = *c.Value
		for i := range l.brokers {
			if b := &l.brokers[i]; slices.Contains(strings.Split(*c.Value, ","), strconv.Itoa(int(b.id))) {
				b.drained = b.drained || c.Name == drainedConfig
				b.decommissioning = b.decommissioning || c.Name == decommissionedConfig
			}
		}
	}
	return nil
}

// readPartitions sends its own Metadata request, because kadm answers from a cache.
func (l *layout) readPartitions(ctx context.Context, r kmsg.Requestor) error {
	resp, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, r)
	if err != nil {
		return err
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			l.partitions = append(l.partitions, partitionState{
				TopicPartition: protocol.TopicPartition{Topic: *t.Topic, Partition: p.Partition},
				leader:         p.Leader, replicas: p.Replicas, isr: p.ISR, offline: p.OfflineReplicas,
			})
		}
	}
	admin.Sort(l.partitions, func(a, b partitionState) int {
		return admin.ComparePartitions(a.TopicPartition, b.TopicPartition)
	})
	return nil
}

// readReassignments names every partition: a request for "all" leaves out the reassignments that
// the controller has started by itself.
func (l *layout) readReassignments(ctx context.Context, r kmsg.Requestor) error {
	if len(l.partitions) == 0 {
		return nil
	}
	req := kmsg.NewPtrListPartitionReassignmentsRequest()
	req.TimeoutMillis = 15_000
	req.UnknownTags.Set(protocol.PinnedTag, nil)
	for i := range l.partitions {
		p := &l.partitions[i]
		if i == 0 || p.Topic != l.partitions[i-1].Topic {
			req.Topics = append(req.Topics, kmsg.ListPartitionReassignmentsRequestTopic{Topic: p.Topic})
		}
		t := &req.Topics[len(req.Topics)-1]
		t.Partitions = append(t.Partitions, p.Partition)
	}
	resp, err := req.RequestWith(ctx, r)
	if err == nil {
		err = admin.ErrorWithMessage(resp.ErrorCode, resp.ErrorMessage)
	}
	if err != nil {
		return err
	}
	l.pinned = map[string]bool{}
	resp.UnknownTags.Each(func(tag uint32, names []byte) {
		if tag == protocol.PinnedTag {
			for name := range strings.SplitSeq(string(names), ",") {
				l.pinned[name] = true
			}
		}
	})
	for _, t := range resp.Topics {
		for _, moving := range t.Partitions {
			if p := l.partition(protocol.TopicPartition{Topic: t.Topic, Partition: moving.Partition}); p != nil {
				p.adding, p.removing = moving.AddingReplicas, moving.RemovingReplicas
			}
		}
	}
	return nil
}

// checkAnswers tells a frozen broker from one that needs long to list its logs. A request's context
// may not interrupt the handshake, so the request is left to end with the client.
func checkAnswers(ctx context.Context, broker kmsg.Requestor) error {
	ctx, cancel := context.WithTimeout(ctx, admin.ReportTimeout)
	defer cancel()
	_, err := async.Run(ctx, func() (any, error) { return admin.APIVersions(ctx, broker) })
	return admin.Plain(err)
}

// readLogDirs asks all live brokers for the sizes, loads and repairs of their replicas.
func (l *layout) readLogDirs(ctx context.Context, cl *kgo.Client) {
	ctx, cancel := context.WithTimeout(ctx, admin.LogDirsTimeout)
	defer cancel()
	async.Times(len(l.brokers), func(i int) {
		if b := &l.brokers[i]; b.live {
			ctx, cancel := l.bound(ctx, b.id)
			defer cancel()
			if b.logDirsErr = checkAnswers(ctx, cl.Broker(int(b.id))); b.logDirsErr != nil {
				b.logDirs = nil
				return
			}
			b.answers = true
			req := kmsg.NewPtrDescribeLogDirsRequest()
			req.UnknownTags.Set(handlers.LoadTag, nil)
			handlers.AskRepairs(req)
			if b.logDirs, b.logDirsErr = req.RequestWith(ctx, cl.Broker(int(b.id))); b.logDirsErr != nil {
				b.logDirs, b.logDirsErr = nil, admin.Plain(b.logDirsErr)
			}
		}
	})
	l.sizedAt = time.Now()
	for i := range l.brokers {
		admin.EachReplica(l.brokers[i].logDirs, l.setLoad)
	}
}

// setLoad takes a partition's size and write rate from the tag that its leader attaches. A leader
// that has not sampled the partition yet attaches none, and the size of a replica's log stands in.
func (l *layout) setLoad(tp protocol.TopicPartition, replica *admin.ReplicaLog) {
	if p := l.partition(tp); p != nil && p.size == 0 {
		p.size = placement.Amount(placement.Step(replica.Size))
	}
	replica.UnknownTags.Each(func(tag uint32, steps []byte) {
		if p := l.partition(tp); p != nil && tag == handlers.LoadTag && len(steps) == 2 {
			p.size, p.rate = placement.Amount(steps[0]), placement.Amount(steps[1])
		}
	})
}

// broker returns the registered broker with the given id, or nil.
func (l *layout) broker(id int32) *brokerState {
	if i := slices.IndexFunc(l.brokers, func(b brokerState) bool { return b.id == id }); i >= 0 {
		return &l.brokers[i]
	}
	return nil
}

func (l *layout) isLive(id int32) bool {
	b := l.broker(id)
	return b != nil && b.live
}

// partition returns the state of a partition, or nil if it does not exist.
func (l *layout) partition(tp protocol.TopicPartition) *partitionState {
	i, found := slices.BinarySearchFunc(l.partitions, tp, func(p partitionState, tp protocol.TopicPartition) int {
		return admin.ComparePartitions(p.TopicPartition, tp)
	})
	if !found {
		return nil
	}
	return &l.partitions[i]
}

// countOn returns how many replicas a broker holds and how many partitions it leads.
func (l *layout) countOn(id int32) (replicas, leaderships int) {
	for i := range l.partitions {
		p := &l.partitions[i]
		if slices.Contains(p.replicas, id) {
			replicas++
		}
		if p.leader == id {
			leaderships++
		}
	}
	return replicas, leaderships
}
