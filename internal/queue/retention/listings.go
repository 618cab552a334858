package retention

import (
	"context"
	"fmt"

	"ottla/controller/image"
	"ottla/group/share/state"
)

// stateListings has the share partitions of each partition of state.Topic. An unchanged listing is not sent again.
type stateListings map[int]state.Listing

// update fails unless every share coordinator answers.
func (s stateListings) update(ctx context.Context, o Options, img *image.Image) (err error) {
	states := img.Topic(state.Topic)
	if states == nil {
		return nil
	}
	for shard := range states.Partitions {
		if s[shard], err = o.List(ctx, int32(shard), s[shard]); err != nil {
			return fmt.Errorf("list the share partitions of %s-%d: %w", state.Topic, shard, err)
		}
	}
	return nil
}

func (s stateListings) keys(yield func(state.Key) bool) {
	for _, listing := range s {
		for key := range listing.Incarnations {
			if !yield(key) {
				return
			}
		}
	}
}
