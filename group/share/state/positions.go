package state

import (
	"context"

	"ottla/protocol"
)

// Position is how far a share partition is durably finished.
type Position struct {
	// Unfinished is the first offset that is not finished, or NoOffset without a start offset or state.
	Unfinished protocol.Offset
	WrittenIn  protocol.LeaderEpoch // see Stored.WrittenIn
	Err        error
}

// Positions returns the position of each share partition. It fences no leader.
func (c *Client) Positions(ctx context.Context, keys []Key) []Position {
	positions := make([]Position, len(keys))
	for i, res := range c.doAll(ctx, operations(opSummarize, keys)) {
		positions[i] = Position{Unfinished: protocol.NoOffset, WrittenIn: protocol.NoLeaderEpoch, Err: res.err}
		if res.err == nil && res.start != protocol.NoOffset {
			positions[i].Unfinished, positions[i].WrittenIn = res.next, res.writtenIn
		}
	}
	return positions
}
