package throwaway

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/base/retry"
)

// awaitInSync returns when a restarted node is in the ISR of each of its partitions that has a leader. Until then, a
// test that kills the next node could kill a partition's only in-sync replica.
func (n *Node) awaitInSync(ctx context.Context) error {
	cl, err := kgo.NewClient(kgo.SeedBrokers(n.Kafka), kgo.DisableClientMetrics())
	if err != nil {
		return err
	}
	defer cl.Close()
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	for {
		resp, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, cl.SeedBrokers()[0])
		if err == nil && isInSync(int32(n.ID), resp) {
			return nil
		}
		if !retry.Sleep(ctx, 10*time.Millisecond) {
			return fmt.Errorf("node %d has not caught up with its leaders: %w", n.ID, errors.Join(ctx.Err(), err))
		}
	}
}

func isInSync(id int32, metadata *kmsg.MetadataResponse) bool {
	for _, topic := range metadata.Topics {
		for _, p := range topic.Partitions {
			if p.Leader >= 0 && slices.Contains(p.Replicas, id) && !slices.Contains(p.ISR, id) {
				return false
			}
		}
	}
	return true
}
