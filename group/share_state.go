package group

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/group/runtime"
	"ottla/group/share"
	"ottla/group/share/state"
	"ottla/protocol"
)

// ShareState is the share coordinator, as state.Client reaches it. Each method returns one result for
// each partition.
type ShareState interface {
	Initialize(ctx context.Context, partitions []state.Initial) []error
	Summarize(ctx context.Context, keys []state.Key) []state.Summary
	Delete(ctx context.Context, keys []state.Key) []error
}

// shareStateTimeout bounds one operation on a share group's state. It is shorter than the time after
// which the handlers give up on a request.
const shareStateTimeout = 20 * time.Second

// shareOperation is a sequence of decisions on a group's shard and calls to the share coordinator. It
// ends with the leadership in which it made its first decision, so that it cannot disturb the next
// coordinator's work.
type shareOperation struct {
	c       *Coordinator
	ctx     context.Context
	cancel  context.CancelFunc
	group   string
	shard   *Shard      // of the first decision; only compared outside the shard's turn
	unwatch func() bool // stops watching the leadership
}

// operate runs an operation while no other one runs for the group.
func (c *Coordinator) operate(ctx context.Context, group string, run func(*shareOperation) error) error {
	if c.ShareState == nil {
		return kerr.UnsupportedVersion
	}
	o := &shareOperation{c: c, group: group, unwatch: func() bool { return false }}
	o.ctx, o.cancel = context.WithTimeout(ctx, shareStateTimeout)
	defer o.cancel()
	defer func() { o.unwatch() }()
	return c.shareTasks.exclusively(o.ctx, group, func() error { return run(o) })
}

// decide makes a decision, and waits until it and all earlier ones are committed. After an error the
// caller must not read what the decision sets, because it may still be running.
func (o *shareOperation) decide(decide func(*share.Groups, time.Time) (runtime.Effects, error)) error {
	type result struct {
		shard *Shard
		err   error
	}
	results, first := make(chan result, 1), o.shard
	fail := func(err error) { results <- result{err: err} }
	o.c.write(o.group, func(s *Shard, now time.Time) runtime.Effects {
		if first != nil && s != first || len(s.shadowed) > 0 {
			fail(kerr.CoordinatorLoadInProgress)
			return runtime.Effects{}
		}
		e, err := decide(s.shares, now)
		if err == nil {
			err = s.admitEffects(now, o.group, e)
		}
		if err != nil {
			fail(err)
			return runtime.Effects{}
		}
		e.Ordered = true
		return respond(e, result{shard: s}, func(r result) { results <- r }, fail)
	}, fail)
	select {
	case <-o.c.shareTasks.ctx.Done():
		return kerr.NotCoordinator
	case r := <-results:
		if r.err == nil && first == nil {
			o.shard, o.unwatch = r.shard, context.AfterFunc(r.shard.leadership, o.cancel)
		}
		return r.err
	}
}

// syncShareState does a group's share.Work in the background, and retries until it has succeeded or
// another broker coordinates the group. The channel is closed when the next attempt has ended.
func (c *Coordinator) syncShareState(group string) <-chan struct{} {
	warned := false
	return c.shareTasks.repeat(group, func(ctx context.Context) bool {
		if c.ShareState == nil || c.Cluster().Feature(protocol.ShareFeature) < protocol.ShareGroupsLevel {
			return true // the first heartbeat asks again
		}
		err := c.operate(ctx, group, (*shareOperation).sync)
		if err == nil || protocol.ErrorCode(err) == kerr.NotCoordinator.Code {
			return true
		}
		if !warned {
			warned = true
			c.Logger.Warn("cannot update a share group's state: its new partitions are not assigned until a retry "+
				"succeeds", slog.String("group", protocol.Printable(group)), slog.Any("error", err))
		}
		return false
	})
}

// sync does the group's share.Work.
func (o *shareOperation) sync() error {
	var w share.Work
	err := o.decide(func(gs *share.Groups, _ time.Time) (runtime.Effects, error) {
		w = gs.Work(o.group)
		return runtime.Effects{}, nil
	})
	if err != nil {
		return err
	}
	var d share.Done
	if err := o.delete(w.Delete, &d); err != nil {
		return o.finish(d, err) // an initialization must not overtake the deletion
	}
	failure := errors.Join(firstError(o.initialize(w.Initialize, &d)), o.verify(w.Verify, &d))
	if err := o.finish(d, failure); err != nil || len(d.Missing) == 0 {
		return err
	}
	o.c.Logger.Warn("a share group's state is missing: its partitions start again at share.auto.offset.reset",
		slog.String("group", protocol.Printable(o.group)), slog.Int("partitions", len(d.Missing)))
	o.c.syncShareState(o.group)
	return nil
}

