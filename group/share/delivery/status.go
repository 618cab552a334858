package delivery

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/group/share/queue"
	"ottla/group/share/scan"
	"ottla/group/share/state"
	"ottla/protocol"
	"ottla/protocol/sharestatus"
)

const (
	// statusTimeout bounds a call of Status. Clients give up after 10 s, and would blame this broker for a
	// share coordinator that is away.
	statusTimeout = 7 * time.Second
	// statusScanWait is how long Status waits for scans. After it, the rest counts as unscanned.
	statusScanWait = 2 * time.Second
)

// Status implements handlers.Shares. It loads the partitions that a consumer has ever fetched from, so
// it works for a group without members. It never chooses a group's start offset.
func (m *Manager) Status(
	group string, partitions []protocol.TopicIDPartition, q sharestatus.Query, done func([]sharestatus.Result),
) {
	results := make([]sharestatus.Result, len(partitions))
	for i, id := range partitions {
		results[i] = sharestatus.Result{Topic: id.ID, Index: id.Partition}
	}
	select {
	case m.inquiries <- struct{}{}:
	default:
		for i := range results {
			results[i].Err = protocol.Errorf(kerr.RequestTimedOut, "Too many questions about queues are under way.")
		}
		done(results)
		return
	}
	m.running.start(func() {
		defer func() { <-m.inquiries }()
		ctx, cancel := context.WithTimeout(m.ctx, statusTimeout)
		defer cancel()
		i := inquiry{
			m: m, group: group, query: q, began: time.Now(), tick: m.ticks.Add(1), woken: newWakeUp(),
		}
		for _, result := range i.started(ctx, results) {
			id := protocol.TopicIDPartition{ID: result.Topic, Partition: result.Index}
			result.Status, result.Err = i.answer(ctx, id)
		}
		done(results)
	})
}

// inquiry is one call of Status.
type inquiry struct {
	m     *Manager
	group string
	query sharestatus.Query
	began time.Time
	tick  uint64
	woken wakeUp
}

// started fills in the results of the partitions that fail or have no start offset. It starts to load
// the others, and returns them.
func (i *inquiry) started(ctx context.Context, results []sharestatus.Result) (started []*sharestatus.Result) {
	config := new(configCache).get(i.m.o.Cluster(), i.group)
	var (
		led  []*sharestatus.Result
		keys []state.Key
	)
	for n := range results {
		result := &results[n]
		l, err := i.m.o.Leader(protocol.TopicIDPartition{ID: result.Topic, Partition: result.Index})
		if result.Err = err; err == nil {
			result.Status = sharestatus.Partition{StartOffset: -1, EndOffset: int64(config.end(l.Offsets()))}
			led = append(led, result)
			keys = append(keys, state.Key{Group: i.group, TopicID: result.Topic, Partition: result.Index})
		}
	}
	for n, summary := range i.m.o.States.Summarize(ctx, keys) {
		switch result := led[n]; {
		case summary.Err != nil:
			result.Err = storageError(summary.Err)
		case summary.StartOffset != protocol.NoOffset:
			id := protocol.TopicIDPartition{ID: result.Topic, Partition: result.Index}
			if _, result.Err = i.m.partition(i.group, id); result.Err == nil {
				started = append(started, result)
			}
		case i.query.Unblock != "" || i.query.Finish != nil:
			result.Err = protocol.Errorf(kerr.InvalidRecordState, "The group has never fetched from this partition.")
		case i.query.Offset != nil || i.query.Key != nil:
			result.Status.Explanation = &sharestatus.Explanation{
				Offset: -1, State: sharestatus.NotFound, Reason: "the group has never fetched from this partition",
			}
		}
	}
	return started
}

