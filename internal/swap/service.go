// Package swap lets a topic from the trash, or a copy with other partitions, take the place of a live one while its
// clients go on. See DESIGN.md.
package swap

import (
	"context"
	"sync"

	"ottla/controller/image"
	"ottla/group"
	"ottla/group/share/state"
	"ottla/internal/base/relay"
	"ottla/internal/feature"
	"ottla/internal/meta/finding"
	"ottla/internal/meta/topicrestore"
	"ottla/protocol"
	"ottla/protocol/handlers"
	"ottla/protocol/peer"
	"ottla/protocol/server"
)

// service has no goroutine while no topic is being swapped.
type service struct {
	*feature.Host
	groups *group.Coordinator
	shares *state.Client
	calls  *relay.Relay

	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup

	mu      sync.Mutex // guards the rest, and orders additions to running before cancel
	drivers map[swapID]*driver
	copiers map[swapID]*copier
	// resized has each name that a running swap has given another number of partitions.
	resized map[swapID]string
}

// swapID tells two swaps of one topic apart.
type swapID struct {
	Topic protocol.TopicID `json:"topic"`
	Since protocol.Offset  `json:"since"`
}

// state returns nil if the swap has ended.
func (id swapID) state(img *image.Image) *topicrestore.Swap {
	if swap := img.Swap(id.Topic); swap != nil && swap.Since == id.Since {
		return swap
	}
	return nil
}

// Open returns a broker's part in the swaps of topics.
func Open(h *feature.Host, groups *group.Coordinator, shares *state.Client) feature.Feature {
	s := &service{
		Host: h, groups: groups, shares: shares,
		drivers: map[swapID]*driver{}, copiers: map[swapID]*copier{}, resized: map[swapID]string{},
	}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.calls = h.OpenRelay("swap", relay.Options{Key: peer.KeySwap, Handle: s.serve})
	// With acks=all, a leader's refusal would not say whether it has stored the batch.
	redirects := redirector{h, h.OpenProducer("redirects", 1)}
	return feature.Feature{
		Follow: s.follow, Findings: s.findings, Stop: feature.Closing(s.stop),
		Serve: func(o *handlers.Options) { o.Redirector = redirects },
	}
}

func (s *service) stop() {
	s.mu.Lock()
	s.cancel()
	s.mu.Unlock()
	s.running.Wait()
}

// driverOf returns the broker that is to drive a swap. A repartition stays with the one that has begun its copy.
func driverOf(img *image.Image, swap *topicrestore.Swap) protocol.BrokerID {
	if r := swap.Repartition; r != nil && r.Run != "" {
		if b := img.Broker(r.Driver); b != nil && !b.Fenced {
			return r.Driver
		}
	}
	return img.FirstUnfenced()
}

// follow runs a driver for each swap that this broker is to drive.
func (s *service) follow(img *image.Image, _ *image.Delta) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.refreshProducers(img)
	for id := range s.copiers {
		if id.state(img) == nil {
			delete(s.copiers, id)
		}
	}
	for id, d := range s.drivers {
		if swap := id.state(img); swap == nil || driverOf(img, swap) != s.ID {
			d.stop()
			delete(s.drivers, id)
		}
	}
	for _, t := range img.SwappingTopics() {
		swap := img.Swap(t.ID)
		id := swapID{t.ID, swap.Since}
		if s.drivers[id] != nil || driverOf(img, swap) != s.ID || s.ctx.Err() != nil {
			continue
		}
		ctx, cancel := context.WithCancel(s.ctx)
		d := &driver{s: s, id: id, stop: cancel}
		if swap.Repartition != nil {
			d.repartition = newRepartition(d)
		}
		s.drivers[id] = d
		s.running.Go(func() { d.run(ctx) })
	}
}

// refreshProducers disconnects the producers of a name when a swap that changes its number of partitions has ended. An
// idle one would otherwise place keys by the old number until its metadata expires. The caller holds mu.
func (s *service) refreshProducers(img *image.Image) {
	for id, name := range s.resized {
		if id.state(img) == nil {
			topic := protocol.Resource{Type: protocol.ResourceTopic, Name: name}
			s.Server.DisconnectIdleProducers(func(c *server.Conn) bool {
				return s.Authorizer == nil || s.Authorizer.AllowedFrom(c.Principal(), c.IP(), protocol.OpWrite, topic)
			})
			delete(s.resized, id)
		}
	}
	for _, t := range img.SwappingTopics() {
		swap := img.Swap(t.ID)
		for _, source := range swap.Sources {
			former := img.TopicByID(source.ID)
			if swap.Phase == topicrestore.Swapped && former != nil && len(former.Partitions) != swap.Partitions {
				s.resized[swapID{t.ID, swap.Since}] = swap.Name
			}
		}
	}
}

func (s *service) findings(_ context.Context, forAll bool, mayDescribe feature.DescribeCheck) (found []finding.Raised) {
	img := s.Image()
	for _, t := range img.SwappingTopics() {
		if !forAll || img.Restoring(t.ID) { // that is reported as a restore from the backup
			continue
		}
		swap := img.Swap(t.ID)
		name, problem := swap.Name, swap.Problem
		if !mayDescribe(protocol.Resource{Type: protocol.ResourceTopic, Name: name}) {
			name = "(hidden)"
			if problem != "" { // it may have the name too
				problem = "it does not advance"
			}
		}
		fact := "a restored topic is taking the place of " + name
		switch r := swap.Repartition; {
		case r != nil && r.Ready && r.Finish == nil:
			fact = "the repartition of topic " + name + " waits for an operator to stop the producers and finish it"
		case r != nil:
			fact = "topic " + name + " is being repartitioned"
		case swap.Phase == topicrestore.Swapped:
			fact = "topic " + name + " serves no client until its restore has finished"
		}
		if problem != "" {
			fact += ": " + problem
		}
		f := finding.TopicSwapping.At(finding.NoNode, "%s", fact)
		if swap.Phase == topicrestore.Swapped && problem != "" {
			f.Severity = finding.Problem
		}
		found = append(found, f)
	}
	return found
}
