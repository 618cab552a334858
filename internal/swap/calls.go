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
	"ottla/internal/meta/topicrestore"
	"ottla/protocol"
)

type op string

const (
	opSurvey op = "survey" // describes partitions of Topic
	opCheck  op = "check"  // fails if partitions of Topic could not commit the last records
	opFetch  op = "fetch"  // returns the batches of one partition of Topic, From and To
	opMerge  op = "merge"  // appends the batches of Sources to partitions of the restored topic
	opRewind op = "rewind"

	// The calls of a repartition.
	opRead    op = "read"    // is opFetch with the age of each batch
	opAppend  op = "append"  // has partitions of the copy pull their batches and append them
	opPull    op = "pull"    // returns the driver's batches for partitions, because only a response may have any size
	opReaders op = "readers" // returns the groups that consume the source
	opPlace   op = "place"   // gives Group its Offsets in the copy, or without any initializes a share group's state
)

type request struct {
	Op   op     `json:"op"`
	Swap swapID `json:"swap"`
	// Phase is the caller's. A broker that has not seen Swapped yet still takes writes and commits for the live topic.
	Phase topicrestore.Phase `json:"phase"`

	Topic      protocol.TopicID `json:"topic,omitzero"`
	Partitions []int32          `json:"partitions,omitempty"`
	From       protocol.Offset  `json:"from,omitempty"`
	To         protocol.Offset  `json:"to,omitempty"`
	Sources    []sourceEnds     `json:"sources,omitempty"`
	Rewind     *group.Rewind    `json:"rewind,omitempty"`

	Bytes   int                  `json:"bytes,omitempty"` // of a fetch; 0 is readBytes
	Epoch   protocol.LeaderEpoch `json:"epoch,omitempty"` // opRead: in which the offsets below From were read
	Group   []byte               `json:"group,omitempty"`
	Offsets []protocol.Offset    `json:"offsets,omitempty"`
	AtStart bool                 `json:"at_start,omitempty"` // opPlace: Group has never committed in the source
}

// sourceEnds is how far each partition of a source is to be copied.
type sourceEnds struct {
	Topic protocol.TopicID  `json:"topic"`
	Ends  []protocol.Offset `json:"ends"`
}

type response struct {
	Partitions []partitionState `json:"partitions,omitempty"`
	Batches    []byte           `json:"batches,omitempty"`
	Next       protocol.Offset  `json:"next,omitempty"` // where the next fetch goes on
	More       bool             `json:"more,omitempty"` // the merge has stopped before the Ends
	Shards     []int32          `json:"shards,omitempty"`

	Ages    []protocol.Age       `json:"ages,omitempty"`   // opRead: of each batch. opPull: one for all
	Epoch   protocol.LeaderEpoch `json:"epoch,omitempty"`  // opRead: of the leader
	Lost    bool                 `json:"lost,omitempty"`   // opRead: the partition has lost offsets below From
	Pulled  map[int32][]byte     `json:"pulled,omitempty"` // by partition
	Readers []group.Reader       `json:"readers,omitempty"`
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
}

var errEnded = errors.New("the restore has ended")

func (s *service) serve(ctx context.Context, encoded []byte) ([]byte, error) {
	var req request
	if err := json.Unmarshal(encoded, &req); err != nil {
		return nil, err
	}
	resp, err := s.answer(ctx, req)
	if err != nil {
		return nil, protocol.Errorf(kerr.KafkaStorageError, "%v", err) // an error without a code would lose its text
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
	case opSurvey:
		return s.survey(req)
	case opCheck:
		return resp, s.check(req, swap)
	case opFetch:
		return s.fetch(ctx, req)
	case opMerge:
		return s.copierOf(req.Swap).serve(ctx, req)
	case opRewind:
		resp.Shards, err = s.groups.Rewind(ctx, *req.Rewind)
		return resp, err
	case opRead:
		return s.read(ctx, req)
	case opAppend:
		return s.appendPulled(ctx, req, swap)
	case opPull:
		return s.pull(req)
	case opReaders:
		resp.Readers, resp.Shards, err = s.groups.Readers(ctx, swap.Name, swap.Sources[0].ID)
		return resp, err
	case opPlace:
		if len(req.Offsets) == 0 {
			return resp, s.groups.RestoreShareGroup(ctx, string(req.Group), req.Swap.Topic)
		}
		return resp, s.groups.Place(ctx, string(req.Group), swap.Name, req.Swap.Topic, req.Offsets, req.AtStart)
	}
	return resp, fmt.Errorf("unknown call %q", req.Op)
}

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

// callLeaders sends req to the leaders of a topic, and adds up their responses.
func (s *service) callLeaders(ctx context.Context, t *image.Topic, req request) (response, error) {
	led := map[protocol.BrokerID][]int32{}
	for n, p := range t.Partitions {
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
	sum := response{Partitions: make([]partitionState, len(t.Partitions))}
	for _, r := range responses {
		for _, p := range r.Partitions {
			sum.Partitions[p.Index] = p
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
