package storageadmin

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/storage/status"
)

const reclaimOperation = "reclaim the object store"

// ReclaimStorage has the cluster take its store back. The first broker claims it, and the others confirm that.
func ReclaimStorage(ctx context.Context, cl *kgo.Client) error {
	live, err := reclaimingBrokers(ctx, cl)
	if err != nil {
		return err
	}
	if err := askToReclaim(ctx, cl, live[:1], status.Reclaim); err != nil {
		return withRecordsAtStake(ctx, cl, live, err)
	}
	if err := askToReclaim(ctx, cl, live[1:], status.Reclaim); err != nil {
		return fmt.Errorf("node %d has the store, but %w. Then run the command again", live[0], err)
	}
	return nil
}

// AcceptStorageLoss is ReclaimStorage, but also goes on with a store that is empty or an outdated copy.
func AcceptStorageLoss(ctx context.Context, cl *kgo.Client) error {
	live, err := reclaimingBrokers(ctx, cl)
	if err != nil {
		return err
	}
	if err := askToReclaim(ctx, cl, live[:1], status.AcceptLoss); err != nil {
		return err
	}
	return askToReclaim(ctx, cl, live, status.Reclaim) // at once, because each waits for the others' answers
}

func reclaimingBrokers(ctx context.Context, cl *kgo.Client) ([]int32, error) {
	var t storageLayout
	if err := t.readBrokers(ctx, cl); err != nil {
		return nil, err
	}
	if len(t.live) == 0 {
		return nil, errors.New("cannot " + reclaimOperation + ": no broker is up")
	}
	return t.live, nil
}

// askToReclaim sends the request to some brokers, and returns the first failure.
func askToReclaim(ctx context.Context, cl *kgo.Client, ids []int32, op status.Op) error {
	return firstFailure(reclaimOperation, AskBrokers(ctx, cl, ids, status.Request{Op: op}))
}

// withRecordsAtStake adds to a refusal that names --accept-loss how many records only the store has had.
func withRecordsAtStake(ctx context.Context, cl *kgo.Client, live []int32, refusal error) error {
	if !strings.Contains(refusal.Error(), status.NeedsAcceptLoss) {
		return refusal
	}
	var records int64
	for _, a := range AskBrokers(ctx, cl, live, status.Request{Op: status.Describe}) {
		if a.Broker == nil {
			return refusal
		}
		for _, p := range a.Broker.Partitions {
			onDisk := p.LocalStart
			if p.Diskless {
				onDisk = p.HighWatermark
			}
			records += max(0, onDisk-p.LogStart)
		}
	}
	return fmt.Errorf("%w. That loses up to %s that the leaders' disks do not have, and the missing files of "+
		"Iceberg tables", refusal, admin.Quantity(int(records), "record"))
}
