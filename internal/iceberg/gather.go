package iceberg

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"ottla/controller/image"
	"ottla/internal/base/retry"
	"ottla/internal/iceberg/export"
	"ottla/internal/iceberg/upsert"
	"ottla/protocol"
)

// exportTimeout is how long Options.Call must be able to take. It includes a leader's wait for other tables.
const exportTimeout = 5 * time.Minute

// parallelRequests is how many requests a broker has at one leader. So a stuck leader holds up only its own tables.
const parallelRequests = 16

// gather has all leaders write the files of the version after base, and joins their responses. Of several
// proposals one wins, and the other leaders propose again.
func (c *committer) gather(ctx context.Context, topic *image.Topic, l layout, base *version) (all export.Response) {
	common := l.request(base)
	byLeader := map[protocol.BrokerID][]export.Partition{}
	for _, i := range rand.Perm(len(topic.Partitions)) { // so that no partition's backlog starves another
		leader, partition := topic.Partitions[i].Leader, int32(i)
		byLeader[leader] = append(byLeader[leader], export.Partition{
			Partition: partition, From: base.Position(partition), Epochs: base.history.Epochs[partition],
		})
	}
	if l.Upsert {
		common.MaxRows = max(c.s.o.FileBytes/upsert.BytesPerRow/int64(len(byLeader)), 1)
	}
	responses := make(chan export.Response)
	for leader, partitions := range byLeader {
		r := common
		r.Partitions = partitions
		go func() {
			resp, err := c.s.ask(ctx, leader, r)
			if err != nil {
				resp = failed(r, err)
			}
			responses <- resp
		}()
	}
	for range byLeader {
		resp := <-responses
		all.Main, all.Side = append(all.Main, resp.Main...), append(all.Side, resp.Side...)
		all.Partitions, all.Proposal = append(all.Partitions, resp.Partitions...), cmp.Or(all.Proposal, resp.Proposal)
		all.Keys, all.Misfits = all.Keys.Join(resp.Keys), all.Misfits+resp.Misfits
	}
	slices.SortFunc(all.Partitions, func(a, b export.Progress) int { return cmp.Compare(a.Partition, b.Partition) })
	return all
}

func (s *Service) ask(ctx context.Context, to protocol.BrokerID, r export.Request) (resp export.Response, err error) {
	requests := s.requestsAt(to)
	if err := requests.acquire(ctx); err != nil {
		return resp, err
	}
	defer requests.release()
	return s.call(ctx, to, r)
}

func (s *Service) call(ctx context.Context, to protocol.BrokerID, r export.Request) (resp export.Response, err error) {
	ctx, cancel := context.WithTimeout(ctx, exportTimeout)
	defer cancel()
	switch to {
	case protocol.NoBroker:
		return resp, errors.New("no leader")
	case s.o.Broker:
		return s.answer(ctx, r)
	}
	request, err := r.Encode()
	if err != nil {
		return resp, err
	}
	go func() { // a frozen broker closes no connection
		for retry.Sleep(ctx, time.Second) {
			if b := s.image.Load().Broker(to); b == nil || b.Fenced {
				cancel()
			}
		}
	}()
	body, err := s.o.Call(ctx, to, request)
	switch {
	case err != nil && ctx.Err() != nil:
		return resp, fmt.Errorf("broker %d does not answer", to)
	case err != nil:
		return resp, fmt.Errorf("broker %d: %w", to, err)
	}
	err = json.Unmarshal(body, &resp)
	return resp, err
}

func (s *Service) requestsAt(leader protocol.BrokerID) semaphore {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.requests[leader] == nil {
		s.requests[leader] = make(semaphore, parallelRequests)
	}
	return s.requests[leader]
}

// failed returns the response of a leader that has done nothing.
func failed(r export.Request, err error) (resp export.Response) {
	for _, p := range r.Partitions {
		resp.Partitions = append(resp.Partitions, export.Progress{
			Partition: p.Partition, Next: p.From, Epochs: p.Epochs, Error: err.Error(),
		})
	}
	return resp
}

// firstError sums up the partitions that have failed.
func firstError(partitions []export.Progress) error {
	failing := slices.DeleteFunc(slices.Clone(partitions), func(p export.Progress) bool { return p.Error == "" })
	switch len(failing) {
	case 0:
		return nil
	case 1:
		return fmt.Errorf("partition %d: %s", failing[0].Partition, failing[0].Error)
	}
	return fmt.Errorf("partition %d and %d more: %s", failing[0].Partition, len(failing)-1, failing[0].Error)
}
