package group

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/log"
	"ottla/protocol"
)

// Leaders gives a coordinator access to the leaders of the partitions that its groups read, so that
// it can measure lag across the cluster.
type Leaders interface {
	// Leader returns the partition's leader, from memory. exists is false for an unknown partition.
	Leader(tp protocol.TopicPartition) (l Leader, exists bool)
	// Call sends a request to another broker and waits for the response, or until ctx ends.
	Call(ctx context.Context, to protocol.BrokerID, req kmsg.Request) (kmsg.Response, error)
	// ReadBatch reads the first visible batch at or after the offset from a partition that this
	// broker leads, into buf if that is large enough. The result is empty if there is no such batch.
	ReadBatch(tp protocol.TopicPartition, at protocol.Offset, isolation int8, buf []byte) (Batches, error)
}

// Batches are whole batches that were read from a partition's leader.
type Batches struct {
	Bytes   []byte
	Aborted []protocol.AbortedTransaction // only with read_committed
	Arrival log.Arrival                   // zero from a leader of an earlier release
}

// Leader is the leader of a partition.
type Leader struct {
	Broker protocol.BrokerID // protocol.NoBroker while the partition is offline
	Epoch  protocol.LeaderEpoch
	Local  bool // the leader is this broker
	// Tiered says that the topic has tiered storage. Only then are the next fields set.
	Tiered     bool
	Compacted  bool
	LocalStart protocol.Offset // the local start offset, if Local is set
}

// lagStepTimeout bounds each step of a lag measurement: a scan of the shards (at most two), the
// ListOffsets requests, and the timestamp lookups. Four steps fit into Prometheus' default scrape
// timeout of 10 s. A leader may delay ListOffsets for up to 1 s while it flushes.
const lagStepTimeout = 2 * time.Second

// lagPartition is what one measurement knows about a partition that groups read.
type lagPartition struct {
	protocol.TopicPartition
	topicID protocol.TopicID
	leader  Leader
	exists  bool
	// The log start offset and the high watermark; protocol.NoOffset until the leader has answered.
	start, end protocol.Offset
	// localStart is where the leader's disk begins. It is 0 unless the topic is tiered, and
	// protocol.NoOffset until the leader has answered.
	localStart protocol.Offset
}

// lag counts the records from a committed offset on. Records that were deleted unread do not count.
func (p *lagPartition) lag(committed protocol.Offset) int64 {
	if p.start < 0 || p.end < 0 || committed == protocol.NoOffset {
		return Unknown
	}
	return int64(max(p.end-max(committed, p.start), 0))
}

// lagPartitions holds each partition of a measurement once, however many groups read it.
type lagPartitions map[protocol.TopicPartition]*lagPartition

// lagPartition returns the entry of tp, which it adds to all if necessary.
func (c *Coordinator) lagPartition(all lagPartitions, tp protocol.TopicPartition) *lagPartition {
	p := all[tp]
	if p != nil {
		return p
	}
	p = &lagPartition{TopicPartition: tp, start: protocol.NoOffset, end: protocol.NoOffset}
	p.topicID, _ = c.Topics.ID(tp.Topic) // zero for an unknown topic
	if c.Leaders != nil {
		p.leader, p.exists = c.Leaders.Leader(tp)
	} else {
		p.leader.Local, p.exists = true, true
	}
	if p.localStart = p.leader.LocalStart; p.leader.Tiered && !p.leader.Local {
		p.localStart = protocol.NoOffset
	}
	all[tp] = p
	return p
}

// groupLag is the lag of one group on one partition.
type groupLag struct {
	group     string
	partition *lagPartition
	committed protocol.Offset
	skipped   protocol.Offset // a consumer gets no record from committed up to here
	records   int64           // or Unknown
	age       time.Duration   // or Unknown
}

// measure fills in End, Records and Age.
func (c *Coordinator) measure(ctx context.Context, all []partitionLag, now time.Time) {
	partitions := lagPartitions{}
	lags := make([]groupLag, len(all))
	for n := range all {
		lags[n] = groupLag{
			group:     all[n].Group,
			partition: c.lagPartition(partitions, all[n].TopicPartition),
			committed: all[n].Committed.Offset,
		}
	}
	c.findBounds(ctx, partitions)
	for n := range lags {
		lags[n].records = lags[n].partition.lag(lags[n].committed)
	}
	c.findAges(ctx, lags, nil, now)
	for n, l := range lags {
		all[n].End, all[n].Records, all[n].Age = l.partition.end, l.records, l.age
	}
}

