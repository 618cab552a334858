package swap

// This file has both ends of version 0 of peer.KeySwap. Requests and responses are JSON.

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/controller/image"
	"ottla/group"
	"ottla/internal/base/async"
	"ottla/internal/meta/lookalike"
	"ottla/internal/meta/topicrestore"
	"ottla/log/batch"
	"ottla/protocol"
)

type op string

const (
	opSurvey op = "survey" // describes partitions of Topic
	opSample op = "sample" // likewise, with the votes of their last keys
	opCheck  op = "check"  // fails if partitions of Topic could not commit the last records
	opRead   op = "read"   // returns the committed records of one partition of Topic, From and To
	opStubs  op = "stubs"  // returns the sequences of the producers in one partition of Topic
	opCopy   op = "copy"   // appends the sources' records up to Ends to partitions of the restored topic
	opCarry  op = "carry"  // appends the sources' stubs to such partitions
	opRewind op = "rewind"
	// opOriginals returns the batches in one partition of Topic of which Headers may be retries.
	opOriginals op = "originals"
)

type request struct {
	Op   op     `json:"op"`
	Swap swapID `json:"swap"`
	// Phase is the caller's. A broker that has not seen Swapped yet still takes writes and commits for the live topic.
	Phase topicrestore.Phase `json:"phase"`

	Topic      protocol.TopicID `json:"topic,omitzero"`
	Headers    []batch.Header   `json:"headers,omitempty"`
	Partitions []int32          `json:"partitions,omitempty"`
	From       protocol.Offset  `json:"from,omitempty"`
	To         protocol.Offset  `json:"to,omitempty"`
	Ends       []sourceEnd      `json:"ends,omitempty"`
	Rewind     *group.Rewind    `json:"rewind,omitempty"`
}

// sourceEnd is how far a partition of a source is to be copied.
type sourceEnd struct {
	Topic     protocol.TopicID `json:"topic"`
	Partition int32            `json:"partition"`
	End       protocol.Offset  `json:"end"`
}

type response struct {
	Partitions []partitionState `json:"partitions,omitempty"`
	Votes      votes            `json:"votes,omitempty"`
	Batches    []byte           `json:"batches,omitempty"`
	From       protocol.Offset  `json:"from,omitempty"` // records of Batches below it are deleted
	Next       protocol.Offset  `json:"next,omitempty"` // where the next read goes on
	Stubs      []batch.Header   `json:"stubs,omitempty"`
	Verdicts   []verdict        `json:"verdicts,omitempty"` // one for each of Batches
	More       bool             `json:"more,omitempty"`     // the copy has stopped before Ends
	Shards     []int32          `json:"shards,omitempty"`
	// Originals is by index in the request's Headers.
	Originals map[int][]lookalike.Print `json:"originals,omitempty"`
}

type partitionState struct {
	Index  int32                `json:"index"`
	Epoch  protocol.LeaderEpoch `json:"epoch"`
	Start  protocol.Offset      `json:"start,omitempty"`
	Stable protocol.Offset      `json:"stable,omitempty"` // the last stable offset
	End    protocol.Offset      `json:"end,omitempty"`
	Open   bool                 `json:"open,omitempty"`   // it has an open transaction
	Copied int64                `json:"copied,omitempty"` // records that it has got from the sources
	// Keyless counts those of Copied that compaction will drop.
	Keyless int64 `json:"keyless,omitempty"`
	// Doubts are the copied batches that may be retries.
	Doubts topicrestore.Doubts `json:"doubts,omitzero"`
}

var errEnded = errors.New("the restore has ended")

func (s *service) serve(ctx context.Context, encoded []byte) ([]byte, error) {
	var req request
	if err := json.Unmarshal(encoded, &req); err != nil {
		return nil, err
	}
	resp, err := s.answer(ctx, req)
	if err != nil {
		return nil, withCode(err)
	}
	return json.Marshal(resp)
}

func (s *service) answer(ctx context.Context, req request) (resp response, err error) {
	swap := req.Swap.state(s.Image())
	if swap == nil {
		return resp, errEnded
	}
	if swap.Phase < req.Phase {
		return resp, fmt.Errorf("the metadata of node %d is behind", s.ID)
	}
	switch req.Op {
	case opSurvey, opSample:
		return s.survey(ctx, req)
	case opCheck:
		return resp, s.check(req, swap)
	case opRead:
		return s.read(ctx, req, swap)
	case opOriginals:
		return s.originals(ctx, req)
	case opStubs:
		return s.stubs(ctx, req)
	case opCopy, opCarry:
		return s.copierOf(req.Swap).serve(ctx, req)
	case opRewind:
		resp.Shards, err = s.groups.Rewind(ctx, *req.Rewind)
		return resp, err
	}
	return resp, fmt.Errorf("unknown call %q", req.Op)
}

// withCode keeps the text of an error on its way to the caller.
func withCode(err error) error { return protocol.Errorf(kerr.KafkaStorageError, "%v", err) }

func (s *service) call(ctx context.Context, to protocol.BrokerID, req request) (resp response, _ error) {
	if to == s.ID {
		return s.answer(ctx, req)
	}
	encoded, err := json.Marshal(req)
	if err == nil {
		encoded, err = s.calls.Call(ctx, to, encoded)
	}
	if err != nil {
		return resp, err
	}
	return resp, json.Unmarshal(encoded, &resp)
}

// callLeaders sends req to the leaders of the first partitions of a topic, and adds up their responses.
func (s *service) callLeaders(ctx context.Context, t *image.Topic, partitions int, req request) (response, error) {
	led := map[protocol.BrokerID][]int32{}
	for n, p := range t.Partitions[:partitions] {
		led[p.Leader] = append(led[p.Leader], int32(n))
	}
	if offline := led[protocol.NoBroker]; offline != nil {
		return response{}, errOffline(t, offline[0])
	}
	leaders := slices.Sorted(maps.Keys(led))
	responses, errs := make([]response, len(leaders)), make([]error, len(leaders))
	async.Each(leaders, func(i int, id protocol.BrokerID) {
		own := req
		own.Topic, own.Partitions = t.ID, led[id]
		responses[i], errs[i] = s.call(ctx, id, own)
	})
	sum := response{Partitions: make([]partitionState, partitions), Votes: votes{}}
	for _, r := range responses {
		for _, p := range r.Partitions {
			sum.Partitions[p.Index] = p
		}
		for name, count := range r.Votes {
			sum.Votes[name] += count
		}
		sum.More = sum.More || r.More
	}
	return sum, cmp.Or(errs...)
}

// callLeader sends req to the leader of one partition.
func (s *service) callLeader(ctx context.Context, id protocol.TopicIDPartition, req request) (response, error) {
	t := s.Image().TopicByID(id.ID)
	if t == nil {
		return response{}, kerr.UnknownTopicID
	}
	leader := t.Partitions[id.Partition].Leader
	if leader == protocol.NoBroker {
		return response{}, errOffline(t, id.Partition)
	}
	req.Topic, req.Partitions = id.ID, []int32{id.Partition}
	return s.call(ctx, leader, req)
}

func errOffline(t *image.Topic, partition int32) error {
	return fmt.Errorf("partition %d of the topic with the id %s has no leader", partition, t.ID)
}
