package queues

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin/groupadmin"
	"ottla/internal/queue/sqs/api"
	"ottla/protocol"
	"ottla/protocol/config"
)

func (d *Directory) deleteQueue(ctx context.Context, c *api.Call, r *queueURL) (api.Empty, error) {
	name, err := api.QueueName(r.QueueURL)
	if err != nil {
		return api.Empty{}, err
	}
	for _, op := range []protocol.Operation{protocol.OpDelete, protocol.OpAlterConfigs} {
		if err := d.require(c, op, onGroup(name)); err != nil {
			return api.Empty{}, err
		}
	}
	return api.Empty{}, d.change(ctx, c, name, func(cl *kgo.Client) error { return d.delete(ctx, c, cl, name) })
}

// delete needs only the configs of a queue, which are the last thing that an interrupted call leaves.
func (d *Directory) delete(ctx context.Context, c *api.Call, cl *kgo.Client, name string) error {
	img := d.o.Metadata.Image()
	group := d.o.Metadata.ConfigIn(img, config.Group, name)
	if !config.IsQueue(group.Override) {
		return api.ErrNoQueue
	}
	parts := groupadmin.QueueParts{Name: name, Configs: group.Override}
	t := img.Topic(name)
	isCopy := t != nil && img.MirroredTopic(t.ID).Mirrored() // after a failure of the source, the only one
	if madeBySQS(group) && d.o.Metadata.ConfigIn(img, config.Topic, name).Bool(ownedConfig) && !isCopy {
		shared, err := d.othersUse(ctx, name)
		if err == nil && !shared {
			parts.Topic, err = name, d.require(c, protocol.OpDelete, onTopic(name))
		}
		if err != nil {
			return err
		}
	}
	redriven, err := d.topicsOf(ctx, parts.RedriveGroup())
	if err != nil {
		return err
	}
	if parts.Redrive = len(redriven) > 0; parts.Redrive {
		if err := d.require(c, protocol.OpDelete, onGroup(parts.RedriveGroup())); err != nil {
			return err
		}
	}
	return parts.Delete(ctx, cl)
}

// othersUse reports whether another group consumes the topic of a queue, or keeps dead letters there that no
// RedrivePolicy has given to the queue.
func (d *Directory) othersUse(ctx context.Context, name string) (bool, error) {
	keepsLetters := func(other string, group config.Values) bool {
		return other != name && group.String(deadLetterTopicConfig) == name && config.RedriveTarget(group) != name
	}
	if len(d.names(keepsLetters)) > 0 {
		return true, nil
	}
	readers, err := patiently(ctx, "find the groups that read topic "+name, func() ([]string, error) {
		return d.o.Brokers.Readers(ctx, name)
	})
	isOther := func(group string) bool { return group != name && !groupadmin.IsRedriveGroup(group) }
	return slices.ContainsFunc(readers, isOther), err
}
