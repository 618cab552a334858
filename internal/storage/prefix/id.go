package prefix

import (
	"context"
	"errors"
	"fmt"

	"ottla/internal/storage/bucket"
	"ottla/protocol"
)

const idDir = "id/"

// ReadID returns the store's id, or bucket.ErrNotFound if it has none. Brokers that read the same id see
// the same store. The id outlives restores, and a copy of the store has it too.
func ReadID(ctx context.Context, b bucket.Bucket) (protocol.ID, error) {
	seen, err := listVotes(ctx, b, idDir)
	if err != nil {
		return protocol.ID{}, fmt.Errorf("read the store's id: %w", err)
	}
	text, err := seen.decision(idDir)
	if err != nil {
		return protocol.ID{}, err
	}
	if text == "" {
		return protocol.ID{}, fmt.Errorf("read the store's id: %w", bucket.ErrNotFound)
	}
	return parseID(text)
}

// EnsureID returns the store's id, and gives it a random one if it has none. Concurrent callers get the
// same id.
func EnsureID(ctx context.Context, b bucket.Bucket) (protocol.ID, error) {
	if id, err := ReadID(ctx, b); !errors.Is(err, bucket.ErrNotFound) {
		return id, err
	}
	text, err := agree(ctx, b, idDir, protocol.NewID().String())
	if err != nil {
		return protocol.ID{}, fmt.Errorf("create the store's id: %w", err)
	}
	return parseID(text)
}

// RestoreID gives a store the id that it has lost. The caller must know that the store had that id.
func RestoreID(ctx context.Context, b bucket.Bucket, id string) error {
	if has, err := ReadID(ctx, b); err == nil && has.String() == id {
		return nil
	}
	got, err := agree(ctx, b, idDir, id)
	if err != nil {
		return fmt.Errorf("restore the store's id: %w", err)
	}
	if got != id {
		return fmt.Errorf("restore the store's id %s: it has the id %s", id, got)
	}
	return nil
}

func parseID(text string) (protocol.ID, error) {
	id, err := protocol.ParseID(text)
	if err != nil {
		return protocol.ID{}, fmt.Errorf("the store's id under %s is corrupt: %w", idDir, err)
	}
	return id, nil
}
