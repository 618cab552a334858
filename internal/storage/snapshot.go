package storage

// A disk snapshot of a running cluster lists the processes that went on writing, so their markers do not
// give it away. The progress file of each of their nodes does. A node that was down or empty has no such
// evidence, so a process asks the other brokers before it writes.

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"ottla/controller/image"
	"ottla/internal/storage/journal"
	"ottla/internal/storage/prefix"
	"ottla/internal/storage/status"
	"ottla/protocol"
)

// askTimeout bounds one round of questions to the other brokers, and askPause separates two.
const askTimeout, askPause = 5 * time.Second, time.Second

// errUnanswered is wrapped by the errors of a broker that cannot tell a network fault from a copy.
var errUnanswered = errors.New("the broker waits for other brokers before it writes the store")

var errUndecided = errors.New("the other brokers may still answer")

// inquiry is what a process has learnt before it may write a generation.
type inquiry struct {
	generation prefix.Generation
	answers    map[protocol.BrokerID]status.History // each broker's last, which outlasts its process
	asked      time.Time                            // when the last round ended
	refusal    error                                // the last one

	pulses  map[protocol.ID]journal.Pulse // nil until the process has to wait
	sampled time.Time
}

// checkSnapshot returns nil unless the cluster may be a snapshot of one that went on writing. It waits for
// the other brokers until it has refused once. The caller holds s.entering.
func (s *Store) checkSnapshot(ctx context.Context, g prefix.Generation, markers []marker) error {
	own, err := s.checkProgress(ctx, g)
	if err != nil {
		return err
	}
	s.checked.Store(&own)
	if own.Exceeded && s.o.Controller { // a node that is only a broker takes its state from the others
		return s.snapshot("this node")
	}
	q := &s.inquiry
	switch {
	case q.generation != g:
		*q = inquiry{generation: g, answers: map[protocol.BrokerID]status.History{}}
	case q.refusal != nil && time.Since(q.asked) < askPause: // callers that have queued share one round
		return q.refusal
	case time.Since(q.asked) > journal.MaxSilence: // the store may have been down, which silences every writer
		q.pulses = nil
	}
	for {
		err := s.inquire(ctx, own, markers)
		q.asked = time.Now()
		if errors.Is(err, errBehind) || errors.Is(err, errUnanswered) {
			q.refusal = err
		}
		if !errors.Is(err, errUndecided) {
			return err
		}
		if q.refusal != nil {
			return q.refusal
		}
		select {
		case <-time.After(askPause):
		case <-ctx.Done():
			return fmt.Errorf("wait for the other brokers before writing the store: %w", ctx.Err())
		}
	}
}

// checkProgress compares the node's progress file with the store.
func (s *Store) checkProgress(ctx context.Context, g prefix.Generation) (h status.History, err error) {
	h.Generation = int32(g)
	p, found := s.progress.read()
	if !found || p.Generation > g {
		return h, nil
	}
	if p.Generation < g { // by this file, that process has written nothing since the store was reclaimed
		p.Generation, p.Sequence, p.Heartbeats = g, 0, 0
	}
	h.Previous = p.Incarnation.String()
	h.Exceeded, err = p.Exceeded(ctx, s.Bucket)
	return h, err
}

// inquire asks the other brokers once. The process may write if one of them does. Otherwise no progress
// file may be exceeded, and each marker's process must be named by a file, or have stopped writing.
func (s *Store) inquire(ctx context.Context, own status.History, markers []marker) error {
	q := &s.inquiry
	unexplained := slices.DeleteFunc(slices.Clone(markers), func(m marker) bool {
		return m.generation != q.generation || m.incarnation == s.o.Incarnation || m.incarnation.String() == own.Previous
	})
	copied := "" // names a node whose file is exceeded
	if own.Exceeded {
		copied = "this node"
	} else if len(unexplained) == 0 {
		return nil
	}
	silent := s.askBrokers(ctx)
	if err := ctx.Err(); err != nil {
		return fmt.Errorf("ask the other brokers before writing the store: %w", err)
	}
	for _, b := range s.o.Image().Brokers() {
		h := q.answers[b.ID]
		if h.Writes {
			return nil
		}
		if h.Exceeded && copied == "" {
			copied = fmt.Sprintf("node %d", b.ID)
		}
		unexplained = slices.DeleteFunc(unexplained, func(m marker) bool { return m.incarnation.String() == h.Previous })
	}
	switch {
	case copied != "" && (len(unexplained) == 0 || len(silent) == 0):
		return s.snapshot(copied)
	case len(unexplained) == 0:
		return nil
	case q.pulses != nil && time.Since(q.sampled) < journal.MaxSilence:
		return errUndecided
	case q.pulses != nil && copied != "":
		return unanswered(silent, copied+" was started from a disk snapshot")
	}
	return s.watch(ctx, unexplained, silent)
}