// answer waits for a partition to be ready, and answers the query.
func (i *inquiry) answer(ctx context.Context, id protocol.TopicIDPartition) (sharestatus.Partition, error) {
	for {
		p, err := i.m.partition(i.group, id)
		if err == nil {
			err = i.await(ctx, p)
		}
		if err == nil && i.query.Unblock != "" {
			err = i.unblock(ctx, p)
		}
		if err == nil && i.query.Finish != nil {
			var s sharestatus.Partition
			if s, err = p.finish(ctx, i.query); err == nil {
				return s, nil
			}
		} else if err == nil {
			return p.status(i.query)
		}
		if err != errUnloaded {
			return sharestatus.Partition{}, err
		}
	}
}

// await returns when p is loaded and confirmed, and has scanned its log or had its time for that.
func (i *inquiry) await(ctx context.Context, p *partition) error {
	scanWait := time.NewTimer(time.Until(i.began.Add(statusScanWait)))
	defer scanWait.Stop()
	defer p.stopStalling(i.woken)
	for patient := true; ctx.Err() == nil; {
		if ready, err := p.readyFor(i, patient); ready || err != nil {
			return err
		}
		select {
		case <-i.woken:
		case <-scanWait.C:
			patient = false
		case <-ctx.Done():
		}
	}
	return kerr.CoordinatorNotAvailable
}

// readyFor reports whether p can answer i, and otherwise arranges to wake it.
func (p *partition) readyFor(i *inquiry, awaitScan bool) (bool, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	p.usedAt = now
	if p.refresh(now) {
		p.settle(now)
		if p.confirmed < i.tick {
			p.confirm(now)
		} else if !p.scanning || !awaitScan {
			return true, nil
		}
	}
	p.stall(i.woken)
	return false, p.err
}

func (i *inquiry) unblock(ctx context.Context, p *partition) error {
	offset, retry := protocol.Offset(*i.query.Offset), i.query.Unblock == sharestatus.Retry
	err := p.changeAndWait(ctx, func(now int64) (uint64, error) { return p.machine.Unblock(now, offset, retry) })
	if err == nil {
		i.m.o.Logger.Info("unblocked a key of a queue", "group", protocol.Printable(i.group), "topic", p.topic(),
			"partition", p.key.Partition, "offset", offset, "action", i.query.Unblock)
	}
	return err
}

// changeAndWait returns when a change is durable or has failed.
func (p *partition) changeAndWait(ctx context.Context, apply func(now int64) (uint64, error)) error {
	outcome := make(chan error, 1)
	p.change(apply, func(err error) { outcome <- err })
	select {
	case err := <-outcome:
		return err
	case <-ctx.Done():
		return kerr.CoordinatorNotAvailable
	}
}

func (p *partition) status(q sharestatus.Query) (sharestatus.Partition, error) {
	config := p.configs.get(p.m.o.Cluster(), p.key.Group)
	var entry *queue.Entry
	denial := p.checkFilter(config)
	switch {
	case q.Offset != nil && config.Scans() && denial == nil:
		entry = p.entryAt(protocol.Offset(*q.Offset), config)
	case q.Offset == nil && q.Key != nil && !config.KeyOrder:
		return sharestatus.Partition{}, protocol.Errorf(kerr.InvalidRequest,
			"The group does not track keys, because ottla.share.order is not key. Ask for an offset instead.")
	}
	s := sharestatus.Partition{DeadLetterError: p.m.o.DeadLetters.Stalled(p.key), LogError: p.logError()}
	if denial != nil {
		s.FilterError = denial.Error()
	}
	var err error = kerr.NotLeaderForPartition
	p.update(func(now int64) {
		p.machine.Tick(now)
		p.collectTotals()
		c := p.machine.Counts(now)
		s.StartOffset, s.EndOffset, err = int64(c.StartOffset), int64(p.logEnd), nil
		s.Ready, s.Unscanned, s.Delayed, s.Blocked = c.Ready-c.Unscanned, c.Unscanned, c.Delayed, c.Blocked
		s.InFlight, s.DeadLettering, s.Failed = c.InFlight, c.DeadLettering, c.Failed
		s.DeadLettered, s.MalformedHeaders = p.totals.DeadLettered, p.totals.Malformed
		s.LostToRetention = p.totals.LostToRetention
		s.Leased, s.LeaseIdleMs, s.HeldBy = c.Leased, p.leases.idleMs(), string(c.Hold)
		if q.ListFinished && isRedrivePosition(p.key.Group) {
			s.Finished = new(p.finishedRanges())
		}
		if q.Offset != nil {
			s.Explanation = explanation(p.machine.Explain(now, protocol.Offset(*q.Offset), entry), entry)
		} else if q.Key != nil {
			s.Explanation = explanation(p.machine.ExplainKey(now, scan.KeyHash(q.Key)), nil)
		}
	})
	return s, err
}

