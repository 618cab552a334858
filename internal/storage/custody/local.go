package custody

// This file answers the replicas that are about to give up local records.

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"time"

	"ottla/internal/meta/trash"
	"ottla/internal/storage/catalog"
	"ottla/internal/storage/object"
	"ottla/internal/storage/sabotage"
	"ottla/internal/storage/status"
	"ottla/log"
	"ottla/protocol"
)

// evidenceAge is how long a check allows the deletion of local segments. It covers the wait for the log's next round.
const evidenceAge = 10 * time.Second

// replica is what is known about the copy of one log's records in the store. Custodian.mu guards it.
type replica struct {
	log  *log.Log
	busy bool // queued, or being checked

	dropTo  protocol.Offset // the segments below it wait for a check
	release func()          // deletes the whole log; nil unless it is retired
	restart *restart        // nil unless it is in Custodian.restarts

	readBack protocol.Offset // the objects below it have been read whole, as far as the allowance went
	// The objects for the log's records below seen were there at seenAt.
	seen   protocol.Offset
	seenAt time.Time

	doubt      error // why the latest check has stopped
	doubtSince time.Time
}

// replicaOf returns the state of a log. The caller holds mu.
func (c *Custodian) replicaOf(l *log.Log) *replica {
	r := c.replicas[l]
	if r == nil {
		r = &replica{log: l}
		c.replicas[l] = r
	}
	return r
}

// Release implements log.Custodian.
func (c *Custodian) Release(l *log.Log, to protocol.Offset) protocol.Offset {
	if sabotage.On(sabotage.CustodyTrustsCatalog) {
		return to
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	r, allowed := c.replicaOf(l), protocol.Offset(0)
	if time.Since(r.seenAt) < evidenceAge {
		allowed = min(to, r.seen)
	}
	if allowed < to {
		r.dropTo = max(r.dropTo, to)
		if r.doubt == nil { // otherwise the retries check it
			c.enqueue(r)
		}
	}
	return allowed
}

// Retire implements replica.Custodian.
func (c *Custodian) Retire(l *log.Log, release func()) {
	if sabotage.On(sabotage.CustodyTrustsCatalog) {
		release()
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	r := c.replicaOf(l)
	r.release = release
	c.enqueue(r)
}

// Retired returns the log of a former replica that is still kept, or nil.
func (c *Custodian) Retired(p protocol.TopicIDPartition) *log.Log {
	c.mu.Lock()
	defer c.mu.Unlock()
	for l, r := range c.replicas {
		if r.release != nil && l.Err() == nil && partitionOf(l) == p {
			return l
		}
	}
	return nil
}

// CountRetired returns how many former replicas are still kept, including those that were set aside.
func (c *Custodian) CountRetired() int {
	n := 0
	for _, a := range c.o.Asides() {
		if topic, _ := c.o.Topic(a.Partition.ID); !trash.IsHiddenName(topic) {
			n++
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for l, r := range c.replicas {
		if r.release != nil && l.Err() == nil && !trash.IsHiddenName(l.TopicPartition().Topic) {
			n++
		}
	}
	return n
}

func partitionOf(l *log.Log) protocol.TopicIDPartition {
	return protocol.TopicIDPartition{ID: l.TopicID(), Partition: l.TopicPartition().Partition}
}

// check looks in the store for what the replica waits for.
func (c *Custodian) check(ctx context.Context, r *replica) {
	c.mu.Lock()
	asked := *r
	c.mu.Unlock()
	s := c.planSurvey(&asked)
	passedOver := false
	if asked.restart != nil { // it waits only for the lost objects that it can replace
		s.passOver = func(e *catalog.Entry, lost object.Range) bool {
			if c.o.CanRebuild(r.log, e, lost) {
				return false
			}
			if !passedOver {
				c.suspect(ctx, s.partition, lost)
			}
			passedOver = true
			return true
		}
	}
	reached, err := c.run(ctx, s)
	if lost, ok := errors.AsType[*lostObject](err); ok {
		c.suspect(ctx, partitionOf(r.log), lost.Range)
	}

	if ctx.Err() != nil {
		return
	}
	c.mu.Lock()
	r.seen, r.seenAt, r.readBack = reached, time.Now(), max(r.readBack, reached)
	if r.restart != nil {
		r.restart.passedOver = passedOver
	}
	c.noteDoubt(r, err)
	c.endCheck(r, &asked)
	c.mu.Unlock()
	switch {
	case err == nil && asked.release != nil:
		asked.release()
	case reached > s.from && asked.restart == nil:
		r.log.CheckLocalRetention()
	}
}

// endCheck queues the replica again if it has asked for more meanwhile. The caller holds mu.
func (c *Custodian) endCheck(r, asked *replica) {
	r.busy = false
	c.running--
	c.wake()
	switch {
	case r.doubt != nil:
	case asked.release != nil:
		delete(c.replicas, r.log)
	case r.dropTo != asked.dropTo || r.release != nil:
		c.enqueue(r)
	default:
		r.dropTo = 0
	}
}

// planSurvey may load the log.
func (c *Custodian) planSurvey(r *replica) survey {
	l := r.log
	s := survey{partition: partitionOf(l), from: l.StoredStartOffset(), readBack: r.readBack}
	if _, tiered := c.o.Topic(l.TopicID()); !tiered || l.Err() != nil {
		return s // switching tiering off and deleting the topic are commands, and an offline log is set aside
	}
	end := l.TierState().End
	s.to = min(r.dropTo, end)
	if r.release != nil { // it does not know what has been tiered since its last contact with the leader
		s.to, s.toIfListed = end, l.LogEndOffset()
	}
	if r.restart != nil {
		s.toIfListed = l.LogEndOffset()
	}
	return s
}

func (c *Custodian) suspect(ctx context.Context, p protocol.TopicIDPartition, r object.Range) {
	if err := c.o.Suspect(ctx, p, r); err != nil { // the retry repeats it, and the doubt is reported
		c.o.Logger.Debug("cannot tell the leader about a missing or corrupt object", slog.Any("error", err))
	}
}

// noteDoubt records the outcome of a check. The caller holds mu.
func (c *Custodian) noteDoubt(r *replica, err error) {
	if err != nil && r.doubt == nil {
		r.doubtSince = time.Now()
	}
	if isLost(err) && !isLost(r.doubt) { // an outage is logged once, by the uploads
		c.o.Logger.Warn("keeping local records, because their object is missing or corrupt",
			slog.String("partition", r.log.TopicPartition().String()), slog.Any("error", err))
	}
	r.doubt = err
	if answered := err == nil || isLost(err); answered && r.restart != nil {
		r.restart.lost = err != nil
	}
}

// Status lists the replicas that keep records because of a doubt. It does no I/O.
func (c *Custodian) Status() []status.Kept {
	kept := c.asideStatus()
	c.mu.Lock()
	defer c.mu.Unlock()
	all := maps.Clone(c.restarts)
	for l, r := range c.replicas {
		if r.doubt != nil {
			all[l] = r
		}
	}
	for l, r := range all {
		if r.doubt == nil || l.Err() != nil {
			continue
		}
		name := l.TopicPartition()
		kept = append(kept, status.Kept{
			Topic: name.Topic, Partition: name.Partition, Offset: int64(r.seen), Lost: isLost(r.doubt),
			Error: r.doubt.Error(), FailingMs: time.Since(r.doubtSince).Milliseconds(),
		})
	}
	kept = slices.DeleteFunc(kept, func(k status.Kept) bool { return trash.IsHiddenName(k.Topic) })
	slices.SortFunc(kept, func(a, b status.Kept) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	return kept
}
