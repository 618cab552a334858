package node

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/httpserver"
	"ottla/protocol"
	"ottla/protocol/handlers"
)

// authorizedExplainer refuses, as DescribeGroups does, an explanation that names a topic which the HTTP
// user may not describe.
type authorizedExplainer struct{ handlers.GroupExplainer }

func (e authorizedExplainer) Explain(ctx context.Context, group string) (handlers.GroupExplanation, error) {
	explanation, err := e.GroupExplainer.Explain(ctx, group)
	if err != nil {
		return explanation, err
	}
	mayDescribe := func(topic string) bool {
		return httpserver.Allowed(ctx, protocol.OpDescribe, protocol.Resource{Type: protocol.ResourceTopic, Name: topic})
	}
	if !explanation.Authorize(mayDescribe) {
		return handlers.GroupExplanation{}, protocol.Errorf(kerr.TopicAuthorizationFailed,
			"this route needs the permission Describe on the group's topics")
	}
	return explanation, nil
}
