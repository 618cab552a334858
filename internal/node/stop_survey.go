package node

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller"
	"ottla/controller/image"
	"ottla/controller/quorum"
	"ottla/internal/base/async"
	"ottla/internal/base/tagged"
	"ottla/internal/feature"
	"ottla/internal/meta/fitness"
	"ottla/internal/meta/private"
	"ottla/internal/node/safestop"
	"ottla/protocol"
	"ottla/protocol/client"
)

const (
	// stopStateTag, in DescribeCluster, asks a node for its safestop.State.
	stopStateTag = private.StopStateTag
	// surveyTimeout bounds the questions to the peers, and then that to the active controller.
	surveyTimeout = 2 * time.Second
)

// stopSurvey collects what safestop.Decide needs.
type stopSurvey struct {
	host       *feature.Host
	controller *controller.Controller // nil on a broker-only node

	stale, deserted, dispensable streak
}

// streak measures how long a condition has held without a break.
type streak struct{ since time.Time }

func (s *streak) observe(holds bool) time.Duration {
	if !holds {
		s.since = time.Time{}
		return 0
	}
	if s.since.IsZero() {
		s.since = time.Now()
	}
	return time.Since(s.since)
}

// view reads the metadata after the peers have answered. A peer that has restarted is ready only once it has
// registered, so the metadata then shows the ISRs and the vote that it has lost.
func (s *stopSurvey) view(ctx context.Context) safestop.View {
	v := safestop.View{Self: s.host.ID, Peers: s.askPeers(ctx), SteppedAside: map[protocol.BrokerID]string{}}
	if err := s.readMetadata(ctx, &v); err != nil {
		s.host.Logger.Debug("cannot confirm the metadata before stopping", "error", err)
		v.Stale = true
	}
	v.WithoutQuorum = max(s.stale.observe(v.Stale), s.host.OutOfContact())
	v.Deserted = s.deserted.observe(!v.Peers.AnyStays())
	if !v.Stale {
		v.Dispensable = s.dispensable.observe(!v.HoldsMinISR())
	}
	return v
}

func (s *stopSurvey) readMetadata(ctx context.Context, v *safestop.View) error {
	ctx, cancel := context.WithTimeout(ctx, surveyTimeout)
	defer cancel()
	if err := s.host.CatchUp(ctx); err != nil {
		return err
	}
	img := s.host.Image()
	for _, b := range img.Brokers() {
		if b.Unfit == nil || b.ID == v.Self {
			continue
		}
		v.SteppedAside[b.ID] = b.Unfit.Reason()
		if b.Unfit.SlowsQuorum(b.Dirs) {
			v.SickVoters = append(v.SickVoters, b.ID)
		}
	}
	for t := range img.Live().Topics() {
		configured := img.ConfiguredMinISR(t.Name)
		for _, p := range t.Partitions {
			partition := safestop.Partition{Replicas: p.Replicas, MinISR: p.MinISR(configured)}
			if p.Leader != protocol.NoBroker {
				partition.ISR = withoutSick(img, &p, v.Self)
			}
			v.Partitions = append(v.Partitions, partition)
		}
	}
	if s.controller == nil {
		return nil
	}
	status, err := s.controller.Status(ctx)
	if err != nil {
		return err
	}
	v.VotersChanging = status.Changing
	for _, m := range status.Members {
		if m.Role == quorum.Voter {
			v.Voters = append(v.Voters, nodeOfVoter(img, m.RaftID))
		}
	}
	return nil
}

// withoutSick returns the ISR of p without the other replicas that are in it only because it cannot spare them.
func withoutSick(img *image.Image, p *image.Partition, self protocol.BrokerID) []protocol.BrokerID {
	isSick := func(id protocol.BrokerID) bool { return id != self && img.UnfitFor(p, id).Burden() >= fitness.Slows }
	if !slices.ContainsFunc(p.ISR, isSick) {
		return p.ISR
	}
	return slices.DeleteFunc(slices.Clone(p.ISR), isSick)
}

// nodeOfVoter returns NoBroker if the node has come back with an empty disk, which has another raft id.
func nodeOfVoter(img *image.Image, raftID uint64) protocol.BrokerID {
	for _, c := range img.Controllers() {
		if c.RaftID == raftID {
			return c.ID
		}
	}
	return protocol.NoBroker
}

// askPeers asks all other nodes at once. A controller-only node has no credentials for brokers, so it takes a
// broker-only node as running until that is fenced.
func (s *stopSurvey) askPeers(ctx context.Context) safestop.Peers {
	ctx, cancel := context.WithTimeout(ctx, surveyTimeout)
	defer cancel()
	img := s.host.Image()
	targets := s.host.Member.Peers.Controllers(img)
	peers := safestop.Peers{}
	for _, b := range img.Brokers() {
		switch {
		case img.Controller(b.ID) != nil: // among the targets already
		case s.host.IsBroker && len(b.Endpoints) > 0:
			targets = append(targets, client.Target{Node: b.ID, Address: s.host.Self.BrokerAddress(b)})
		case !b.Fenced:
			peers[b.ID] = safestop.Running
		}
	}
	targets = slices.DeleteFunc(targets, func(to client.Target) bool { return to.Node == s.host.ID })
	states := async.Map(targets, func(to client.Target) safestop.State {
		state, err := s.ask(ctx, to, img.Controller(to.Node))
		if err != nil && state == safestop.Unready && ctx.Err() == nil {
			// A node that stops drops the request as one that starts does, but it refuses the next connection.
			state, err = s.ask(ctx, to, img.Controller(to.Node))
		}
		if err != nil {
			s.host.Logger.Debug("cannot ask a node whether it is stopping", "node", to.Node, "error", err)
		}
		return state
	})
	for i, to := range targets {
		peers[to.Node] = states[i]
	}
	return peers
}

// ask asks one node. registered is nil for a broker-only node.
func (s *stopSurvey) ask(ctx context.Context, to client.Target, registered *image.Controller) (safestop.State, error) {
	options := s.host.Self.BrokerConnection()
	if registered != nil {
		options = s.host.Self.Connection()
	}
	conn, err := client.Dial(ctx, options, to)
	if err != nil {
		return safestop.Unreachable, err
	}
	defer conn.Close()
	if registered != nil && registered.Directory != conn.Node().Directory {
		return safestop.Unready, nil
	}
	req := kmsg.NewPtrDescribeClusterRequest()
	req.UnknownTags.Set(stopStateTag, nil)
	body, err := conn.Call(ctx, req.Key(), req.Version, req.AppendTo(nil))
	if err != nil {
		return safestop.Unready, err // until a node has opened its logs, it answers only Hello
	}
	resp, err := client.DecodeResponse(req.Key(), req.Version, body)
	if err != nil {
		return safestop.Unready, err
	}
	described := resp.(*kmsg.DescribeClusterResponse)
	if described.ErrorCode == kerr.ClusterAuthorizationFailed.Code {
		return safestop.Unready, kerr.ClusterAuthorizationFailed
	}
	if value := tagged.Value(&described.UnknownTags, stopStateTag); len(value) > 0 {
		return safestop.State(value[0]), nil
	}
	return safestop.Running, nil // an earlier release ignores the tag
}