// entryAt returns nil if the log has no readable record at the offset.
func (p *partition) entryAt(offset protocol.Offset, config *groupConfig) *queue.Entry {
	ctx, cancel := context.WithTimeout(p.ctx, scanLoadWait)
	defer cancel()
	var b scanBuffers
	err := untilLoaded(ctx, func() error {
		_, err := b.decode(p.log, offset, offset+1, config)
		return err
	})
	if err != nil || len(b.entries) == 0 {
		return nil
	}
	return &b.entries[0]
}

// explanation words the machine's answer for people. entry may be nil.
func explanation(e queue.Explanation, entry *queue.Entry) *sharestatus.Explanation {
	out := &sharestatus.Explanation{
		Offset: int64(e.Offset), DeliveryCount: int(e.DeliveryCount), Member: e.Member, Leased: e.Leased,
	}
	if entry != nil {
		out.Priority = int(entry.Priority)
	}
	if e.UntilMs > 0 {
		const year9999 = 253402214400000 // JSON has no later time
		out.Until = time.UnixMilli(min(e.UntilMs, year9999)).UTC()
	}
	out.State, out.Reason = wordings[e.Reason][0], wordings[e.Reason][1]
	switch {
	case e.Reason == queue.ReasonBehindKey && e.BlockedBy != protocol.NoOffset:
		out.BlockedBy = new(int64(e.BlockedBy))
		out.Reason = fmt.Sprintf("waits for offset %d, which has the same key", e.BlockedBy)
	case e.Reason == queue.ReasonFinished && e.Offset == protocol.NoOffset:
		out.State, out.Reason = sharestatus.NotFound, "no unfinished record has this key"
	}
	return out
}

// wordings has the state and the sentence for each reason.
var wordings = map[queue.Reason][2]string{
	queue.ReasonFinished:   {sharestatus.Finished, "was accepted, given up, expired, filtered out or deleted"},
	queue.ReasonNotWritten: {sharestatus.NotFound, "is beyond what the group can read"},
	queue.ReasonReady:      {sharestatus.Ready, "waits for a consumer"},
	queue.ReasonLockLimit: {sharestatus.Ready,
		"waits for a lock: the partition has reached share.partition.max.record.locks, " +
			"or its limit of records that were delivered and are not finished"},
	queue.ReasonInFlight:  {sharestatus.InFlight, "is held by a consumer"},
	queue.ReasonDelayed:   {sharestatus.Delayed, "waits for its delivery time"},
	queue.ReasonBackoff:   {sharestatus.Delayed, "was released, and waits for its retry backoff"},
	queue.ReasonBehindKey: {sharestatus.Blocked, "waits for an earlier record with the same key"},
	queue.ReasonFailed: {sharestatus.Failed,
		"has failed, and blocks its key until 'ottla queue unblock' retries or skips it"},
	queue.ReasonDeadLettering: {sharestatus.DeadLettering, "is being written to the dead-letter topic"},
	queue.ReasonExpired:       {sharestatus.DeadLettering, "is past its TTL, and about to be dropped or dead-lettered"},
	queue.ReasonNotLoaded:     {sharestatus.Unscanned, "is in a part of the log that is not in memory"},
}
