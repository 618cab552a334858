package console

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin"
	"ottla/internal/admin/earlier"
	"ottla/internal/admin/storageadmin"
	"ottla/internal/base/async"
	"ottla/protocol"
)

// brokerTimeout bounds the wait for one broker, so that a frozen one leaves only a gap in a page.
// It leaves the request's watch the time to find such a broker.
const brokerTimeout = 4 * time.Second

// Timestamps of a ListOffsets request that stand for the ends of a partition.
const latestOffset, earliestOffset = -1, -2

// topicLayout is a topic's metadata.
type topicLayout struct {
	Name       string
	ID         [16]byte
	Internal   bool
	Restoring  bool               // from the backup
	Partitions []*partitionLayout // by index
	Tiered     bool               // a leader has said so to readRemoteSizes
	Diskless   bool               // likewise
	Rates      byteRates          // see readRates
	Kind       topicKind          // see readKinds

	outage func() admin.Outage // as far as the request knows when it is called
}

// partitionLayout is a partition's metadata, and what readOffsets and readSizes add.
type partitionLayout struct {
	kmsg.MetadataResponseTopicPartition
	topic *topicLayout

	Start, End int64
	OffsetsErr error // why Start and End are not known
	Size       int64 // bytes on the leader; -1 if not known
	RemoteSize int64 // bytes in the object store; -1 if not tiered, or not known
	Damaged    bool  // the object store lacks some of its records
}

// readTopics returns the named topics or, without names, all that the user may describe, by name.
func (r *request) readTopics(names ...string) ([]*topicLayout, error) {
	resp, err := admin.MetadataRequest(names...).RequestWith(r.ctx, r.client)
	if err != nil {
		return nil, admin.Cannot("read the cluster's metadata", err, "")
	}
	restoring := admin.RestoringTopics(r.ctx, r.client)
	topics := make([]*topicLayout, 0, len(resp.Topics))
	for _, described := range resp.Topics {
		t := &topicLayout{Name: *described.Topic, ID: described.TopicID, Internal: described.IsInternal,
			Rates: byteRates{-1, -1}, outage: r.outage, Restoring: slices.Contains(restoring, *described.Topic)}
		err := kerr.ErrorForCode(described.ErrorCode)
		if err == kerr.UnknownTopicOrPartition || err == kerr.InvalidTopicException {
			return nil, notFound("There is no topic %q.%s", t.Name, r.earlierTopicNote(t.Name))
		} else if err != nil {
			return nil, admin.ToDescribe.Topic(t.Name).Cannot("describe topic", err, "")
		}
		for _, p := range described.Partitions {
			t.Partitions = append(t.Partitions,
				&partitionLayout{MetadataResponseTopicPartition: p, topic: t, Size: -1, RemoteSize: -1})
		}
		admin.Sort(t.Partitions, func(a, b *partitionLayout) int { return cmp.Compare(a.Partition, b.Partition) })
		topics = append(topics, t)
	}
	admin.Sort(topics, func(a, b *topicLayout) int { return cmp.Compare(a.Name, b.Name) })
	return topics, nil
}

// earlierTopicNote is empty, or a blank and a sentence about a deleted topic of the name.
func (r *request) earlierTopicNote(name string) string {
	if note := earlier.Notes(r.ctx, r.client, name)[name]; note != "" {
		return " Note that " + note + "."
	}
	return ""
}

// readTopic returns the topic that the parameter "name" names.
func (r *request) readTopic() (*topicLayout, error) {
	topics, err := r.readTopics(r.arg("name"))
	if err != nil {
		return nil, err
	}
	return topics[0], nil
}

// identity tells a topic from an earlier one of the same name.
func (t *topicLayout) identity() string { return protocol.TopicID(t.ID).String() }

// checkSame fails if identity, which an earlier page has given out, is that of another topic.
func (t *topicLayout) checkSame(identity, hint string) error {
	if identity == "" || identity == t.identity() {
		return nil
	}
	return newProblem(http.StatusConflict, "The topic has been replaced",
		fmt.Sprintf("Topic %s has been deleted and created again since the previous page.", t.Name), hint)
}

