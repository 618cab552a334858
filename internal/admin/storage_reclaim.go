package admin

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/storage/status"
)

const reclaimOperation = "reclaim the object store"

// ReclaimStorage has the cluster take its store back. The first broker claims it, and the others confirm that.
func ReclaimStorage(ctx context.Context, cl *kgo.Client) error {
	var t storageLayout
	if err := t.readBrokers(ctx, cl); err != nil {
		return err
	}
	if len(t.live) == 0 {
		return errors.New("cannot " + reclaimOperation + ": no broker is up")
	}
	if err := askToReclaim(ctx, cl, t.live[:1]); err != nil {
		return err
	}
	if err := askToReclaim(ctx, cl, t.live[1:]); err != nil {
		return fmt.Errorf("node %d has taken the store back, but %w. Run the command again", t.live[0], err)
	}
	return nil
}

// askToReclaim sends the request to some brokers, and returns the first failure.
func askToReclaim(ctx context.Context, cl *kgo.Client, ids []int32) error {
	answers := askBrokers(ctx, cl, ids, status.Request{Op: status.Reclaim})
	if err := denial(reclaimOperation, answers); err != nil {
		return err
	}
	for _, a := range answers {
		if a.err != nil {
			return fmt.Errorf("node %d cannot %s: %w", a.node, reclaimOperation, a.err)
		}
	}
	return nil
}
