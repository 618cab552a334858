package clusteradmin

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/admin/storageadmin"
	"ottla/internal/health"
	"ottla/internal/storage/status"
)

// awaitRelease waits until a running broker has given up the tiered replicas that were moved away from it. Their
// successors begin at the tiered end, so it may have the last copy of a lost object's records.
func awaitRelease(ctx context.Context, cl *kgo.Client, l *layout, id int32) error {
	for l.isLive(id) {
		custody, err := custodyOfEmptyBroker(ctx, cl, id)
		_, silent := errors.AsType[*admin.NoAnswerError](err)
		switch {
		case errors.Is(err, storageadmin.ErrNoTiering), custody != nil && custody.Retired == 0:
			return nil
		case err != nil && !silent:
			now, unread := nextDecommissionLayout(ctx, cl, id)
			if unread == nil && !now.isLive(id) { // it has stopped since l was read
				return nil
			}
			return fmt.Errorf("cannot ask node %d whether it still keeps tiered records: %w", id, err)
		case custody != nil:
			if err := longKept(id, custody.Kept); err != nil {
				return err
			}
		}
		if l, err = nextDecommissionLayout(ctx, cl, id); err != nil {
			return err
		}
	}
	return nil
}

// custodyOfEmptyBroker returns nil while the broker's own metadata still assigns it a replica.
func custodyOfEmptyBroker(ctx context.Context, cl *kgo.Client, id int32) (*status.Custody, error) {
	broker, describe := cl.Broker(int(id)), status.Request{Op: status.Describe}
	answer, err := storageadmin.AskStorage(ctx, broker, describe)
	if err != nil {
		return nil, err
	}
	if answer.Broker == nil || !answer.Broker.InUse {
		return &status.Custody{}, nil
	}
	own, err := readLayout(ctx, broker)
	if err != nil {
		return nil, err
	}
	if replicas, _ := own.countOn(id); replicas > 0 {
		return nil, nil
	}
	if answer, err = storageadmin.AskStorage(ctx, broker, describe); err != nil || answer.Broker == nil {
		return nil, err
	}
	return &answer.Broker.Custody, nil
}

// longKept returns the refusal for a doubt that no election or upload has ended in time.
func longKept(id int32, kept []status.Kept) error {
	for _, k := range kept {
		if k.FailingMs >= health.KeptGrace.Milliseconds() {
			return fmt.Errorf("node %d may have the last copy of records of %s-%d: %s; keep it running, follow "+
				"`ottla cluster health`, then run the command again", id, k.Topic, k.Partition, k.Error)
		}
	}
	return nil
}
