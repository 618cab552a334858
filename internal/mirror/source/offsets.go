package source

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/base/async"
	"ottla/internal/base/retry"
	"ottla/internal/meta/mirror/state"
	"ottla/protocol"
)

// Offsets has an offset for each of some partitions of the source.
type Offsets = map[protocol.TopicPartition]protocol.Offset

// The timestamps that ListOffsets takes.
const (
	Latest   = -1 // the high watermark
	Earliest = -2
)

// EndOffsets returns the high watermarks of all partitions that the topics have on the source now. With an error
// the result is partial. It has nothing of another cluster, or of a topic that was created again.
func EndOffsets(ctx context.Context, cl *kgo.Client, m *state.Mirror, topics []*state.Topic) (Offsets, error) {
	for attempt := 0; ; attempt++ {
		ends, err := endOffsets(ctx, cl, m, topics)
		leaderChanges := kerr.IsRetriable(err) && !errors.Is(err, kerr.UnknownTopicOrPartition)
		if !leaderChanges || attempt == retries || !retry.Sleep(ctx, retryBackoff) {
			return ends, err
		}
	}
}

func endOffsets(ctx context.Context, cl *kgo.Client, m *state.Mirror, topics []*state.Topic) (Offsets, error) {
	names := make([]string, len(topics))
	for i, t := range topics {
		names[i] = t.Name
	}
	cluster, err := Describe(ctx, cl, m.SourceClusterID, Query{Topics: names})
	if err != nil {
		return nil, err
	}
	var same []*Topic
	var failed error
	for _, t := range topics {
		switch found := cluster.Topics[t.Name]; {
		case found.Err != nil:
			failed = cmp.Or(failed, found.Err)
		case found.Replaces(t):
			failed = cmp.Or(failed, explainf(nil, "topic %s was deleted and created again on the source", t.Name))
		default:
			same = append(same, found)
		}
	}
	ends, errs := ListOffsets(ctx, cl, same, Latest)
	return ends, cmp.Or(cmp.Or(errs...), failed) // a deleted topic must not hide a leader that does not answer
}

// ListOffsets asks all leaders of the topics at once. It returns an error for each leader that leaves a partition
// without an offset.
func ListOffsets(ctx context.Context, cl *kgo.Client, topics []*Topic, timestamp int64) (Offsets, []error) {
	requests := offsetRequests(topics, timestamp)
	found, errs := make([]Offsets, len(requests)), make([]error, len(requests))
	async.Each(slices.Sorted(maps.Keys(requests)), func(i int, leader int32) {
		found[i], errs[i] = askLeader(ctx, cl, leader, requests[leader])
	})
	all := Offsets{}
	for _, offsets := range found {
		maps.Copy(all, offsets)
	}
	return all, slices.DeleteFunc(errs, func(err error) bool { return err == nil })
}

func offsetRequests(topics []*Topic, timestamp int64) map[int32]*kmsg.ListOffsetsRequest {
	requests := map[int32]*kmsg.ListOffsetsRequest{}
	for _, t := range topics {
		for _, p := range t.Partitions {
			req := requests[p.Leader]
			if req == nil {
				req = kmsg.NewPtrListOffsetsRequest()
				req.ReplicaID, req.TimeoutMillis = -1, int32(retryTimeout.Milliseconds())
				requests[p.Leader] = req
			}
			if n := len(req.Topics); n == 0 || req.Topics[n-1].Topic != t.Name {
				req.Topics = append(req.Topics, kmsg.ListOffsetsRequestTopic{Topic: t.Name})
			}
			last := &req.Topics[len(req.Topics)-1]
			last.Partitions = append(last.Partitions, kmsg.ListOffsetsRequestTopicPartition{
				Partition: p.Partition, CurrentLeaderEpoch: p.LeaderEpoch, Timestamp: timestamp,
			})
		}
	}
	return requests
}

func askLeader(ctx context.Context, cl *kgo.Client, leader int32, req *kmsg.ListOffsetsRequest) (Offsets, error) {
	if first := req.Topics[0]; leader < 0 {
		return nil, explainf(kerr.LeaderNotAvailable, "partition %s-%d has no leader on the source",
			first.Topic, first.Partitions[0].Partition)
	}
	resp, err := cl.Broker(int(leader)).RetriableRequest(ctx, req)
	if err != nil {
		return nil, Explain(err)
	}
	offsets, codes := Offsets{}, map[protocol.TopicPartition]int16{}
	for _, t := range resp.(*kmsg.ListOffsetsResponse).Topics {
		for _, p := range t.Partitions {
			tp := protocol.TopicPartition{Topic: t.Topic, Partition: p.Partition}
			if p.ErrorCode == 0 && p.Offset >= 0 {
				offsets[tp] = protocol.Offset(p.Offset)
			} else {
				codes[tp] = p.ErrorCode
			}
		}
	}
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			tp := protocol.TopicPartition{Topic: t.Topic, Partition: p.Partition}
			if _, ok := offsets[tp]; !ok {
				err := kerr.ErrorForCode(cmp.Or(codes[tp], kerr.OffsetNotAvailable.Code))
				return offsets, explainf(err, "the source gives no offset for partition %s: %v", tp, Explain(err))
			}
		}
	}
	return offsets, nil
}
