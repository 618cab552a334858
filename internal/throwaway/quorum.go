package throwaway

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/base/retry"
	"ottla/internal/health"
)

// awaitVoters returns when any one node can be killed. A new cluster serves clients while its first node is still the
// only voter of the metadata quorum.
func (c *Cluster) awaitVoters(ctx context.Context) error {
	if len(c.Nodes) < 3 {
		return nil
	}
	cl, err := kgo.NewClient(kgo.SeedBrokers(c.Nodes[0].Kafka), kgo.DisableClientMetrics())
	if err != nil {
		return err
	}
	defer cl.Close()
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	for {
		var quorum *health.Quorum
		resp, err := health.QuorumRequest().RequestWith(ctx, cl.SeedBrokers()[0])
		if err == nil {
			quorum, err = health.ReadQuorum(resp)
		}
		if (err == nil && !quorum.Changing) || errors.Is(err, kerr.ClusterAuthorizationFailed) { // ACLs may hide it
			return nil
		}
		if !retry.Sleep(ctx, 10*time.Millisecond) {
			return fmt.Errorf("the metadata quorum has not got its voters: %w", errors.Join(ctx.Err(), err))
		}
	}
}
