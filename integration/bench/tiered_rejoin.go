package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
)

const (
	rejoinRatio = "large over small"
	// rejoinTail is how many bytes are not tiered, in both cases. The empty node copies them.
	rejoinTail = 48e6
)

// tieredRejoin measures the time from the start of an empty node until it is in the ISR of every partition.
// Two clusters differ only in how much they have tiered, and take turns.
type tieredRejoin struct {
	bytes float64 // of the small cluster, at scale 1
}

func (r tieredRejoin) load(ctx context.Context, s *objectStore) (tieredRound, error) {
	small, err := loadReplicated(ctx, s, "small", int64(r.bytes**scale))
	if err != nil {
		return nil, err
	}
	large, err := loadReplicated(ctx, s, "large", int64(largeFactor*r.bytes**scale))
	if err != nil {
		return nil, err
	}
	flushPageCache()
	if err := awaitCalm(s.dir); err != nil {
		return nil, err
	}
	order := []*tieredCluster{small, large}
	return func(ctx context.Context) (_ []figure, err error) {
		seconds := map[*tieredCluster]float64{}
		for _, c := range order {
			if seconds[c], err = c.rejoin(ctx); err != nil {
				return nil, err
			}
		}
		slices.Reverse(order)
		return []figure{
			{"small, s", seconds[small]}, {"large, s", seconds[large]}, {rejoinRatio, seconds[large] / seconds[small]},
		}, nil
	}, nil
}

// loadReplicated starts three nodes with a replicated tieredTopic. The topic gains its followers only after
// the load, which would otherwise write each byte to one disk four times.
func loadReplicated(ctx context.Context, s *objectStore, prefix string, bytes int64) (*tieredCluster, error) {
	started, err := programOf(ottla).startCluster(ctx, storeArgs(&s.Delayed, prefix)...)
	if err != nil {
		return nil, err
	}
	c, err := connectTiered(started)
	if err != nil {
		return nil, err
	}
	s.onStop(c.close)
	if err := c.loadBucket(ctx, testbedPartitions, bytes); err != nil {
		return nil, err
	}
	md, err := c.admin.Metadata(ctx, tieredTopic)
	if err != nil {
		return nil, err
	}
	var req kadm.AlterPartitionAssignmentsReq
	md.Topics.EachPartition(func(p kadm.PartitionDetail) {
		followers := slices.DeleteFunc(md.Brokers.NodeIDs(), func(id int32) bool { return id == p.Leader })
		req.Assign(tieredTopic, p.Partition, append([]int32{p.Leader}, followers...))
	})
	reassigned, err := c.admin.AlterPartitionAssignments(ctx, req)
	if err := errors.Join(err, reassigned.Error()); err != nil {
		return nil, err
	}
	err = c.configure(ctx, tieredTopic, map[string]*string{
		"local.retention.ms": value("-1"), "ottla.durability": value("durable"),
	})
	if err == nil {
		err = c.awaitISR(ctx, clusterSize)
	}
	if err == nil {
		err = c.fill(ctx, int64(rejoinTail*min(*scale, 1)))
	}
	return c, err
}

// awaitISR waits until every replicated partition, also of the catalog, has a leader and so many replicas in
// sync, and tieredTopic is among them.
func (c *tieredCluster) awaitISR(ctx context.Context, replicas int) error {
	return poll(ctx, fmt.Sprint(replicas, " replicas in sync"), func() error {
		topics, err := c.admin.ListTopicsWithInternal(ctx)
		topics.EachPartition(func(p kadm.PartitionDetail) {
			if (len(p.Replicas) == clusterSize || p.Topic == tieredTopic) && (p.Leader < 0 || len(p.ISR) != replicas) {
				err = fmt.Errorf("%s-%d has leader %d and ISR %v", p.Topic, p.Partition, p.Leader, p.ISR)
			}
		})
		return err
	})
}

// rejoin replaces the disk of the last node, and returns the seconds from its start until it is in sync.
func (c *tieredCluster) rejoin(ctx context.Context) (float64, error) {
	n := c.nodes[clusterSize-1]
	brokers, err := c.admin.ListBrokers(ctx)
	if err != nil {
		return 0, err
	}
	for _, b := range brokers {
		if n.address == net.JoinHostPort(b.Host, fmt.Sprint(b.Port)) && !slices.Contains(n.join, "--node-id") {
			n.join = append(n.join, "--node-id", fmt.Sprint(b.NodeID))
		}
	}
	if err := errors.Join(n.Stop(ctx), c.awaitISR(ctx, clusterSize-1), os.RemoveAll(n.data)); err != nil {
		return 0, err
	}
	flushPageCache()
	began := time.Now()
	if err := n.start(ctx); err != nil {
		return 0, err
	}
	if err := c.awaitISR(ctx, clusterSize); err != nil {
		return 0, err
	}
	return time.Since(began).Seconds(), c.awaitVoters(ctx)
}
