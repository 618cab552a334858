package queue

import (
	"context"
	"slices"

	"ottla/controller/image"
	"ottla/group/share/state"
	"ottla/internal/queue/retention"
	"ottla/protocol"
	"ottla/protocol/config"
	"ottla/protocol/peer"
)

// OpenRetention makes retention wait for unfinished jobs, and opens the deletion of finished records. No goroutine
// starts until there is a share group, or a topic has ottla.retention=until-finished.
func (q *Queues) OpenRetention() {
	authorizer := q.Authorizer
	o := retention.Options{
		Broker: q.ID, Image: q.Image, Logger: q.Logger,
		Groups: q.Groups.ShareGroupsOf, Positions: q.States.Positions, List: q.States.List,
		MayFinish: func(img *image.Image, group, topic string) bool {
			return authorizer == nil || authorizer.MayFinish(img, group, topic)
		},
		HasConsumer: func(group, topic string) bool { return authorizer == nil || authorizer.HasConsumer(group, topic) },
		MayWriteLetters: func(group, topic string) bool {
			return authorizer == nil || authorizer.CheckDeadLetters(group, "", topic, false) == nil
		},
		Refresh: q.CatchUp,
		Leader: func(id protocol.TopicIDPartition) (retention.Log, error) {
			return q.Replicas.Leader(id.ID, id.Partition)
		},
		Remote: q.OpenCalls("retention", peer.KeyShareGroups),
	}
	q.Trimmer = retention.New(o)
	q.RunOnceUsed("expiry of queues' records", func(ctx context.Context) error { return q.Expiry.Run(ctx, o) },
		func(img *image.Image, _ *image.Delta) bool { return img.Topic(state.Topic) != nil })
	q.RunOnceUsed("retention of queues", q.Trimmer.Run, func(img *image.Image, d *image.Delta) bool {
		return slices.ContainsFunc(d.Configs, func(c image.ConfigChange) bool {
			return c.Scope == config.Topic && retention.Applies(img, c.Name)
		})
	})
}
