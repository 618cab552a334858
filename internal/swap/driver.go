package swap

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"ottla/controller/decide"
	"ottla/controller/image"
	"ottla/group"
	"ottla/internal/base/async"
	"ottla/internal/base/retry"
	"ottla/internal/meta/topicrestore"
	"ottla/protocol"
)

const (
	// patience is how long attempts may fail before that is reported. A new leadership takes a moment to begin.
	patience      = 3 * time.Second
	quorumTimeout = 15 * time.Second
	// shortRound is a round of copying after which the rest is little enough to have clients wait for it.
	shortRound = 500 * time.Millisecond
	// drainLease is how long transactions are held back unless the driver renews it.
	drainLease = 20 * time.Second
	// drainGrace lets the coordinators learn of a drain, and the transactions that they have admitted reach the log.
	drainGrace = 250 * time.Millisecond
	// holdLease is how long the live topic refuses records unless the names are swapped.
	holdLease = 4 * time.Second
	// refreshTime is how long a replaced name serves no client. Busy producers are refused meanwhile, and so learn of
	// its partitions at once. And no batch overtakes an unanswered one that has gone to the replaced topic.
	refreshTime = 500 * time.Millisecond
)

var errOpenTransaction = errors.New("it waits for an open transaction to end; see `ottla txn list`")

// driver advances one swap. All that a restore must not forget is in the metadata or in the restored topic's log.
type driver struct {
	s           *service
	id          swapID
	stop        context.CancelFunc
	repartition *repartition // nil for a restore

	img  *image.Image
	swap *topicrestore.Swap // in img

	failingSince time.Time
	lastRound    time.Duration
	drainedSince time.Time // zero while no transaction is held back
}

// run ends with ctx, which the end of the swap cancels.
func (d *driver) run(ctx context.Context) {
	backoff := retry.Backoff{First: 10 * time.Millisecond, Max: time.Second}
	for ctx.Err() == nil {
		d.img = d.s.Image()
		d.swap = d.id.state(d.img)
		if d.swap == nil || d.img.Restoring(d.id.Topic) { // the image is published after its subscribers have seen it
			retry.Sleep(ctx, 50*time.Millisecond)
			continue
		}
		err := d.advance(ctx)
		if err == nil {
			d.failingSince = time.Time{}
			backoff.Reset()
		} else if ctx.Err() == nil {
			d.report(ctx, err)
			backoff.Wait(ctx)
		}
	}
}

func (d *driver) advance(ctx context.Context) error {
	if d.repartition != nil {
		return d.repartition.advance(ctx)
	}
	switch d.swap.Phase {
	case topicrestore.Preparing:
		return d.prepare(ctx)
	case topicrestore.Copying:
		return d.copyAhead(ctx)
	}
	return d.finish(ctx)
}

// report puts a lasting failure into the metadata, where every broker finds it.
func (d *driver) report(ctx context.Context, failure error) {
	if d.failingSince.IsZero() {
		d.failingSince = time.Now()
	}
	swap := d.id.state(d.s.Image())
	if swap == nil || swap.Problem == failure.Error() || time.Since(d.failingSince) < patience {
		return
	}
	d.failingSince = time.Now() // the text may differ each time
	step := topicrestore.Step{To: swap.Phase, Problem: failure.Error(), DrainUntilMs: swap.DrainUntilMs}
	d.s.Logger.Warn("the restore or repartition of a topic does not advance; retrying", slog.String("topic", swap.Name),
		slog.Any("error", errors.Join(failure, d.step(ctx, step))))
}

func (d *driver) step(ctx context.Context, step topicrestore.Step) error {
	step.ID, step.Since = d.id.Topic, d.id.Since
	ctx, cancel := context.WithTimeout(ctx, quorumTimeout)
	defer cancel()
	return d.s.Decide(ctx, decide.TopicRestoreRequest(topicrestore.Change{Step: &step}))
}

// callTargets sends a request to the leaders of the restored topic.
func (d *driver) callTargets(ctx context.Context, req request) (response, error) {
	req.Swap, req.Phase = d.id, d.swap.Phase
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	return d.s.callLeaders(ctx, d.img.TopicByID(d.id.Topic), req)
}

