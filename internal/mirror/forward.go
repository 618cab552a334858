package mirror

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/mirror/produce"
)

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
