package storage

// A copy of a store has the store's id, and a copy of a cluster has the cluster's. So before a process puts its
// marker, it must be admitted. A broker that writes the same store admits it. If no broker writes, the process
// needs three things: the brokers agree on the store, each node's progress file matches that store, and all
// earlier writers have ended.

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"ottla/internal/base/retry"
	"ottla/internal/storage/bucket"
	"ottla/internal/storage/journal"
	"ottla/internal/storage/prefix"
	"ottla/internal/storage/status"
	"ottla/protocol"
)

// askPause separates two rounds of questions to the other brokers.
const askPause = time.Second

var (
	// errUnanswered is wrapped by the errors of a broker that cannot tell a network fault from a copy.
	errUnanswered = errors.New("the broker waits for other brokers before it writes the store")
	errSnapshot   = errors.New("was started from a disk snapshot")
	errUndecided  = errors.New("the other brokers may still answer")
)

// inquiry is what a process has learnt before it may write a generation.
type inquiry struct {
	generation prefix.Generation
	root       bucket.Root
	answers    answers
	asked      time.Time // when the last round ended
	refusal    error     // the last one

	pulses  map[protocol.ID]journal.Pulse // nil until the process has to wait
	sampled time.Time
}

// awaitAdmission returns nil if the process may put its marker. It waits for the other brokers until it has
// refused once. The caller holds s.entering.
func (s *Store) awaitAdmission(ctx context.Context, g prefix.Generation, root bucket.Root) error {
	q := &s.inquiry
	switch {
	case q.generation != g || q.root != root:
		*q = inquiry{generation: g, root: root, answers: answers{}}
	case q.refusal != nil && time.Since(q.asked) < askPause: // callers that have queued share one round
		return q.refusal
	case time.Since(q.asked) > journal.MaxSilence: // the store may have been down, which silences every writer
		q.pulses = nil
	}
	defer s.waiting.Store(false)
	for {
		err := s.inquire(ctx, g)
		q.asked = time.Now()
		if isAny(err, errBehind, errUnanswered, errWrongStore) {
			q.refusal = err
		}
		if !errors.Is(err, errUndecided) {
			return err
		}
		if q.refusal != nil {
			return q.refusal
		}
		s.waiting.Store(q.pulses != nil)
		if !retry.Sleep(ctx, askPause) {
			return fmt.Errorf("wait for earlier writers of the store to answer or end: %w", ctx.Err())
		}
	}
}

// inquire reads the store and asks the other brokers once.
func (s *Store) inquire(ctx context.Context, g prefix.Generation) error {
	q := &s.inquiry
	markers, err := s.checkMarkers(ctx, g)
	if err != nil {
		return err
	}
	own, err := s.checkProgress(ctx, g, markers)
	if err != nil {
		return err
	}
	wroteElsewhere := own.Outdated // a missing last object proves less, since other brokers may have deleted it
	if !own.Outdated {
		if own.Outdated, err = s.lacksLastObject(ctx, g, q.root); err != nil {
			return err
		}
	}
	writers, err := s.earlierWriters(ctx, g, markers)
	if err != nil {
		return err
	}
	s.checked.Store(&own)
	silent := s.askBrokers(ctx, g, q.answers)
	if err := ctx.Err(); err != nil {
		return fmt.Errorf("ask the other brokers before writing the store: %w", err)
	}
	if len(q.answers.brokers(answer.writesHere)) > 0 {
		if wroteElsewhere {
			s.strayed.Store(true)
		}
		return nil
	}
	if err := s.checkAgreement(q.answers); err != nil {
		return err
	}
	if err := s.checkWriters(ctx, own, writers, silent); err != nil {
		return err
	}
	return s.checkAbsent(ctx, markers, silent)
}

// checkWriters returns nil if the progress files match the store, and the earlier writers have ended.
func (s *Store) checkWriters(
	ctx context.Context, own status.History, writers []protocol.ID, silent []protocol.BrokerID,
) error {
	q := &s.inquiry
	var copied, outdated string // name a node whose file is behind the store, and one whose file is ahead of it
	consider := func(node string, h status.History) {
		if h.Exceeded && copied == "" {
			copied = node
		}
		if h.Outdated && outdated == "" {
			outdated = node
		}
		writers = slices.DeleteFunc(writers, func(id protocol.ID) bool { return id.String() == h.Previous })
	}
	consider("this node", own)
	for _, id := range q.answers.brokers(answer.here) {
		consider(fmt.Sprintf("node %d", id), q.answers[id].History)
	}
	// A node that is only a broker takes its state from the others, so one of them may still admit it.
	certain := len(writers) == 0 || len(silent) == 0 || (own.Exceeded && s.o.Controller)
	switch {
	case copied != "" && certain:
		return s.snapshot(copied)
	case copied == "" && outdated != "":
		return s.outdated("it lacks what " + outdated + " has written last")
	case len(writers) == 0:
		return nil
	case q.pulses != nil && time.Since(q.sampled) < journal.MaxSilence:
		return errUndecided
	case q.pulses != nil && copied != "":
		return unanswered(silent, fmt.Errorf("%s %w", copied, errSnapshot))
	}
	return s.watch(ctx, writers, silent)
}