// settled returns nil if nothing more can become visible in some partitions, unless it is appended.
func settled(partitions []partitionState) error {
	for _, p := range partitions {
		if p.Open {
			return errOpenTransaction
		}
		if p.Stable < p.End {
			return fmt.Errorf("the last records of partition %d are not committed yet", p.Index)
		}
	}
	return nil
}

// prepare notes where the copies will begin. The restored topic takes no markers from then on.
func (d *driver) prepare(ctx context.Context) error {
	resp, err := d.callTargets(ctx, request{Op: opSurvey})
	if err != nil {
		return err
	}
	if err := settled(resp.Partitions); err != nil {
		return err
	}
	step := topicrestore.Step{To: topicrestore.Copying}
	for _, p := range resp.Partitions {
		step.Starts = append(step.Starts, p.End)
	}
	return d.step(ctx, step)
}

// surveySources returns the partitions that are to be merged, and their last stable offsets. A source that the
// operator has purged is given up.
func (d *driver) surveySources(ctx context.Context) (all []partitionState, ends []sourceEnds, _ error) {
	for _, source := range d.swap.Sources {
		t := d.img.TopicByID(source.ID)
		if t == nil || !d.swap.Merge {
			continue
		}
		// The records behind an open transaction must precede those of the next source.
		if err := settled(all); err != nil {
			return nil, nil, err
		}
		if len(t.Partitions) != d.swap.Partitions {
			return nil, nil, fmt.Errorf("an earlier release has begun to merge topics with different numbers of "+
				"partitions. `ottla topic delete %s` cancels that, and keeps both in the trash", d.swap.Name)
		}
		if t.Trashed != nil && t.HasOfflinePartition() {
			return nil, nil, fmt.Errorf("a topic to merge has offline partitions. If they do not come back, "+
				"`ottla trash purge %s --id=%s` gives up its remaining records", d.swap.Name, t.ID)
		}
		resp, err := d.s.callLeaders(ctx, t, request{Op: opSurvey, Swap: d.id, Phase: d.swap.Phase})
		if err != nil {
			return nil, nil, err
		}
		stable := sourceEnds{Topic: t.ID}
		for _, p := range resp.Partitions {
			stable.Ends = append(stable.Ends, p.Stable)
		}
		all, ends = append(all, resp.Partitions...), append(ends, stable)
	}
	return all, ends, nil
}

// copyAhead copies one round while the live topic serves its clients. Once rounds are short, or get no shorter, it
// lets the open transactions end and swaps the names.
func (d *driver) copyAhead(ctx context.Context) error {
	began := time.Now()
	if _, err := d.copyRound(ctx); err != nil {
		return err
	}
	if err := d.checkLeaders(ctx); err != nil {
		return err
	}
	if !d.swap.Merge {
		return d.step(ctx, topicrestore.Step{To: topicrestore.Swapped})
	}
	if d.swap.Problem != "" && d.swap.Problem != errOpenTransaction.Error() {
		return d.step(ctx, topicrestore.Step{To: topicrestore.Copying, DrainUntilMs: d.swap.DrainUntilMs})
	}
	took, before := time.Since(began), d.lastRound
	d.lastRound = took
	if took > shortRound && (before == 0 || took < before) {
		return nil
	}
	if err := d.drain(ctx); err != nil {
		return err
	}
	sources, _, err := d.surveySources(ctx)
	if err != nil {
		return err
	}
	if slices.ContainsFunc(sources, func(p partitionState) bool { return p.Open }) {
		return errOpenTransaction
	}
	if err := d.hold(ctx); err != nil {
		return err
	}
	return d.step(ctx, topicrestore.Step{To: topicrestore.Swapped})
}

// checkLeaders keeps the name with the live topic while the last phase, in which it serves no client, could not end.
func (d *driver) checkLeaders(ctx context.Context) error {
	req := request{Op: opCheck, Swap: d.id, Phase: d.swap.Phase}
	_, err := d.callTargets(ctx, req)
	if live := d.img.Topic(d.swap.Name); err == nil && live != nil && d.swap.Merge {
		_, err = d.s.callLeaders(ctx, live, req)
	}
	return err
}

