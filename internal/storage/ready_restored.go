package storage

import (
	"fmt"
	"slices"
	"sync/atomic"

	"ottla/controller/image"
	"ottla/internal/feature"
	"ottla/internal/storage/tier"
	"ottla/protocol"
	"ottla/protocol/config"
)

// restoredPartitions keeps a restored node from being ready until its tiered partitions serve clients. It waits only
// while the node leads the whole catalog, so it never waits for another node. Once it has passed, it keeps passing.
type restoredPartitions struct {
	broker protocol.BrokerID
	images feature.Images
	status func() []tier.PartitionStatus
	done   atomic.Bool
}

func (r *restoredPartitions) obstacle() string {
	if r.done.Load() {
		return ""
	}
	img := r.images.Image()
	ledElsewhere := func(p image.Partition) bool { return p.Leader != r.broker }
	if img.Restored() && img.Catalog() != nil && !slices.ContainsFunc(img.Catalog().Partitions, ledElsewhere) {
		if held := r.held(img); held > 0 {
			return fmt.Sprintf("restored partitions that wait for the object store: %d", held)
		}
	}
	r.done.Store(true)
	return ""
}

// held also counts the partitions whose leadership has yet to begin.
func (r *restoredPartitions) held(img *image.Image) (count int) {
	served := map[protocol.TopicIDPartition]bool{}
	for _, s := range r.status() {
		served[s.Partition] = !s.Held
	}
	for t := range img.Live().Topics() {
		if !config.Tiered(img.Config(config.Topic, t.Name)) {
			continue
		}
		for n := range t.Partitions {
			if t.Partitions[n].Leader == r.broker && !served[protocol.TopicIDPartition{ID: t.ID, Partition: int32(n)}] {
				count++
			}
		}
	}
	return count
}
