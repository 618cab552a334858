package custody

// This file answers the replicas whose logs are about to restart at the tiered end. One that has been down may have
// the last copy of an object that was lost meanwhile. A restart then sets the segments aside, but they cannot be
// uploaded from there.

import (
	"log/slog"
	"time"

	"ottla/internal/storage/sabotage"
	"ottla/log"
)

const (
	// restartPatience bounds the wait for a check, since an outage of the store must not keep a replica out of sync.
	restartPatience = time.Minute
	// uploadPatience bounds the wait for the upload of a lost object: for a leader, since its partition is offline
	// meanwhile, and for a log with pointers, since their shared objects may be gone.
	uploadPatience = 5 * time.Minute
	// restartExpiry is how long after its latest question a restart is forgotten.
	restartExpiry = 30 * time.Second
)

// restart is the wait of one log for its restart.
type restart struct {
	firstAsked, lastAsked time.Time
	lost                  bool // the latest check that got an answer has found an object missing or corrupt
	passedOver            bool // the latest check has gone on after such an object
}

// MayRestartFollower implements replica.Custodian.
func (c *Custodian) MayRestartFollower(l *log.Log) bool {
	return c.mayRestart(l, l.Config().Diskless.Pointers)
}

// MayRestartLeader implements tier.Options.MayRestart.
func (c *Custodian) MayRestartLeader(l *log.Log) bool { return c.mayRestart(l, true) }

func (c *Custodian) mayRestart(l *log.Log, bounded bool) bool {
	if l.StoredStartOffset() >= l.LogEndOffset() || sabotage.On(sabotage.CustodyTrustsCatalog) {
		return true
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	r, now := c.restarts[l], time.Now()
	if r == nil {
		r = &replica{log: l, restart: &restart{firstAsked: now}}
		c.restarts[l] = r
	}
	r.restart.lastAsked = now
	waited := now.Sub(r.restart.firstAsked)
	// A check that only waits for its turn is no outage.
	outage := now.Sub(c.answered) >= restartPatience || r.doubt != nil && now.Sub(r.doubtSince) >= restartPatience
	switch {
	case r.doubt == nil && now.Sub(r.seenAt) < evidenceAge:
		if !r.restart.passedOver { // Release then lets the restart delete the segments, which a full disk needs
			own := c.replicaOf(l)
			own.seen, own.seenAt = r.seen, r.seenAt
		}
	case outage && !r.restart.lost && waited >= restartPatience, bounded && waited >= uploadPatience:
		c.o.Logger.Warn("setting local records aside, because their copy in the store is not confirmed",
			slog.String("partition", l.TopicPartition().String()), slog.Any("error", r.doubt))
	default:
		if r.doubt == nil { // otherwise the retries check it
			c.enqueue(r)
		}
		return false
	}
	delete(c.restarts, l)
	return true
}

// retryRestarts is a part of retry. The caller holds mu.
func (c *Custodian) retryRestarts() {
	for l, r := range c.restarts {
		switch {
		case time.Since(r.restart.lastAsked) > restartExpiry:
			delete(c.restarts, l)
		case r.doubt != nil:
			c.enqueue(r)
		}
	}
}