// EndOffsets returns the high watermarks of a topic's first partitions.
func (c *Coordinator) EndOffsets(ctx context.Context, topic string, partitions int) ([]int64, error) {
	ends, all := make([]int64, partitions), lagPartitions{}
	for i := range int32(partitions) {
		c.lagPartition(all, protocol.TopicPartition{Topic: topic, Partition: i})
	}
	c.findBounds(ctx, all)
	for _, p := range all {
		if p.end == protocol.NoOffset {
			return nil, errors.New("a partition has no leader that answers")
		}
		ends[p.Partition] = int64(p.end)
	}
	return ends, nil
}

// findBounds fills in start and end, with two ListOffsets requests to each other leader, and
// localStart with a third if it has tiered partitions. Leaders are asked in parallel, so one that does
// not answer affects only its own partitions.
func (c *Coordinator) findBounds(ctx context.Context, all lagPartitions) {
	remote := map[protocol.BrokerID][]*lagPartition{}
	for _, p := range all {
		switch {
		case !p.exists:
		case p.leader.Local:
			if start, end, known := c.Topics.Bounds(p.TopicPartition); known {
				p.start, p.end = start, end
			}
		case p.leader.Broker != protocol.NoBroker:
			remote[p.leader.Broker] = append(remote[p.leader.Broker], p)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, lagStepTimeout)
	defer cancel()
	var calls sync.WaitGroup
	for leader, partitions := range remote {
		tiered := slices.DeleteFunc(slices.Clone(partitions), func(p *lagPartition) bool { return !p.leader.Tiered })
		for timestamp, partitions := range map[int64][]*lagPartition{
			earliestTimestamp: partitions, latestTimestamp: partitions, earliestLocalTimestamp: tiered,
		} {
			if len(partitions) == 0 {
				continue
			}
			calls.Go(func() {
				if err := c.listOffsets(ctx, leader, partitions, timestamp, all); err != nil {
					c.Logger.Debug("group lag is unknown: ListOffsets failed",
						slog.Int("leader", int(leader)), slog.Any("error", err))
				}
			})
		}
	}
	calls.Wait()
}

// The timestamps by which ListOffsets asks for the high watermark and the two start offsets.
const (
	latestTimestamp        = -1
	earliestTimestamp      = -2
	earliestLocalTimestamp = -4
)

// listOffsets sets start, end or localStart of the partitions of one leader. It only reads the map.
func (c *Coordinator) listOffsets(
	ctx context.Context, leader protocol.BrokerID, partitions []*lagPartition, timestamp int64, all lagPartitions,
) error {
	req := kmsg.NewPtrListOffsetsRequest()
	req.Version, req.ReplicaID = 6, -1
	if timestamp == earliestLocalTimestamp {
		req.Version = 8
	}
	topics := map[string]int{}
	for _, p := range partitions {
		n, ok := topics[p.Topic]
		if !ok {
			n, topics[p.Topic] = len(req.Topics), len(req.Topics)
			req.Topics = append(req.Topics, kmsg.ListOffsetsRequestTopic{Topic: p.Topic})
		}
		asked := kmsg.NewListOffsetsRequestTopicPartition()
		asked.Partition, asked.Timestamp = p.Partition, timestamp
		req.Topics[n].Partitions = append(req.Topics[n].Partitions, asked)
	}
	resp, err := c.Leaders.Call(ctx, leader, req)
	if err != nil {
		return err
	}
	var first error
	for _, topic := range resp.(*kmsg.ListOffsetsResponse).Topics {
		for _, answer := range topic.Partitions {
			p := all[protocol.TopicPartition{Topic: topic.Topic, Partition: answer.Partition}]
			switch {
			case p == nil || p.leader.Broker != leader:
				return errors.New("the response names a partition that the request did not")
			case answer.ErrorCode != 0:
				if first == nil {
					first = kerr.ErrorForCode(answer.ErrorCode)
				}
			case timestamp == earliestTimestamp:
				p.start = protocol.Offset(answer.Offset)
			case timestamp == earliestLocalTimestamp:
				p.localStart = protocol.Offset(answer.Offset)
			default:
				p.end = protocol.Offset(answer.Offset)
			}
		}
	}
	return first
}
