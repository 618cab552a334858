package queue

import (
	"slices"

	"ottla/controller/image"
	"ottla/internal/queue/retention"
	"ottla/protocol"
	"ottla/protocol/config"
	"ottla/protocol/peer"
)

// OpenRetention opens the deletion of finished records.
// No goroutine starts until a topic has ottla.retention=until-finished.
func (q *Queues) OpenRetention() {
	authorizer := q.Authorizer
	q.Trimmer = retention.New(retention.Options{
		Broker: q.ID, Image: q.Image, Logger: q.Logger,
		Groups: q.Groups.ShareGroupsOf, Positions: q.States.Positions, List: q.States.List,
		MayFinish: func(img *image.Image, group, topic string) bool {
			return authorizer == nil || authorizer.MayFinish(img, group, topic)
		},
		HasConsumer: func(group, topic string) bool { return authorizer == nil || authorizer.HasConsumer(group, topic) },
		Refresh:     q.CatchUp,
		Leader: func(id protocol.TopicIDPartition) (retention.Log, error) {
			return q.Replicas.Leader(id.ID, id.Partition)
		},
		Remote: q.OpenCalls("retention", peer.KeyShareGroups),
	})
	q.RunOnceUsed("retention of queues", q.Trimmer.Run, func(img *image.Image, d *image.Delta) bool {
		return slices.ContainsFunc(d.Configs, func(c image.ConfigChange) bool {
			return c.Scope == config.Topic && retention.Applies(img, c.Name)
		})
	})
}
