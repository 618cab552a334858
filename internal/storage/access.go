package storage

// This file finds out whether a broker is cut off: it cannot use the store, although another broker can. The
// controller then moves its leaderships. It makes no request to the store, since the journal's heartbeats and the
// probes of the diskless writer show whether uploads work.

import (
	"context"
	"log/slog"
	"time"

	"ottla/internal/storage/status"
	"ottla/protocol"
)

const (
	accessStep = time.Second
	// maxSilence is the longest time without an upload on a broker that works: it sends the journal's heartbeat
	// every ten seconds at least.
	maxSilence = 15 * time.Second
	// maxLatency is the slowest heartbeat of a broker that shows the store to work. A store that is slow for all
	// lets some uploads of each broker through, and other leaders would do no better.
	maxLatency = 3 * time.Second

	// After another broker has been seen to upload, this one has so long to succeed too: for some probes of the
	// diskless writer, for the next heartbeat, or for a request that has hung since an outage of the whole store.
	probePatience     = 5 * time.Second
	heartbeatPatience = 12 * time.Second
	outagePatience    = 45 * time.Second
	// commonOutage is how long no broker must have been seen to upload for the whole store to count as down.
	commonOutage = 20 * time.Second

	// The other brokers are asked every askInterval, and less often while the whole store is down.
	askInterval, outageAskInterval = 2 * time.Second, 10 * time.Second

	// A broker stays cut off until uploads have worked for minProbation. That doubles with each relapse within
	// maxProbation, so that a fault which comes and goes moves few leaderships.
	minProbation, maxProbation = 20 * time.Second, 10 * time.Minute
)

// accessOptions are the parts of an accessWatch.
type accessOptions struct {
	Broker  protocol.BrokerID
	Cluster Cluster
	// Written returns the bytes that this process has stored. A broker that is refused as a writer stores none.
	Written func() int64
	// Refusing reports whether diskless topics refuse writes.
	Refusing func() bool
	// Changed is called when the broker becomes cut off, and when that ends.
	Changed func(cutOff bool)
	Logger  *slog.Logger
}

// accessWatch compares this broker's uploads with those of the others. While the store is down or slow for all, no
// broker becomes cut off.
type accessWatch struct {
	o accessOptions

	written           int64
	wroteAt, failedAt time.Time
	suspicion         *suspicion // nil unless uploads fail and the broker is not cut off yet

	cutOff      bool
	probation   time.Duration
	recoveredAt time.Time
}

// suspicion is what a broker whose uploads fail has learned about the others.
type suspicion struct {
	since, nextAsk time.Time
	written        map[protocol.BrokerID]int64 // as each has last answered
	witness        protocol.BrokerID           // has uploaded since
	witnessedAt    time.Time                   // zero without a witness
}

// newAccessWatch returns a watch that does nothing until Run is called.
func newAccessWatch(o accessOptions) *accessWatch { return &accessWatch{o: o} }

// Written implements accessOptions.Written.
func (s *Store) Written() int64 { return s.metrics.Stats().BytesWritten }

// Run watches until ctx ends. The journal must run meanwhile. It returns nil, and may be called again.
func (w *accessWatch) Run(ctx context.Context) error {
	w.wroteAt, w.suspicion = time.Now(), nil
	for ticks := time.Tick(accessStep); ; {
		select {
		case <-ticks:
			w.step(ctx, time.Now())
		case <-ctx.Done():
			if w.cutOff && w.o.Cluster.Image().StorageID() == "" {
				w.set(false)
			}
			return nil
		}
	}
}

func (w *accessWatch) step(ctx context.Context, now time.Time) {
	if written := w.o.Written(); written != w.written {
		w.written, w.wroteAt = written, now
	}
	refusing := w.o.Refusing()
	if !refusing && now.Sub(w.wroteAt) <= maxSilence {
		w.suspicion = nil
		if w.cutOff && now.Sub(w.failedAt) >= w.probation {
			w.o.Logger.Info("the object store works for this broker again; its leaderships return")
			w.recoveredAt = now
			w.set(false)
		}
		return
	}
	w.failedAt = now
	switch s := w.suspicion; {
	case w.cutOff:
	case s == nil:
		// The first answers come later than the uploads that ran when a common outage began.
		w.suspicion = &suspicion{since: now, nextAsk: now.Add(askInterval), written: map[protocol.BrokerID]int64{}}
	case s.witnessedAt.IsZero():
		w.seekWitness(ctx, s, now)
	case now.Sub(s.witnessedAt) < s.patience(refusing):
	case !storesWell(w.describe(ctx, s.witness)): // the fault has reached the witness too
		s.witnessedAt = time.Time{}
		clear(s.written)
	default:
		w.o.Logger.Error("this broker cannot use the object store, although another can; its tiered and diskless "+
			"partitions get other leaders. `ottla storage check` names the cause", "other_broker", s.witness)
		w.probation = min(2*w.probation, maxProbation)
		if w.recoveredAt.IsZero() || now.Sub(w.recoveredAt) > maxProbation {
			w.probation = minProbation
		}
		w.set(true)
	}
}

func (w *accessWatch) set(cutOff bool) {
	w.cutOff, w.suspicion = cutOff, nil
	w.o.Changed(cutOff)
}

func (s *suspicion) patience(refusing bool) time.Duration {
	switch {
	case s.witnessedAt.Sub(s.since) > commonOutage:
		return outagePatience
	case refusing:
		return probePatience
	}
	return heartbeatPatience
}

// seekWitness looks for a broker that has stored something between two of its answers.
func (w *accessWatch) seekWitness(ctx context.Context, s *suspicion, now time.Time) {
	if now.Before(s.nextAsk) {
		return
	}
	s.nextAsk = now.Add(askInterval)
	if now.Sub(s.since) > commonOutage {
		s.nextAsk = now.Add(outageAskInterval)
	}
	for _, b := range w.o.Cluster.Image().Brokers() {
		if b.ID == w.o.Broker || !b.Active() || b.CutOff {
			continue
		}
		other := w.describe(ctx, b.ID)
		if other == nil {
			continue
		}
		before, asked := s.written[b.ID]
		s.written[b.ID] = other.Store.BytesWritten
		if asked && other.Store.BytesWritten > before && storesWell(other) {
			s.witness, s.witnessedAt = b.ID, time.Now()
			return
		}
	}
}

func storesWell(b *status.Broker) bool {
	return b != nil && b.Diskless.Writes.Error == "" && b.Journal.LatencyMs <= maxLatency.Milliseconds()
}

// describe returns nil for a broker that does not answer, which proves nothing.
func (w *accessWatch) describe(ctx context.Context, id protocol.BrokerID) *status.Broker {
	ctx, cancel := context.WithTimeout(ctx, askInterval)
	defer cancel()
	// No partition of this topic is tiered, so the answer is short.
	answer, err := w.o.Cluster.Ask(ctx, id, status.Request{Op: status.Describe, Topic: protocol.MetadataTopic})
	if err != nil {
		return nil
	}
	return answer.Broker
}
