package journal

// This file hands the journal over to a restore that has claimed the store while the cluster was running.

import (
	"context"
	"time"

	"ottla/internal/base/retry"
	"ottla/internal/storage/bucket"
	"ottla/internal/storage/prefix"
	"ottla/protocol"
)

const (
	// handoverPause separates the rounds of a handover.
	handoverPause = time.Second
	// handoverSettle lets the writes that were admitted last be committed and journaled.
	handoverSettle = 3 * handoverPause
	// handoverTime is the longest time from a claim until the old brokers have journaled all that they acknowledge. A
	// broker learns of the claim from its first heartbeat after prefix.DefaultMaxAge.
	handoverTime = max(prefix.FenceTime, prefix.DefaultMaxAge+maxHeartbeat+handoverPause) + handoverSettle
	// maxHandoverDelay is how long after its last heartbeat a broker may begin a handover. By then no restore waits.
	maxHandoverDelay = time.Minute
)

// handOver goes on with the session's rounds, although another cluster has claimed the store. It ends one round
// after all brokers have stopped, and so before the restore reads the journal, or else after handoverTime. It
// deletes nothing, and whatever the new generation journals takes precedence. The heartbeat after each round says
// that the broker has stopped: it admits no more writes, but still journals those that other brokers admit.
func (j *Journal) handOver(ctx context.Context) {
	deadline, last := time.Now().Add(handoverTime), false
	for time.Now().Before(deadline) {
		allStopped, err := j.handoverRound(ctx)
		if err != nil && ctx.Err() == nil {
			j.o.Logger.Warn("cannot journal the last records for the cluster that has taken the store over", "error", err)
		}
		if last && err == nil || !retry.Sleep(ctx, handoverPause) {
			return
		}
		last = allStopped
	}
}

func (j *Journal) handoverRound(ctx context.Context) (allStopped bool, _ error) {
	if err := j.acquire(ctx); err != nil {
		return false, err
	}
	defer j.release()
	w, began := &j.writer, time.Now()
	if w.session.generation == 0 {
		return true, nil
	}
	w.handingOver = true
	defer func() { w.handingOver = false }()
	if err := w.round(ctx, false); err != nil {
		return false, err
	}
	j.mu.Lock()
	j.beat.CheckedMs = began.UnixMilli()
	j.mu.Unlock()
	if err := j.putHeartbeat(ctx, w.session.generation, 0); err != nil {
		return false, err
	}
	_, period, err := pulses(ctx, j.o.Bucket, w.session.generation)
	return err == nil && period == 0, err
}

// generation returns the generation in which the writer may upload.
func (w *writer) generation(ctx context.Context) (prefix.Generation, error) {
	if w.handingOver {
		return w.session.generation, nil
	}
	return w.j.o.Owner.Generation(ctx)
}

// AwaitHandover follows a claim of the store. It returns once the brokers of generation g can acknowledge nothing
// more, and have had the time to journal all that they have acknowledged. It returns the incarnations that have not
// confirmed that. It calls waiting with its time limit before it waits, which it does not if all have stopped.
func AwaitHandover(ctx context.Context, b bucket.Bucket, g prefix.Generation, waiting func(time.Duration)) (
	unconfirmed []protocol.ID, err error,
) {
	deadline := time.Now().Add(handoverTime - handoverSettle)
	for first := true; ; first = false {
		sessions, err := heartbeats(ctx, b, g)
		if err != nil {
			return nil, err
		}
		unconfirmed = nil
		for _, s := range sessions {
			if s.beat.PeriodMs != 0 {
				unconfirmed = append(unconfirmed, s.id.incarnation)
			}
		}
		stopped := len(sessions) > 0 && len(unconfirmed) == 0
		if first && stopped {
			return nil, nil
		}
		if first {
			waiting(handoverTime)
		}
		if stopped || !time.Now().Before(deadline) {
			retry.Sleep(ctx, handoverSettle)
			return unconfirmed, ctx.Err()
		}
		if !retry.Sleep(ctx, handoverPause) {
			return nil, ctx.Err()
		}
	}
}
