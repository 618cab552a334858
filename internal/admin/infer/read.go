package infer

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"ottla/internal/admin"
	"ottla/log/batch"
)

const (
	maxRecords, maxCost, maxPartitions = 10_000, 32 << 20, 32 // of a sample

	maxFetches  = 256 // ends a long run of aborted records
	fetchBytes  = 1 << 20
	readTimeout = time.Minute
)

// readTopic gives an equal share of the limits to both ends of some evenly spread partitions.
func (s *sample) readTopic(ctx context.Context, topic string) error {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	spans, err := admin.CommittedSpans(ctx, kadm.NewClient(s.client), topic)
	if err != nil {
		return err
	}
	n := min(len(spans), maxPartitions)
	for i := range n {
		p, before := &spans[i*len(spans)/n], s.seen
		if err := s.readShare(ctx, p, 2*n); err != nil {
			return err
		}
		fitting := cmp.Or(s.seen-before, maxRecords/(2*n))
		p.From = max(p.From, p.To-int64(fitting))
		if err := s.readShare(ctx, p, 2*n); err != nil {
			return err
		}
	}
	return nil
}

// readShare advances p until it has used one of so many shares of the limits.
func (s *sample) readShare(ctx context.Context, p *admin.PartitionSpan, shares int) error {
	seenLimit, costLimit := s.seen+maxRecords/shares, min(s.cost+maxCost/shares, maxCost)
	wantsMore := func() bool { return s.seen < seenLimit && s.cost < costLimit }
	for i := 0; i < maxFetches/shares && p.From < p.To && wantsMore(); i++ {
		f, err := p.Fetch(ctx, s.client, fetchBytes)
		if err != nil {
			return err
		}
		p.From, err = f.Walk(p.From, p.To, func(r *batch.Record) bool {
			s.visit(r)
			return wantsMore()
		})
		if err != nil {
			return fmt.Errorf("partition %d: %w", p.Partition, err)
		}
	}
	return nil
}
