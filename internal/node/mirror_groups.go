package node

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/group"
	"ottla/internal/base/async"
	"ottla/internal/mirror/groups"
	"ottla/protocol"
	"ottla/protocol/handlers"
)

// newMirrorGroups returns the mirrors' side of the group coordinator. The caller sets its Store.
func newMirrorGroups(metadata metadataSource, configs *liveConfigs) *groups.Coordinator {
	return &groups.Coordinator{
		Image: metadata.Image,
		CreateTopic: func(ctx context.Context) error {
			return async.AwaitError(ctx, func(done func(error)) {
				createOwnTopic(metadata, handlers.AutomaticTopic(group.Topic, configs.values()), done)
			})
		},
		AlterConfigs: func(ctx context.Context, by protocol.Principal, name string, values map[string]*string) error {
			return async.AwaitError(ctx, func(done func(error)) { alterGroupConfigs(metadata, by, name, values, done) })
		},
	}
}

func alterGroupConfigs(
	metadata metadataSource, by protocol.Principal, name string, values map[string]*string, done func(error),
) {
	r := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: name}
	for key, value := range values {
		c := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: key, Value: value}
		if value == nil {
			c.Op = kmsg.IncrementalAlterConfigOpDelete
		}
		r.Configs = append(r.Configs, c)
	}
	submitConfigs(metadata, protocol.Caller{Principal: by}, done, r)
}
