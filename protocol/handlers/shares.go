package handlers

// This file has what ShareFetch and ShareAcknowledge have in common.

import (
	"bytes"
	"cmp"
	"errors"
	"iter"
	"slices"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/protocol"
	"ottla/protocol/server"
	"ottla/protocol/sharefetch"
	"ottla/protocol/sharestatus"
	"ottla/protocol/wire"
)

// Shares delivers the records of the partitions that this broker leads to share groups.
type Shares interface {
	// Submit enters the request's share session, applies its acknowledgements and starts its fetch. It
	// never waits. complete is called at most once, from any goroutine and possibly before Submit
	// returns, when the acknowledgements are durable and the fetch has ended. It must not block.
	Submit(req *sharefetch.Request, complete func()) sharefetch.Pending
	// Status calls done once, from any goroutine, with one result for each partition, in order.
	Status(group string, partitions []protocol.TopicIDPartition, q sharestatus.Query, done func([]sharestatus.Result))
}

func hasShares(o *Options) bool { return o.Shares != nil }

// checkShareGroup is admitShareGroup for a group id that may be null.
func (r *request) checkShareGroup(op protocol.Operation, group *string) error {
	if group == nil {
		return kerr.InvalidRequest
	}
	return r.admitShareGroup(op, *group)
}

// newShareRequest checks the sender of a ShareFetch or ShareAcknowledge, in Kafka's order.
func (r *request) newShareRequest(group, member *string, epoch int32) (*sharefetch.Request, error) {
	if err := r.checkShareGroup(protocol.OpRead, group); err != nil {
		return nil, err
	}
	if member == nil || *member == "" || utf8.RuneCountInString(*member) > maxShareMemberID {
		return nil, kerr.InvalidRequest
	}
	return &sharefetch.Request{
		Group: *group, Member: *member, Epoch: epoch, Principal: r.principal().WithoutGroups(),
		Disconnected: r.call.Conn.Disconnected(), Check: r.partitionChecker(protocol.OpRead), Hold: r.call.Hold,
	}, nil
}

// partitionChecker returns a function that fails unless a partition exists and the client may perform
// op on its topic. It asks the authorizer once for each run of partitions of one topic.
func (r *request) partitionChecker(op protocol.Operation) func(protocol.TopicIDPartition) error {
	img := r.Controller.Image()
	name, allowed := "", false
	return func(p protocol.TopicIDPartition) error {
		topic := img.TopicByID(p.ID)
		if topic == nil {
			return kerr.UnknownTopicID
		}
		if topic.Name != name {
			name, allowed = topic.Name, r.mayTopic(op, topic.Name)
		}
		return checkVisible(topic, allowed, p.Partition)
	}
}

// checkAcknowledgements validates the batches of one partition. renew says that the request has
// announced renewals, which only version 2 can.
func checkAcknowledgements(batches []sharefetch.Batch, renew bool) error {
	highest := int8(sharefetch.Reject)
	if renew {
		highest = sharefetch.Renew
	}
	previous := protocol.Offset(-1)
	for _, b := range batches {
		switch {
		case b.First > b.Last, b.First < previous, len(b.Types) == 0,
			len(b.Types) > 1 && int64(b.Last-b.First) != int64(len(b.Types)-1),
			slices.Min(b.Types) < sharefetch.Gap, slices.Max(b.Types) > highest:
			return kerr.InvalidRequest
		}
		previous = b.Last
	}
	return nil
}

// shareCall is a parked ShareFetch or ShareAcknowledge.
type shareCall struct {
	r       *request
	pending sharefetch.Pending
	write   func(*request, sharefetch.Response)
	group   string
	topics  []protocol.TopicID // that a fetch was allowed to read when it began
}

// submitShare parks the call until the request is complete; write then builds the response.
func (r *request) submitShare(req *sharefetch.Request, write func(*request, sharefetch.Response)) {
	s := &shareCall{r: r, write: write, group: req.Group}
	if check := req.Check; req.Fetch != nil {
		img := r.Controller.Image()
		req.Check = func(p protocol.TopicIDPartition) error {
			err := check(p)
			if err == nil {
				err = r.checkShareZone(img, img.TopicByID(p.ID))
			}
			if err == nil && (len(s.topics) == 0 || s.topics[len(s.topics)-1] != p.ID) {
				s.topics = append(s.topics, p.ID)
			}
			return err
		}
	}
	r.call.Park(s)
	s.pending = r.Shares.Submit(req, r.call.Wake) // Finish cannot run before Dispatch has returned
}

// Finish implements server.Finisher.
func (s *shareCall) Finish(c *server.Call) {
	if !c.Alive() {
		s.pending.Abandon()
		return
	}
	if err := s.checkRevoked(); err != nil {
		s.pending.Abandon() // the records go back to the group, and their delivery does not count
		s.write(s.r, sharefetch.Response{Err: err})
		return
	}
	resp := s.pending.Response()
	c.Conn.KeepOpenUntil(time.Now().Add(resp.LockDuration)) // closing it would release the member's records
	s.write(s.r, resp)
}

// checkRevoked fails if the client has lost a permission while its fetch waited.
func (s *shareCall) checkRevoked() error {
	if len(s.topics) > 0 && !s.r.mayGroup(protocol.OpRead, s.group) {
		return kerr.GroupAuthorizationFailed
	}
	img := s.r.Controller.Image()
	for _, id := range s.topics {
		if t := img.TopicByID(id); t != nil && !s.r.mayTopic(protocol.OpRead, t.Name) {
			return kerr.TopicAuthorizationFailed
		}
	}
	return nil
}

// shareError converts an error for a response. As in Kafka, a bare error code has no message.
func (r *request) shareError(err error) wire.ShareError {
	e := wire.ShareError{Code: r.code(err)}
	if _, bare := err.(*kerr.Error); !bare {
		e.Message = protocol.ErrorMessage(err)
	}
	return e
}

// shareLeader returns the CurrentLeader field that goes with a partition's error, and adds the
// leader's address to endpoints.
func (r *request) shareLeader(
	p protocol.TopicIDPartition, err error, endpoints *[]wire.NodeEndpoint,
) (leader wire.CurrentLeader) {
	if errors.Is(err, kerr.NotLeaderForPartition) || errors.Is(err, kerr.FencedLeaderEpoch) {
		leader, *endpoints = r.currentLeader(*endpoints, p.ID, p.Partition, r.call)
	}
	if err != nil && !leader.Told {
		// Kafka leaves zeros here. franz-go takes those for a move to broker 0, and hides the error.
		return wire.CurrentLeader{ID: protocol.NoBroker, Epoch: protocol.NoLeaderEpoch}
	}
	return leader
}

// shareTopics sorts results, and returns how many topics they have and the results of each.
func shareTopics(results []sharefetch.Result) (count int, topics iter.Seq[[]sharefetch.Result]) {
	slices.SortFunc(results, func(a, b sharefetch.Result) int {
		return cmp.Or(bytes.Compare(a.Partition.ID[:], b.Partition.ID[:]),
			cmp.Compare(a.Partition.Partition, b.Partition.Partition))
	})
	topics = func(yield func([]sharefetch.Result) bool) {
		for rest := results; len(rest) > 0; {
			n := 1
			for n < len(rest) && rest[n].Partition.ID == rest[0].Partition.ID {
				n++
			}
			if !yield(rest[:n]) {
				return
			}
			rest = rest[n:]
		}
	}
	for range topics {
		count++
	}
	return count, topics
}
