package catalog

import (
	"context"
	"slices"

	"ottla/protocol"
)

// excerptSize is the most ranges in an excerpt. A whole entry can take megabytes, which would cross zones.
const excerptSize = 32

// Excerpt returns a partition's entry with only the first few ranges that end above from. It needs no claim, so
// the leader may have changed the entry since.
func (c *Client) Excerpt(ctx context.Context, p protocol.TopicIDPartition, from protocol.Offset) (Entry, error) {
	found := c.retry(ctx, call{Request: Request{Op: Describe, Partition: p}, from: from, limit: excerptSize})
	e := found.entry
	e.Ranges = slices.Clone(e.Ranges[:min(len(e.Ranges), excerptSize)])
	return e, found.err
}
