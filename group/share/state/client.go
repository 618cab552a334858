package state

import (
	"context"
	"errors"

	"ottla/protocol"
)

// Client reaches the share coordinator of any share partition, on this broker or another. It
// creates Topic on first use, and retries while a coordinator moves or loads. It is safe for
// concurrent use. Its errors carry a wire code (protocol.ErrorCode); COORDINATOR_NOT_AVAILABLE means
// that it gave up, and that the operation may or may not have happened.
type Client struct{}

// Initialize replaces the state of each share partition, and returns one error for each. A lower
// state epoch than the stored one gets FENCED_STATE_EPOCH. Repeating a call changes nothing.
func (c *Client) Initialize(ctx context.Context, partitions []Initial) []error {
	return make([]error, len(partitions))
}

// Read returns a share partition's state to its leader, and fences all earlier leaders. It fails with
// FENCED_LEADER_EPOCH if there is a later one, with UNKNOWN_TOPIC_OR_PARTITION, and with
// INVALID_REQUEST if the partition is not initialized.
func (c *Client) Read(ctx context.Context, key Key, leader protocol.LeaderEpoch) (Stored, error) {
	return Stored{}, errors.ErrUnsupported
}

// Write stores an update, and calls done once: with nil when the update is replicated and durable.
// It does not block and does not keep u.Ranges. One partition's writes complete in order, and those
// that wait together share a record, so the caller need not batch them. done runs on another
// goroutine and must not block. After FENCED_LEADER_EPOCH, FENCED_STATE_EPOCH, or any other error,
// the caller drops its copy of the state and reads it again.
func (c *Client) Write(key Key, epochs Epochs, u Update, done func(error)) {
	go done(errors.ErrUnsupported)
}

// Summarize returns one summary for each key.
func (c *Client) Summarize(ctx context.Context, keys []Key) []Summary {
	return make([]Summary, len(keys))
}

// Delete removes the state of each share partition, and returns one error for each. It is not an
// error if there is no state.
func (c *Client) Delete(ctx context.Context, keys []Key) []error {
	return make([]error, len(keys))
}
