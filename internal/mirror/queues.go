package mirror

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/mirror/groups"
	"ottla/protocol"
)

// ClaimQueue returns nil once no mirror moves a queue in a topic any more. SQS and push need it, because they consume
// without a member, and so without the group's coordinator.
func (s *Service) ClaimQueue(ctx context.Context, group string, topic protocol.TopicID) error {
	img := s.broker.Groups.Image()
	t := img.MirroredTopic(topic)
	if t == nil || !s.broker.Groups.Follows(group, t.Name) {
		return nil
	}
	r, err := s.call(ctx, groups.BrokerOf(img, group), call{Mirror: t.Mirror, ID: img.Mirror(t.Mirror).ID, Claim: group})
	if r.fail(err); len(r.Failures) > 0 {
		return protocol.Errorf(kerr.CoordinatorNotAvailable,
			"Cannot take the queue over from mirror %s: %s.", t.Mirror, r.Failures[0].Text)
	}
	return nil
}
