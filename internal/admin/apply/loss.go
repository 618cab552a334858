package apply

import (
	"context"
	"math"
	"slices"

	"ottla/internal/admin/groupadmin"
	"ottla/internal/admin/loss"
	"ottla/protocol/config"
)

// firstQueueLoss is for a queue that begins to consume a topic. Under until-finished, a topic without a queue keeps
// everything, and deletes at once what its first queue skips.
func (c *cluster) firstQueueLoss(ctx context.Context, topic string, configs config.Values) (string, error) {
	if _, exists := c.topics[topic]; !exists || !loss.Skips(configs) {
		return "", nil
	}
	live, err := c.readConfigs(ctx, config.Topic, topic)
	if err != nil || !config.UntilFinished(live.Layers.Override) {
		return "", err
	}
	queues, err := c.readQueues(ctx, func(string) bool { return true })
	if err != nil {
		return "", err
	}
	for _, q := range queues {
		if config.IsQueue(q.Configs) && slices.Contains(q.Topics, topic) {
			return "", nil
		}
	}
	if holds, err := groupadmin.HasRecordsArrivedBy(ctx, c.client, topic, math.MaxInt64); err != nil || !holds {
		return "", err
	}
	return "topic " + topic + " deletes the records that its first queue skips", nil
}
