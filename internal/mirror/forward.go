package mirror

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/controller/record"
	"ottla/internal/base/async"
	"ottla/internal/ingest/produce"
	"ottla/internal/mirror/forward"
	"ottla/internal/mirror/link"
	"ottla/protocol"
)

// drainTimeout bounds how long a stopping broker waits for its forwarded batches.
const drainTimeout = 4 * time.Second

// lasting is what the sessions of one mirror share, so that an alteration does not disturb producers.
type lasting struct {
	forwarder     *forward.Forwarder
	stopForwarder context.CancelFunc
	foreign       foreignWrites
}

func (s *Service) startLasting(l *link.Link) *lasting {
	ctx, stop := context.WithCancel(s.ctx)
	f := forward.New(l, s.broker.Budgets.Memory.Requests/4, s.forwardLog, s.askLeader)
	if !s.spawn(func() { f.Run(ctx) }) {
		f.Run(ctx) // ctx has ended, so this only closes it
	}
	return &lasting{forwarder: f, stopForwarder: stop}
}

func (s *Service) forwardLog(id protocol.TopicIDPartition) (forward.Log, error) {
	return s.broker.Replicas.Mirrored(id.ID, id.Partition)
}

// askLeader implements forward.AskLeader.
func (s *Service) askLeader(ctx context.Context, r forward.Range) (forward.Copy, error) {
	img := s.image()
	if img.MetadataLevel() < record.LevelOfCustody {
		return forward.Copy{}, kerr.UnsupportedVersion
	}
	t, p := img.MirroredTopic(r.Partition.ID), img.Partition(r.Partition.ID, r.Partition.Partition)
	if t == nil || p == nil || p.Leader == protocol.NoBroker {
		return forward.Copy{}, kerr.LeaderNotAvailable
	}
	answer, err := s.call(ctx, p.Leader, call{Mirror: t.Mirror, ID: img.Mirror(t.Mirror).ID, ReadBack: &r})
	return answer.Copy, err
}

func (s *Service) readBack(ctx context.Context, r forward.Range) (forward.Copy, error) {
	l, err := s.forwardLog(r.Partition)
	if err != nil {
		return forward.Copy{}, err
	}
	return forward.ReadBack(ctx, l, r)
}

// Drain refuses further batches, and gives those that were forwarded time to come back. A stopping broker calls it
// while it still leads their partitions.
func (s *Service) Drain(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, drainTimeout)
	defer cancel()
	async.EachEntry(s.view.Load().sessions, func(_ string, m *session) { m.forwarder.Drain(ctx) })
	return nil
}

// Produce gives a producer's batch to the forwarder of its topic's mirror. See forward.Forwarder.Produce.
func (s *Service) Produce(r produce.Request) error {
	v := s.view.Load() // at least as new as the handler's image
	t := v.img.MirroredTopic(r.Partition.ID)
	switch {
	case v.img.TopicByID(r.Partition.ID) == nil:
		return kerr.UnknownTopicID
	case !t.Mirrored():
		return produce.ErrPromoted
	}
	return v.sessions[t.Mirror].forwarder.Produce(r)
}
