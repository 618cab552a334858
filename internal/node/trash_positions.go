package node

// This file shows the trash to the group and transaction coordinators.

import (
	"context"
	"slices"
	"time"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/group"
	"ottla/internal/meta/topicrestore"
	"ottla/internal/meta/trash"
	"ottla/protocol"
)

// Locate implements kind.Trash.
func (c *groupCluster) Locate(id protocol.TopicID) (name string, partitions int32, trashed bool) {
	t := c.img.WithTrash().TopicByID(id)
	if t == nil {
		return "", 0, false
	}
	return t.Name, int32(len(t.Partitions)), t.Trashed != nil
}

// LastTrashed implements kind.Trash.
func (c *groupCluster) LastTrashed(name string) protocol.TopicID { return lastTrashed(c.img, name) }

// HiddenName implements kind.Trash.
func (*groupCluster) HiddenName(id protocol.TopicID) string { return trash.HiddenName(id) }

// lastTrashed returns the newest topic in the trash that had a name, or zero.
func lastTrashed(img *image.Image, name string) protocol.TopicID {
	for _, t := range slices.Backward(img.TrashedAs(name)) {
		if !img.NeverNamed(t.ID) {
			return t.ID
		}
	}
	return protocol.TopicID{}
}

// UsesTrash implements group.Topics.
func (g groupTopics) UsesTrash() (possible, hasTopics bool) {
	img := g.host.Image()
	return img.MetadataLevel() >= record.LevelOfUndo, len(img.Trash()) > 0
}

// Restore implements group.Topics.
func (g groupTopics) Restore(id protocol.TopicID) group.Restore {
	img := g.host.Image()
	r, swap := group.Restore{AwaitsPositions: img.AwaitsPositions(id)}, img.Swap(id)
	if ms, hasOutcome := img.ReturnTime(id); ms != 0 {
		r.Swapping = swap != nil && swap.Phase == topicrestore.Swapped
		r.AwaitsPositions = r.AwaitsPositions || (r.Swapping && swap.Repartition != nil) // the name may yet go back
		r.At, r.Swapped = time.UnixMilli(ms), hasOutcome || r.Swapping
	}
	return r
}

// restoreCheckTimeout bounds how long an OffsetFetch waits for the active controller.
const restoreCheckTimeout = 2 * time.Second

// CatchUp implements group.Topics.
func (g groupTopics) CatchUp(done func(error)) {
	go func() {
		ctx, cancel := context.WithTimeout(context.Background(), restoreCheckTimeout)
		defer cancel()
		done(g.host.CatchUp(ctx))
	}()
}

// Identify implements txn.Trash.
func (c *txnCluster) Identify(name string) protocol.TopicID {
	img := c.host.Image()
	if img.MetadataLevel() < record.LevelOfUndo || img.IsInternal(name) {
		return protocol.TopicID{}
	}
	if t := img.Topic(name); t != nil {
		return t.ID
	}
	return lastTrashed(img, name)
}

// MarkerName implements txn.Trash.
func (*txnCluster) MarkerName(id protocol.TopicID) string { return trash.HiddenName(id) }

// Describe implements txn.Trash.
func (c *txnCluster) Describe(markerName string) (name string, trashed bool) {
	switch t := markedTopic(c.host.Image(), markerName); {
	case t == nil:
		return markerName, false
	case t.Trashed != nil:
		return t.Trashed.Name, true
	default:
		return t.Name, false
	}
}

// markedTopic finds a topic by its name or its MarkerName. A topic from an earlier release may have any name.
func markedTopic(img *image.Image, name string) *image.Topic {
	if id, ok := trash.ParseHiddenName(name); ok && img.Topic(name) == nil {
		return img.WithTrash().TopicByID(id)
	}
	return img.Topic(name)
}

// Draining implements txn.Trash.
func (c *txnCluster) Draining(name string, now time.Time) bool {
	_, swap := c.host.Image().SwapFor(name)
	return swap != nil && now.UnixMilli() < swap.DrainUntilMs
}

// MergeStart implements kind.Trash.
func (c *groupCluster) MergeStart(id protocol.TopicID, partition int32) protocol.Offset {
	swap, starts := c.img.Swap(id), c.img.Return(id).Starts
	if swap == nil || !swap.Merge || swap.Phase != topicrestore.Swapped || int(partition) >= len(starts) {
		return protocol.NoOffset
	}
	return starts[partition]
}
