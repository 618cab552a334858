package iceberg

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"ottla/internal/base/async"
	"ottla/internal/base/retry"
	"ottla/internal/iceberg/export"
	"ottla/internal/storage/status"
	"ottla/protocol"
	"ottla/protocol/config"
)

// flushPatience is how long a flush goes on while rounds fail. It covers a leader change.
const flushPatience = 15 * time.Second

var errSwitchedOff = errors.New("the topic was deleted, or its table was switched off")

// Flush commits all records that were committed before the call, to the tables that this broker is in charge of.
// An empty topic stands for all.
func (s *Service) Flush(ctx context.Context, topic string) ([]status.FlushedTable, error) {
	return s.forEachTable(ctx, topic, func(ctx context.Context, c *committer) error {
		c.recheckWanted.Store(true)
		_, err := c.catchUp(ctx)
		return err
	})
}

// forEachTable runs a command on the committers of those tables at once.
func (s *Service) forEachTable(
	ctx context.Context, topic string, command func(context.Context, *committer) error,
) ([]status.FlushedTable, error) {
	if err := s.refresh(ctx); err != nil {
		return nil, err
	}
	committers := slices.DeleteFunc(s.committersOf(topic), func(c *committer) bool {
		return c.task().mode == config.TableDisabled
	})
	return async.Map(committers, func(c *committer) status.FlushedTable {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(c.ctx, cancel)()
		return c.flushed(ctx, command(ctx, c))
	}), nil
}

func (c *committer) flushed(ctx context.Context, err error) status.FlushedTable {
	now := c.describe(false)
	result := status.FlushedTable{Topic: c.topic, Rows: now.Rows, Rejected: now.Rejected}
	if v := c.loaded.Load(); v != nil {
		result.Version = v.Version
	}
	switch {
	case err == nil && now.Catalog.Error != "":
		result.Error = "the records are committed, but the external catalog lacks them: " + now.Catalog.Error
	case err == nil:
	case c.ctx.Err() != nil:
		result.Error, result.Retry = "another broker has taken the table over", true
	case ctx.Err() != nil:
		result.Error, result.Retry = "the table has not caught up yet", true
	default:
		result.Error = err.Error()
	}
	return result
}

// catchUp runs rounds until each partition has reached the first end that its leader has named. held says
// that an open transaction has kept later records from the table.
func (c *committer) catchUp(ctx context.Context) (held bool, _ error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(c.ctx, cancel)()
	defer c.wake() // it may have to retry
	goals := map[int32]protocol.Offset{}
	for progressed := time.Now(); ; {
		result := c.attempt(ctx)
		done := result.err == nil && len(result.partitions) > 0
		for _, p := range result.partitions {
			if goal, known := goals[p.Partition]; p.Error == "" && (!known || p.End < goal && p.Lost > 0) {
				goals[p.Partition] = p.End
			}
			done = done && p.Next.Offset >= goals[p.Partition]
		}
		if done {
			result.err = c.probe(ctx, c.loaded.Load())
		}
		switch {
		case done && result.err == nil:
			return slices.ContainsFunc(result.partitions, func(p export.Progress) bool { return p.Held }), nil
		case c.task().mode == config.TableDisabled:
			return false, errSwitchedOff
		case result.again:
			progressed = time.Now()
		case result.err != nil && time.Since(progressed) > flushPatience:
			return false, result.err
		case !retry.Sleep(ctx, shortestBackoff):
			return false, cmp.Or(result.err, ctx.Err())
		}
	}
}