// earlierWriters returns the other processes that may be writing generation g. If the store has lost its
// markers, the journal stands in for them.
func (s *Store) earlierWriters(ctx context.Context, g prefix.Generation, markers []marker) ([]protocol.ID, error) {
	var writers []protocol.ID
	for _, m := range markers {
		if m.generation == g {
			writers = append(writers, m.incarnation)
		}
	}
	if len(writers) == 0 {
		stopped, err := journal.Writers(ctx, s.raw, g)
		if err != nil {
			return nil, err
		}
		var all []marker
		for id := range stopped {
			all = append(all, marker{g, id})
			if !stopped[id] {
				writers = append(writers, id)
			}
		}
		slices.SortFunc(all, func(a, b marker) int { return slices.Compare(a.incarnation[:], b.incarnation[:]) })
		if err := s.checkKnown(ctx, g, all); err != nil {
			return nil, err
		}
	}
	return slices.DeleteFunc(writers, func(id protocol.ID) bool { return id == s.o.Incarnation }), nil
}

// checkAgreement returns nil if no broker is known to see another copy of the store, or if most brokers see this
// one and no other copy has been written.
func (s *Store) checkAgreement(all answers) error {
	elsewhere := all.brokers(func(a answer) bool { return a.elsewhere })
	writing := all.brokers(answer.writesElsewhere)
	wrote := all.brokers(func(a answer) bool { return a.wroteElsewhere })
	switch {
	case len(writing) > 0:
		return s.otherCopy(writing, "write")
	case len(elsewhere) > 0 && !s.isMajority(all):
		return s.otherCopy(elsewhere, "see")
	case len(wrote) > 0:
		return s.outdated(fmt.Sprintf("brokers %v have written another copy, and have not started with this one", wrote))
	}
	return nil
}

// isMajority reports whether most of the registered brokers see this store.
func (s *Store) isMajority(all answers) bool {
	return 2*(1+len(all.brokers(answer.here))) > len(s.o.Image().Brokers())
}

// checkAbsent is for a minority that the others have left behind when they moved the store. Those that run may be
// silent only because their own copy is down. Of those that have stopped, the metadata names a process that began
// after this store's last upload, and has no marker here.
func (s *Store) checkAbsent(ctx context.Context, markers []marker, silent []protocol.BrokerID) error {
	q := &s.inquiry
	if s.isMajority(q.answers) {
		return nil
	}
	newest, err := journal.NewestImage(ctx, s.raw, q.generation)
	if err != nil || newest == protocol.NoOffset {
		return err
	}
	for _, id := range silent {
		b := s.o.Image().Broker(id)
		switch {
		case b == nil:
		case !b.Fenced:
			return fmt.Errorf("%w: broker %d is running, but has not confirmed that it uses %s too. If that lasts, "+
				"run `ottla storage check`, and repair or stop that broker", errUnanswered, id, s.url)
		case int64(b.Epoch) > int64(newest) && !slices.Contains(markers, marker{q.generation, b.Incarnation}):
			return s.outdated(fmt.Sprintf("it has no trace of the last run of broker %d, unless that broker starts "+
				"and sees it too", id))
		}
	}
	return nil
}

// watch samples the journal, and returns nil if the processes have not written since the last sample.
func (s *Store) watch(ctx context.Context, writers []protocol.ID, silent []protocol.BrokerID) error {
	q := &s.inquiry
	now, err := journal.Pulses(ctx, s.raw, q.generation)
	if err != nil {
		return err
	}
	before := q.pulses
	wrote := func(id protocol.ID) bool { return now[id] != before[id] }
	if before != nil && !slices.ContainsFunc(writers, wrote) {
		return nil
	}
	q.pulses, q.sampled = now, time.Now()
	switch {
	case before == nil:
		s.o.Logger.Info("waiting until earlier writers of the object store have answered or ended",
			"limit", journal.MaxSilence)
		return errUndecided
	case len(silent) == 0:
		return s.behind("a broker process that has ended in this cluster still writes it")
	}
	return unanswered(silent, errors.New("another process is writing it"))
}

// snapshot returns the error of a cluster in which no broker writes, and a node's file is exceeded.
func (s *Store) snapshot(node string) error {
	advice := "To go on, " + adviceForCopy
	if len(s.o.Image().Brokers()) > 1 {
		advice = "If all other nodes have their current data, replace that node. Otherwise " + adviceForCopy
	}
	return fmt.Errorf("%w, so nothing is written or deleted there: %s %w, and the original went on writing %s. %s",
		errBehind, node, errSnapshot, s.url, advice)
}

func (s *Store) otherCopy(brokers []protocol.BrokerID, verb string) error {
	return fmt.Errorf("%s is %w: brokers %v %s %w, so this broker writes and deletes nothing. Give "+
		"all brokers the same ottla.storage.url. To move the store, stop all brokers before you copy it",
		s.url, errWrongStore, brokers, verb, errOtherCopy)
}

func (s *Store) outdated(evidence string) error {
	return fmt.Errorf("%s is %w: %w, because %s. Nothing is written or deleted there. Copy the newer store into "+
		"this one, or set ottla.storage.url to it. If the newer store is gone, %s",
		s.url, errWrongStore, errOutdated, evidence, adviceToAcceptLoss)
}

func unanswered(silent []protocol.BrokerID, evidence error) error {
	return fmt.Errorf("%w: %w, and brokers %v did not answer whether this cluster may write. It keeps asking. Check "+
		"that they run and that this broker can reach them. If the whole cluster was started from disk snapshots, "+
		"stop it", errUnanswered, evidence, silent)
}