// partition returns the partition whose index a person has typed.
func (t *topicLayout) partition(text string) (*partitionLayout, error) {
	index, err := parseInt("The partition", text, 0, int64(len(t.Partitions)-1))
	if err != nil {
		return nil, err
	}
	return t.Partitions[index], nil
}

// topicTotals sums up partitions. Records and the sizes are -1 if that of a partition is not known.
type topicTotals struct {
	Replicas, Offline, UnderReplicated int
	Records, Size, RemoteSize          int64
	Unreachable                        int // partitions whose leader counts as live and does not answer
	Damaged                            int // partitions
	Stale, Restoring                   bool
}

func (t *topicLayout) Totals() (sum topicTotals) {
	outage := t.outage()
	sum.Stale = outage.Stale()
	sum.Restoring = t.Restoring
	for _, p := range t.Partitions {
		sum.Replicas = max(sum.Replicas, len(p.Replicas))
		if p.Leader < 0 {
			sum.Offline++
		} else if outage.IsSilent(p.Leader) {
			sum.Unreachable++
		} else if len(p.ISR) < len(p.Replicas) || slices.ContainsFunc(p.ISR, outage.IsSilent) {
			sum.UnderReplicated++
		}
		if sum.Records >= 0 {
			if sum.Records += p.Records(); p.OffsetsErr != nil {
				sum.Records = -1
			}
		}
		if sum.Size >= 0 {
			if sum.Size += p.Size; p.Size < 0 {
				sum.Size = -1
			}
		}
		if p.Damaged {
			sum.Damaged++
		}
		if sum.RemoteSize >= 0 {
			if sum.RemoteSize += p.RemoteSize; p.RemoteSize < 0 {
				sum.RemoteSize = -1
			}
		}
	}
	return sum
}

// Records is the number of offsets, which includes transaction markers and compacted records.
func (p *partitionLayout) Records() int64       { return p.End - p.Start }
func (p *partitionLayout) InSync(id int32) bool { return slices.Contains(p.ISR, id) }

// itemsPerRequest keeps a request below the brokers' limit of 1 MiB, even if each item names a long topic.
const itemsPerRequest = 3000

// askBrokers calls ask for all brokers at once, each with its items in portions, and waits.
func askBrokers[T any](r *request, byBroker map[int32][]T, ask func(context.Context, kmsg.Requestor, []T)) {
	ctx, cancel := context.WithTimeout(r.ctx, brokerTimeout)
	defer cancel()
	async.EachEntry(byBroker, func(id int32, items []T) {
		for some := range slices.Chunk(items, itemsPerRequest) {
			ask(ctx, r.client.Broker(int(id)), some)
		}
	})
}

func (p *partitionLayout) key() protocol.TopicPartition {
	return protocol.TopicPartition{Topic: p.topic.Name, Partition: p.Partition}
}

var errNoLeader = errors.New("it has no leader")

// leaderFailure is the error of a partition whose leader has not answered a request.
func leaderFailure(leader int32, err error) error {
	if silent, ok := errors.AsType[*admin.NoAnswerError](err); ok {
		return fmt.Errorf("its leader is unavailable: %w", silent)
	}
	return fmt.Errorf("its leader, node %d, does not answer: %w", leader, admin.Plain(err))
}

