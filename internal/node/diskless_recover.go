package node

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/protocol"
	"ottla/protocol/config"
)

// recoverDiskless repeats the switches to diskless that recovered metadata has missed. Otherwise those topics'
// pointers would be neither replicated, tiered nor journaled. `ottla cluster recover` cannot do it, because the logs
// that show them may be on a node that rejoins later. It returns nil when ctx ends.
func (n *Node) recoverDiskless(ctx context.Context) error {
	topics := slices.Collect(n.metadata.Image().Topics())
	for pause := time.Second; ; pause = min(2*pause, time.Minute) {
		topics = slices.DeleteFunc(topics, func(t *image.Topic) bool {
			err := n.repeatSwitch(ctx, t.ID)
			if err != nil && ctx.Err() == nil {
				n.Logger.Warn("cannot make a topic diskless again after the recovery, so it is not replicated; retrying",
					"topic", t.Name, "error", err)
			}
			return err == nil
		})
		var retry <-chan time.Time
		if len(topics) > 0 {
			retry = time.After(pause)
		}
		select {
		case <-retry:
		case <-ctx.Done():
			return nil
		}
	}
}

func (n *Node) repeatSwitch(ctx context.Context, id protocol.TopicID) error {
	img := n.metadata.Image()
	t := img.TopicByID(id)
	if t == nil || img.IsInternal(t.Name) || img.HasPointers(t.Name) || !n.holdsPointers(ctx, t) {
		return nil
	}
	adopted := make(chan error, 1) // it may be the first topic that needs the store
	n.storage.service.Adopt(false, func(_ string, err error) { adopted <- err })
	select {
	case err := <-adopted:
		if err != nil {
			return err
		}
	case <-ctx.Done():
		return ctx.Err()
	}
	err := storageCluster{metadata: n.metadata}.alterConfigs(ctx, kmsg.IncrementalAlterConfigsRequestResource{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: t.Name,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: config.DisklessEnable, Value: new("true")}},
	})
	if err == nil {
		n.Logger.Warn("set diskless.enable=true, which the recovery had lost: the topic has diskless records",
			"topic", t.Name)
	}
	return err
}

// holdsPointers loads the local replicas of a topic.
func (n *Node) holdsPointers(ctx context.Context, t *image.Topic) bool {
	for i := 0; i < len(t.Partitions) && ctx.Err() == nil; i++ {
		l, err := n.replicas.Leadership(t.ID, int32(i), t.Partitions[i].LeaderEpoch)
		if err != nil { // no replica is here
			continue
		}
		if end, err := l.PointerEnd(); err != nil {
			n.Logger.Warn("cannot tell whether a replica has diskless records from before the recovery",
				"topic", t.Name, "partition", i, "error", err)
		} else if end > 0 {
			return true
		}
	}
	return false
}