// finish records what was done. It returns the error of that or else the share coordinator's.
func (o *shareOperation) finish(d share.Done, failure error) error {
	err := o.decide(func(gs *share.Groups, now time.Time) (runtime.Effects, error) {
		return gs.Finish(now, o.group, d), nil
	})
	if err != nil {
		return err
	}
	return shareStateError(failure)
}

// shareStateError words a failure of the share coordinator as one that makes a client try again. Its
// own code, such as NOT_COORDINATOR, would seem to be about the group coordinator.
func shareStateError(err error) error {
	if err == nil {
		return nil
	}
	return protocol.Errorf(kerr.CoordinatorNotAvailable, "The share coordinator failed: %s", *protocol.ErrorMessage(err))
}

func firstError(errs []error) error {
	if n := slices.IndexFunc(errs, func(err error) bool { return err != nil }); n >= 0 {
		return errs[n]
	}
	return nil
}

// delete removes the state of keys, which are sorted by topic.
func (o *shareOperation) delete(keys []state.Key, d *share.Done) error {
	if len(keys) == 0 {
		return nil
	}
	errs := o.c.ShareState.Delete(o.ctx, keys)
	for start, n := 0, 1; n <= len(keys); n++ {
		if n == len(keys) || keys[n].TopicID != keys[start].TopicID {
			if firstError(errs[start:n]) == nil {
				d.Deleted = append(d.Deleted, keys[start].TopicID)
			}
			start = n
		}
	}
	return firstError(errs)
}

func (o *shareOperation) initialize(starts []state.Initial, d *share.Done) []error {
	if len(starts) == 0 {
		return nil
	}
	errs := o.c.ShareState.Initialize(o.ctx, starts)
	var fenced []state.Key
	for n, err := range errs {
		if err == nil {
			d.Initialized = append(d.Initialized, starts[n].Key)
		} else if protocol.ErrorCode(err) == kerr.FencedStateEpoch.Code {
			fenced = append(fenced, starts[n].Key)
		}
	}
	if len(fenced) > 0 {
		for _, s := range o.c.ShareState.Summarize(o.ctx, fenced) {
			d.StoredEpoch = max(d.StoredEpoch, s.StateEpoch) // the retry asks again about one that failed
		}
	}
	return errs
}

func (o *shareOperation) verify(keys []state.Key, d *share.Done) (failure error) {
	if len(keys) == 0 {
		return nil
	}
	for n, s := range o.c.ShareState.Summarize(o.ctx, keys) {
		if s.Err != nil {
			failure = s.Err
		} else if s.StateEpoch == 0 && s.StartOffset == protocol.NoOffset {
			d.Missing = append(d.Missing, keys[n])
		}
	}
	d.Verified = failure == nil
	return failure
}

// administer runs an operation for a request. What it leaves unfinished is done in the background.
func (c *Coordinator) administer(group string, run func(*shareOperation) error, done func(error)) {
	if group == "" {
		done(protocol.Errorf(kerr.InvalidGroupID, "The group id is invalid."))
		return
	}
	c.shareTasks.start(shareStateTimeout, func(ctx context.Context) {
		began := false
		err := c.operate(ctx, group, func(o *shareOperation) error {
			defer func() { began = o.shard != nil }()
			return run(o)
		})
		if began {
			c.syncShareState(group)
		}
		done(err)
	}, done)
}

// deleteShareGroup deletes a group's state, and then the group.
func (c *Coordinator) deleteShareGroup(group string, done func(error)) {
	c.administer(group, func(o *shareOperation) error {
		err := o.decide(func(gs *share.Groups, _ time.Time) (runtime.Effects, error) { return gs.BeginDeletion(group) })
		if err != nil {
			return err
		}
		return o.finishDeletion()
	}, done)
}

// finishDeletion follows share.Groups.BeginDeletion.
func (o *shareOperation) finishDeletion() error {
	if err := o.sync(); err != nil {
		return err
	}
	return o.decide(func(gs *share.Groups, _ time.Time) (runtime.Effects, error) {
		return gs.FinishDeletion(o.group), nil
	})
}