// watch samples the journal, and returns nil if the markers' processes have not written since the last sample.
func (s *Store) watch(ctx context.Context, markers []marker, silent []protocol.BrokerID) error {
	q := &s.inquiry
	now, err := journal.Pulses(ctx, s.Bucket, q.generation)
	if err != nil {
		return err
	}
	before := q.pulses
	wrote := func(m marker) bool { return now[m.incarnation] != before[m.incarnation] }
	if before != nil && !slices.ContainsFunc(markers, wrote) {
		return nil
	}
	q.pulses, q.sampled = now, time.Now()
	switch {
	case before == nil:
		s.o.Logger.Info("waiting for the other brokers before writing the object store", "limit", journal.MaxSilence)
		return errUndecided
	case len(silent) == 0:
		return s.behind("a broker process that has ended in this cluster still writes it")
	}
	return unanswered(silent, "another process is writing it")
}

// askBrokers asks all other brokers at once, until one says that it writes. It records their answers, and
// returns those that gave none.
func (s *Store) askBrokers(ctx context.Context) (silent []protocol.BrokerID) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	q, request := &s.inquiry, status.Request{Op: status.TellHistory, Incarnation: s.o.Incarnation.String()}
	var mu sync.Mutex
	var asking sync.WaitGroup
	for _, b := range s.o.Image().Brokers() {
		if b.Incarnation == s.o.Incarnation {
			continue
		}
		asking.Go(func() {
			resp, err := s.o.Ask(ctx, b.ID, request)
			mu.Lock()
			defer mu.Unlock()
			if err != nil || resp.History == nil || prefix.Generation(resp.History.Generation) != q.generation {
				s.o.Logger.Debug("a broker has not said whether it writes the object store", "broker", b.ID, "error", err)
				silent = append(silent, b.ID)
				return
			}
			if q.answers[b.ID] = *resp.History; resp.History.Writes {
				cancel()
			}
		})
	}
	asking.Wait()
	slices.Sort(silent)
	return silent
}

// tellHistory answers status.TellHistory, or returns nil. It answers only its own cluster's processes,
// because a copy's metadata has the original's addresses.
func (s *Store) tellHistory(asker string) *status.History {
	img := s.o.Image()
	if !slices.ContainsFunc(img.Brokers(), func(b *image.Broker) bool { return b.Incarnation.String() == asker }) {
		return nil
	}
	checked := s.checked.Load()
	if checked == nil {
		return nil
	}
	h := *checked
	h.Writes = s.entered.Load() == h.Generation
	return &h
}

// snapshot returns the error of a cluster in which no broker writes, and a node's file is exceeded.
func (s *Store) snapshot(node string) error {
	advice := "To go on, " + adviceForCopy
	if len(s.o.Image().Brokers()) > 1 {
		advice = "If all other nodes have their current data, replace that node. Otherwise " + adviceForCopy
	}
	return fmt.Errorf("%w, so nothing is written or deleted there: %s was started from a disk snapshot, and the "+
		"original went on writing %s. %s", errBehind, node, s.url, advice)
}

func unanswered(silent []protocol.BrokerID, evidence string) error {
	return fmt.Errorf("%w: %s, and brokers %v did not answer whether this cluster may write. It keeps asking. Check "+
		"that they run and that this broker can reach them. If the whole cluster was started from disk snapshots, "+
		"stop it", errUnanswered, evidence, silent)
}
