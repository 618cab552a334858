package storageadmin

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/storage/status"
)

const releaseOperation = "release the unlisted objects"

// ReleaseStorage counts the objects that are kept although nothing lists them, as of the brokers' last searches.
// If confirmed, it has them deleted.
func ReleaseStorage(ctx context.Context, cl *kgo.Client, confirmed bool) (kept int, _ error) {
	t, answers, err := askLiveBrokers(ctx, cl, status.Request{Op: status.Describe})
	if err != nil {
		return 0, err
	}
	if err := firstFailure(releaseOperation, answers); err != nil {
		return 0, err
	}
	if err := requireStore(answers); err != nil {
		return 0, err
	}
	for _, a := range answers {
		kept += a.Broker.Garbage.Spared
		if sweep := a.Broker.Diskless.Sweep; sweep != nil {
			kept += sweep.Spared
		}
		for _, p := range a.Broker.Partitions {
			if p.Held || !p.Claimed {
				return 0, fmt.Errorf("cannot %s: the leader of %s-%d has yet to compare its log with the store, and "+
					"may need them; see `ottla storage status`", releaseOperation, p.Topic, p.Partition)
			}
		}
	}
	if !confirmed {
		return kept, nil
	}
	return kept, firstFailure(releaseOperation, AskBrokers(ctx, cl, t.live, status.Request{Op: status.Release}))
}
