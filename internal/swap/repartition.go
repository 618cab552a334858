package swap

// This file drives a repartition through the phases of a swap. See "Repartition" in DESIGN.md.

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"ottla/group"
	"ottla/internal/base/retry"
	"ottla/internal/meta/topicrestore"
	"ottla/protocol"
)

const (
	pollTime   = 100 * time.Millisecond
	reportTime = time.Second // between two reports of the percentage
	// quietTime is how long the source must have had no write before the names are swapped.
	quietTime = time.Second
	// commitTime is how long running groups get to commit their last offsets. Clients do that every five seconds.
	commitTime = 8 * time.Second
	// swapTime bounds the phase in which the name serves no client. Then it goes back to the source.
	swapTime = 45 * time.Second
	// waitTime is how long a copy that is ready waits for the operator. It takes disk space, and pauses compaction.
	waitTime = 24 * time.Hour
)

// cancellation is a failure that ends a repartition, as sentences for the operator.
type cancellation string

func (c cancellation) Error() string { return string(c) }

func cancellationf(format string, args ...any) error {
	return cancellation(fmt.Sprintf(format, args...))
}

// repartition has the progress of a copy. If it is lost, the repartition is cancelled.
type repartition struct {
	*driver
	state     topicrestore.CopyState
	cancelled cancellation

	feeds  []*feed
	dealer *dealer
	unsent atomic.Pointer[round] // also read by opPull

	writtenAt  time.Time // when a survey last found new offsets in the source
	drainedAt  time.Time
	readyAt    time.Time // the first time
	reportedAt time.Time
	askedAt    time.Time // when a survey first followed the present Finish
	swappedAt  time.Time
	members    map[string]int // of the consumer groups, before they were removed
}

func newRepartition(d *driver) *repartition {
	return &repartition{driver: d, state: topicrestore.CopyState{Driver: d.s.ID, Run: rand.Text()}}
}

func (r *repartition) advance(ctx context.Context) (err error) {
	switch stored := r.swap.Repartition; {
	case r.cancelled != "":
		return r.tell(ctx, r.swap.Phase, topicrestore.RepartitionStep{Cancel: string(r.cancelled)})
	case r.swap.Phase == topicrestore.Preparing:
		return r.tell(ctx, topicrestore.Copying, topicrestore.RepartitionStep{})
	case stored.Run != r.state.Run:
		err = cancellationf("Broker %d, which was making the copy, has stopped.", stored.Driver)
	case r.swap.Phase == topicrestore.Copying:
		err = r.follow(ctx)
	default:
		err = r.finishInTime(ctx)
	}
	if reason, ok := errors.AsType[cancellation](err); ok {
		r.s.Logger.Warn("cancelling the repartition of a topic", slog.String("topic", r.swap.Name),
			slog.Any("error", err))
		r.cancelled = reason
		return nil
	}
	return err
}

func (r *repartition) tell(ctx context.Context, to topicrestore.Phase, report topicrestore.RepartitionStep) error {
	report.CopyState, r.reportedAt = r.state, time.Now()
	return r.step(ctx, topicrestore.Step{To: to, Repartition: &report})
}

// surveySource brings the feeds up to date, and reports whether the source has got new offsets.
func (r *repartition) surveySource(ctx context.Context) (written bool, _ error) {
	source := r.img.TopicByID(r.swap.Sources[0].ID)
	resp, err := r.s.callLeaders(ctx, source, request{Op: opSurvey, Swap: r.id, Phase: r.swap.Phase})
	if err != nil {
		return false, err
	}
	if r.dealer == nil {
		r.dealer = newDealer(r.swap.Repartition.Partitioner, len(source.Partitions), r.swap.Partitions)
		for range source.Partitions {
			r.feeds = append(r.feeds, new(feed))
		}
	}
	for n, p := range resp.Partitions {
		written = written || p.End != r.feeds[n].End
		r.feeds[n].partitionState = p
	}
	if written {
		r.writtenAt = time.Now()
	}
	return written, nil
}

// follow copies one round, and swaps the names if the operator has asked for that and the copy is whole.
func (r *repartition) follow(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	finish := r.swap.Repartition.Finish
	written, err := r.surveySource(ctx)
	switch {
	case err != nil:
		return err
	case finish == nil:
		r.askedAt = time.Time{}
	case r.askedAt.IsZero():
		r.askedAt = time.Now()
	case written:
		return r.refuse(ctx, topicrestore.Refusal{Reason: "A producer is still writing to the topic."})
	}
	drained, err := r.copyRound(ctx)
	if err != nil {
		return err
	}
	if err := r.reportProgress(ctx, drained); err != nil || !drained {
		return err
	}
	if finish != nil && r.unsent.Load() == nil && time.Since(r.writtenAt) >= quietTime {
		return r.swapNames(ctx, finish)
	}
	if finish == nil && time.Since(r.readyAt) > waitTime {
		return cancellation("The copy has waited a day for --finish.")
	}
	retry.Sleep(ctx, pollTime)
	return nil
}

