package restorer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"ottla/controller/decide"
	"ottla/controller/image"
	"ottla/internal/base/async"
	"ottla/internal/base/mem"
	"ottla/internal/base/retry"
	"ottla/internal/meta/topicrestore"
	"ottla/internal/storage/backup/archive"
	"ottla/log"
	"ottla/protocol"
)

const (
	// maxPendingBytes is how much a job gathers before it appends. A diskless topic waits for one upload each time.
	maxPendingBytes = 8 << 20
	// patience is how long attempts may fail before that is reported. A new leadership takes a moment to begin.
	patience = 3 * time.Second
)

// job copies the partitions of one topic that this broker leads.
type job struct {
	s       *service
	id      protocol.TopicID
	cancel  context.CancelFunc
	image   atomic.Pointer[image.Image] // the newest in which the topic is being restored
	changed chan struct{}
	failure atomic.Pointer[failure] // nil while the copy advances
}

type failure struct {
	err   error
	since time.Time
}

func (j *job) problem() string {
	f := j.failure.Load()
	switch {
	case f == nil || time.Since(f.since) < patience:
		return ""
	case errors.Is(f.err, log.ErrCopyPaused):
		return fmt.Sprintf("node %d needs more disk space, and keeps the rest for its other topics", j.s.ID)
	case errors.Is(f.err, archive.ErrNoMoment): // it can expire before the coordinator has learned of the restore
		return fmt.Sprintf("node %d: %v; run `%s`, and restore the topic from another moment", j.s.ID, f.err,
			cancelCommand(j.image.Load(), j.id))
	}
	return fmt.Sprintf("node %d: %v", j.s.ID, f.err)
}

func (j *job) run(ctx context.Context) {
	backoff := retry.Backoff{First: 100 * time.Millisecond, Max: 30 * time.Second}
	for ctx.Err() == nil {
		img := j.image.Load()
		if err := j.attempt(ctx, img); err != nil && ctx.Err() == nil {
			f := &failure{err, time.Now()}
			if earlier := j.failure.Load(); earlier != nil {
				f.since = earlier.since
			} else {
				backoff.Reset()
			}
			j.failure.Store(f)
			if problem := j.problem(); problem != "" {
				j.s.Logger.Warn("cannot go on restoring a topic from the backup; retrying",
					slog.String("topic", img.TopicByID(j.id).Name), slog.String("error", problem))
			}
			backoff.Wait(ctx)
			continue
		}
		j.failure.Store(nil)
		select {
		case <-j.changed:
		case <-ctx.Done():
		}
	}
}

// attempt completes the partitions that this broker leads in img, and reports them to the controller.
func (j *job) attempt(ctx context.Context, img *image.Image) error {
	if err := j.restorePositions(ctx, img); err != nil {
		return err
	}
	var led []*partition
	complete := topicrestore.Complete{ID: j.id, Epochs: map[int32]protocol.LeaderEpoch{}}
	for n, state := range img.RestorePartitions(j.id) {
		id := protocol.TopicIDPartition{ID: j.id, Partition: int32(n)}
		current := img.Partition(id.ID, id.Partition)
		if current.Leader != j.s.ID || current.LeaderEpoch == state.CompleteIn {
			continue
		}
		leader, err := j.s.Replicas.Restoring(id.ID, id.Partition)
		if err != nil {
			return fmt.Errorf("partition %d is not ready: %w", n, err)
		}
		if start := leader.Offsets().LogStart; start > state.Start {
			return fmt.Errorf("partition %d has lost its records below offset %d; run `%s`, and restore the topic again",
				n, start, cancelCommand(img, j.id))
		}
		led = append(led, &partition{Partition: state, id: id, leader: leader})
		complete.Epochs[id.Partition] = current.LeaderEpoch
	}
	if len(led) == 0 {
		return nil
	}
	if err := j.copy(ctx, img.RestoreOrigin(j.id), led); err != nil {
		return err
	}
	if err := cmp.Or(async.Map(led, func(p *partition) error { return p.finish(ctx) })...); err != nil {
		return err
	}
	return j.report(ctx, complete)
}

func (j *job) report(ctx context.Context, complete topicrestore.Complete) error {
	ctx, cancel := context.WithTimeout(ctx, quorumTimeout)
	defer cancel()
	if err := j.s.Decide(ctx, decide.TopicRestoreRequest(topicrestore.Change{Complete: &complete})); err != nil {
		return fmt.Errorf("cannot tell the active controller about the progress: %w", err)
	}
	return nil
}

// copy appends the batches that the logs lack. It reads all partitions in one pass, because they share packs.
func (j *job) copy(ctx context.Context, origin *topicrestore.Origin, led []*partition) error {
	from := map[protocol.TopicIDPartition]protocol.Offset{}
	byIndex := map[int32]*partition{}
	for _, p := range led {
		if next := max(p.leader.Offsets().LogEnd, p.Start); next < p.End {
			from[protocol.TopicIDPartition{ID: origin.ID, Partition: p.id.Partition}] = next
			byIndex[p.id.Partition] = p
		}
	}
	if len(from) == 0 {
		return nil
	}
	moment, err := j.s.openOrigin(ctx, origin)
	if err != nil {
		return err
	}
	var pendingBytes int64
	err = moment.Replay(ctx, from, func(id protocol.TopicIDPartition, batches []byte) error {
		if err := byIndex[id.Partition].add(batches); err != nil {
			return err
		}
		pendingBytes += int64(len(batches))
		if pendingBytes < mem.Share(128, maxPendingBytes) {
			return nil
		}
		pendingBytes = 0
		return j.flush(ctx, led)
	})
	if err != nil {
		return err
	}
	return j.flush(ctx, led)
}

func (j *job) flush(ctx context.Context, led []*partition) error {
	due := slices.DeleteFunc(slices.Clone(led), func(p *partition) bool { return len(p.pending) == 0 })
	if err := cmp.Or(async.Map(due, func(p *partition) error { return p.flush(ctx, j.s.upload) })...); err != nil {
		return fmt.Errorf("cannot write the copy: %w", err)
	}
	if len(due) > 0 {
		j.failure.Store(nil)
	}
	return nil
}

// openOrigin returns the moment that a topic comes from.
func (s *service) openOrigin(ctx context.Context, origin *topicrestore.Origin) (*archive.Moment, error) {
	backup, err := archive.Open(ctx, s.store)
	if err != nil {
		return nil, fmt.Errorf("cannot open the backup: %w", err)
	}
	m, err := backup.ByID(ctx, archive.StepID(origin.Moment))
	if err != nil {
		return nil, fmt.Errorf("cannot read the backup: %w", err)
	}
	if !m.Time.Equal(origin.Time) {
		return nil, fmt.Errorf("%w: the store holds another backup now", archive.ErrNoMoment)
	}
	return m, nil
}