// hold has the live topic refuse records, and waits briefly until it has acknowledged those that it has. A producer
// that gets no answer sends its batch again, and librdkafka may then have raised its epoch, which doubles the batch.
func (d *driver) hold(ctx context.Context) error {
	now := time.Now()
	step := topicrestore.Step{
		To: topicrestore.Copying, DrainUntilMs: now.Add(drainLease).UnixMilli(), HoldUntilMs: now.Add(holdLease).UnixMilli(),
	}
	if err := d.step(ctx, step); err != nil {
		return err
	}
	for retry.Sleep(ctx, 20*time.Millisecond) { // the leaders learn of the hold meanwhile
		sources, _, err := d.surveySources(ctx)
		if err != nil {
			return err
		}
		switch err := settled(sources); {
		case errors.Is(err, errOpenTransaction):
			return err
		case err == nil || time.Since(now) > holdLease/2:
			return nil
		}
	}
	return ctx.Err()
}

// copyRound returns the restored partitions, once they have all that is stable in the sources now.
func (d *driver) copyRound(ctx context.Context) ([]partitionState, error) {
	_, ends, err := d.surveySources(ctx)
	resp := response{More: true}
	for resp.More && err == nil {
		resp, err = d.callTargets(ctx, request{Op: opMerge, Sources: ends})
	}
	return resp.Partitions, err
}

// drain keeps new transactions from the live topic.
func (d *driver) drain(ctx context.Context) error {
	left := time.Until(time.UnixMilli(d.swap.DrainUntilMs))
	if left <= 0 {
		d.drainedSince = time.Time{}
	}
	if left < drainLease/2 {
		until := time.Now().Add(drainLease).UnixMilli()
		step := topicrestore.Step{To: topicrestore.Copying, DrainUntilMs: until, Problem: d.swap.Problem}
		if err := d.step(ctx, step); err != nil {
			return err
		}
	}
	if d.drainedSince.IsZero() {
		d.drainedSince = time.Now()
	}
	retry.Sleep(ctx, time.Until(d.drainedSince.Add(drainGrace)))
	return ctx.Err()
}

// finish runs while the name serves no client. Each of its steps can be repeated.
func (d *driver) finish(ctx context.Context) error {
	began := time.Now()
	sources, _, err := d.surveySources(ctx)
	if err != nil {
		return err
	}
	if err := settled(sources); err != nil {
		return err
	}
	targets, err := d.copyRound(ctx)
	if err != nil {
		return err
	}
	step := topicrestore.Step{To: topicrestore.Finished}
	rewind := group.Rewind{Name: d.swap.Name, ID: d.id.Topic}
	for _, p := range targets {
		step.Epochs, step.Records = append(step.Epochs, p.Epoch), step.Records+p.Copied
		step.Keyless += p.Keyless
		if d.swap.Merge {
			rewind.Starts = append(rewind.Starts, p.Start)
		}
	}
	for _, source := range d.swap.Sources {
		rewind.Sources = append(rewind.Sources, source.ID)
	}
	if !d.swap.Merge {
		retry.Sleep(ctx, time.Until(began.Add(refreshTime)))
	}
	if err := d.rewindGroups(ctx, &rewind); err != nil {
		return err
	}
	return d.step(ctx, step)
}

// rewindGroups returns nil once every shard of the group coordinator has done its part.
func (d *driver) rewindGroups(ctx context.Context, rewind *group.Rewind) error {
	_, err := d.callCoordinators(ctx, request{Op: opRewind, Rewind: rewind})
	return err
}

// callCoordinators sends a request to the leaders of the offsets topic. It fails unless they cover all shards.
func (d *driver) callCoordinators(ctx context.Context, req request) ([]response, error) {
	offsets := d.img.Topic(group.Topic)
	if offsets == nil {
		return nil, nil
	}
	var leaders []protocol.BrokerID
	for _, p := range offsets.Partitions {
		if p.Leader != protocol.NoBroker && !slices.Contains(leaders, p.Leader) {
			leaders = append(leaders, p.Leader)
		}
	}
	req.Swap, req.Phase = d.id, d.swap.Phase
	responses, errs := make([]response, len(leaders)), make([]error, len(leaders))
	async.Each(leaders, func(i int, id protocol.BrokerID) { responses[i], errs[i] = d.s.call(ctx, id, req) })
	for n := range offsets.Partitions {
		covers := func(r response) bool { return slices.Contains(r.Shards, int32(n)) }
		if !slices.ContainsFunc(responses, covers) {
			return nil, cmp.Or(cmp.Or(errs...), fmt.Errorf("partition %d of %s has no coordinator", n, group.Topic))
		}
	}
	return responses, nil
}