// listOffsets gives store the offset of each partition for a timestamp, which is -1 if no record
// is that late, or sets OffsetsErr. Partitions of one topic must be adjacent.
func (r *request) listOffsets(
	partitions []*partitionLayout, timestamp int64, isolation int8, store func(*partitionLayout, int64),
) {
	byLeader := map[int32][]*partitionLayout{}
	for _, p := range partitions {
		if p.Leader < 0 {
			p.OffsetsErr = errNoLeader
		} else if p.OffsetsErr == nil {
			byLeader[p.Leader] = append(byLeader[p.Leader], p)
		}
	}
	askBrokers(r, byLeader, func(ctx context.Context, leader kmsg.Requestor, led []*partitionLayout) {
		req, waiting := kmsg.NewPtrListOffsetsRequest(), map[protocol.TopicPartition]*partitionLayout{}
		req.IsolationLevel = isolation
		for i, p := range led {
			if i == 0 || p.topic != led[i-1].topic {
				req.Topics = append(req.Topics, kmsg.ListOffsetsRequestTopic{Topic: p.topic.Name})
			}
			t, asked := &req.Topics[len(req.Topics)-1], kmsg.NewListOffsetsRequestTopicPartition()
			asked.Partition, asked.Timestamp = p.Partition, timestamp
			t.Partitions, waiting[p.key()] = append(t.Partitions, asked), p
		}
		resp, err := req.RequestWith(ctx, leader)
		if err != nil {
			for _, p := range led {
				p.OffsetsErr = leaderFailure(p.Leader, err)
			}
			return
		}
		for _, t := range resp.Topics {
			for _, listed := range t.Partitions {
				if p := waiting[protocol.TopicPartition{Topic: t.Topic, Partition: listed.Partition}]; p != nil {
					p.OffsetsErr = kerr.ErrorForCode(listed.ErrorCode)
					store(p, listed.Offset)
				}
			}
		}
	})
}

// readOffsets sets Start and End, or OffsetsErr. It reads Start first, so that Start <= End.
func (r *request) readOffsets(partitions []*partitionLayout, isolation int8) {
	r.listOffsets(partitions, earliestOffset, isolation, func(p *partitionLayout, offset int64) { p.Start = offset })
	r.listOffsets(partitions, latestOffset, isolation, func(p *partitionLayout, offset int64) { p.End = offset })
}

// readSizes sets Size where a broker tells it, which takes the permission Describe on the cluster.
func (r *request) readSizes(partitions []*partitionLayout) {
	byLeader := map[int32][]*partitionLayout{}
	for _, p := range partitions {
		if p.Leader >= 0 {
			byLeader[p.Leader] = append(byLeader[p.Leader], p)
		}
	}
	askBrokers(r, byLeader, func(ctx context.Context, leader kmsg.Requestor, led []*partitionLayout) {
		byKey := map[protocol.TopicPartition]*partitionLayout{}
		for _, p := range led {
			byKey[p.key()] = p
		}
		storageadmin.ReadLocalSizes(ctx, leader, byKey, func(p *partitionLayout, size int64) { p.Size = size })
	})
}

// readRemoteSizes sets RemoteSize, Damaged and the topics' Tiered and Diskless. It needs readSizes' permission.
func (r *request) readRemoteSizes(partitions []*partitionLayout) {
	leaders := map[protocol.TopicPartition]int32{}
	for _, p := range partitions {
		leaders[p.key()] = p.Leader
	}
	ctx, cancel := context.WithTimeout(r.ctx, brokerTimeout)
	defer cancel()
	sizes, _ := storageadmin.StoredPartitions(ctx, r.client, leaders)
	for _, p := range partitions {
		if tiered := sizes[p.key()]; tiered != nil {
			p.topic.Diskless = tiered.Diskless
			if p.topic.Tiered, p.Damaged = true, tiered.LacksRecords(); tiered.Claimed {
				p.RemoteSize = tiered.RemoteBytes
			}
		}
	}
}

func partitionsOf(topics []*topicLayout) (partitions []*partitionLayout) {
	for _, t := range topics {
		partitions = append(partitions, t.Partitions...)
	}
	return partitions
}

// readDetails is readOffsets, readSizes and readRemoteSizes for whole topics.
func (r *request) readDetails(topics ...*topicLayout) {
	partitions := partitionsOf(topics)
	var reading sync.WaitGroup
	reading.Go(func() { r.readSizes(partitions) })
	reading.Go(func() { r.readRemoteSizes(partitions) })
	r.readOffsets(partitions, 0)
	reading.Wait()
}