func (r *repartition) reportProgress(ctx context.Context, drained bool) error {
	var copied, all protocol.Offset
	for n, f := range r.feeds {
		copied, all = copied+max(r.dealer.now.sources[n]-f.Start, 0), all+f.End-f.Start
	}
	r.state.Percent = int(min(100*float64(copied)/float64(max(all, 1)), 99))
	if drained {
		r.drainedAt = time.Now()
		if r.readyAt.IsZero() {
			r.readyAt = r.drainedAt
		}
	}
	r.state.Ready = time.Since(r.drainedAt) < patience
	if r.state.Ready {
		r.state.Percent = 100
	}
	stored := r.swap.Repartition.CopyState
	isDue := stored.Percent != r.state.Percent && time.Since(r.reportedAt) >= reportTime
	if isDue || stored.Ready != r.state.Ready || r.swap.Problem != "" {
		return r.tell(ctx, topicrestore.Copying, topicrestore.RepartitionStep{})
	}
	return nil
}

func (r *repartition) refuse(ctx context.Context, refusal topicrestore.Refusal) error {
	err := r.tell(ctx, topicrestore.Copying, topicrestore.RepartitionStep{Refusal: &refusal})
	r.askedAt = time.Time{}
	return err
}

// swapNames gives the copy the name, unless something speaks against it. It returns nil without a step while it waits.
func (r *repartition) swapNames(ctx context.Context, finish *topicrestore.Finish) error {
	for _, f := range r.feeds {
		if f.Open {
			reason := fmt.Sprintf("Partition %d has an open transaction; see `ottla txn list`.", f.Index)
			return r.refuse(ctx, topicrestore.Refusal{Reason: reason})
		}
		if f.next < f.End {
			return fmt.Errorf("the last records of partition %d are not committed yet", f.Index)
		}
	}
	places, err := r.placeGroups(ctx)
	if err != nil {
		return err
	}
	behind := slices.DeleteFunc(places, func(p place) bool { return p.caughtUp })
	mayCatchUp := !slices.ContainsFunc(behind, func(p place) bool { return p.Members == 0 })
	switch {
	case len(behind) == 0 || finish.AllowRepeats:
	case mayCatchUp && time.Since(r.askedAt) < commitTime:
		retry.Sleep(ctx, pollTime)
		return nil
	default:
		return r.refuse(ctx, refusalOfBehind(behind))
	}
	if _, err := r.callTargets(ctx, request{Op: opCheck}); err != nil {
		return err
	}
	for _, f := range r.feeds {
		f.swappedAt = f.End
	}
	r.askedAt = time.Time{} // the controller may refuse
	return r.tell(ctx, topicrestore.Swapped, topicrestore.RepartitionStep{})
}

// finishInTime is finish, but gives up after swapTime.
func (r *repartition) finishInTime(ctx context.Context) error {
	if r.swappedAt.IsZero() {
		r.swappedAt = time.Now()
	}
	limited, cancel := context.WithDeadline(ctx, r.swappedAt.Add(swapTime))
	defer cancel()
	err := r.finish(limited)
	if err != nil && limited.Err() != nil && ctx.Err() == nil {
		return cancellationf("The swap did not finish in %v: %s.", swapTime, r.swap.Problem)
	}
	return err
}

// finish runs while the name serves no client. Each of its steps can be repeated.
func (r *repartition) finish(ctx context.Context) error {
	if _, err := r.surveySource(ctx); err != nil {
		return err
	}
	for _, f := range r.feeds {
		if f.End != f.swappedAt {
			return cancellation("A producer wrote to the topic during the swap.")
		}
		if err := r.refill(ctx, f); err != nil { // finds a loss
			return err
		}
	}
	if err := r.carryGroups(ctx); err != nil {
		return err
	}
	if err := r.rewindGroups(ctx, &group.Rewind{
		Name: r.swap.Name, ID: r.id.Topic, Sources: []protocol.TopicID{r.swap.Sources[0].ID},
	}); err != nil {
		return err
	}
	if err := r.awaitMembers(ctx); err != nil {
		return err
	}
	retry.Sleep(ctx, time.Until(r.swappedAt.Add(refreshTime)))
	targets, err := r.callCopy(ctx, opSurvey, r.dealer.now.targets)
	if err != nil {
		return err
	}
	step := topicrestore.Step{
		To: topicrestore.Finished, Records: r.dealer.now.records,
		Repartition: &topicrestore.RepartitionStep{CopyState: r.state},
	}
	for _, p := range targets {
		step.Epochs = append(step.Epochs, p.Epoch)
	}
	return r.step(ctx, step)
}
