package storage

// Two brokers use the same store if one finds a probe that the other has just written. URLs decide nothing:
// links and endpoints give one store many URLs, and mounts give one URL many stores.

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"ottla/controller/image"
	"ottla/internal/base/async"
	"ottla/internal/storage/bucket"
	"ottla/internal/storage/prefix"
	"ottla/internal/storage/sabotage"
	"ottla/internal/storage/status"
	"ottla/protocol"
)

// askTimeout bounds one round of questions to the other brokers, and the age of a probe that is relied on.
const askTimeout = 5 * time.Second

// answer is what another broker has said last. It outlasts that broker's process.
type answer struct {
	status.History
	incarnation    protocol.ID
	probed         time.Time
	elsewhere      bool // it sees another copy of the store
	wroteElsewhere bool // it has written that copy, and has not seen this one since
}

func (a answer) here() bool            { return !a.elsewhere }
func (a answer) writesHere() bool      { return a.Writes && !a.elsewhere }
func (a answer) writesElsewhere() bool { return a.Writes && a.elsewhere }

type answers map[protocol.BrokerID]answer

// brokers returns those whose answers match, in order.
func (all answers) brokers(match func(answer) bool) []protocol.BrokerID {
	ids := slices.Sorted(maps.Keys(all))
	return slices.DeleteFunc(ids, func(id protocol.BrokerID) bool { return !match(all[id]) })
}

// askBrokers asks all other brokers at once, and gives up on the silent ones when one says that it writes this
// store. It updates their answers, and returns the brokers that gave none about generation g.
func (s *Store) askBrokers(ctx context.Context, g prefix.Generation, all answers) (silent []protocol.BrokerID) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	questions, enough := context.WithCancel(ctx) // a probe that has begun is not canceled, so it gets deleted
	defer enough()
	img := s.o.Image()
	brokers := slices.DeleteFunc(slices.Clone(img.Brokers()), func(b *image.Broker) bool {
		return b.Incarnation == s.o.Incarnation
	})
	got, failures := make([]answer, len(brokers)), make([]error, len(brokers))
	async.Each(brokers, func(i int, b *image.Broker) {
		got[i], failures[i] = s.askBroker(ctx, questions, g, b, all[b.ID])
		if failures[i] == nil && got[i].writesHere() && got[i].Generation == int32(g) {
			enough()
		}
	})
	maps.DeleteFunc(all, func(id protocol.BrokerID, _ answer) bool { return img.Broker(id) == nil })
	for i, b := range brokers {
		a, known := all[b.ID]
		switch {
		case failures[i] != nil:
			s.o.Logger.Debug("a broker has not said whether it writes the object store",
				"broker", b.ID, "error", failures[i])
			a.Writes = false
			silent = append(silent, b.ID)
		case got[i].here() && got[i].Generation != int32(g):
			a, known = got[i], true
			a.History = status.History{}
			silent = append(silent, b.ID)
		default:
			a, known = got[i], true
		}
		if known {
			all[b.ID] = a
		}
	}
	slices.Sort(silent)
	return silent
}

func (s *Store) askBroker(
	ctx, questions context.Context, g prefix.Generation, b *image.Broker, a answer,
) (answer, error) {
	history, err := s.askHistory(questions, b.ID)
	if err != nil {
		return a, err
	}
	// A writer compares itself only with writers. A probe would make a refused broker seem to upload.
	if !history.Writes && s.entered.Load() == int32(g) {
		return a, errors.New("it does not write")
	}
	// A probe shows the store that a broker writes only if that broker writes both before and after it. Otherwise its
	// mount may have changed in between.
	beganWriting := history.Writes && !a.Writes
	if a.incarnation != b.Incarnation || time.Since(a.probed) >= askTimeout || beganWriting {
		found, err := s.findsProbeOf(ctx, b.ID)
		if err == nil && history.Writes {
			history, err = s.askHistory(ctx, b.ID)
		}
		if err != nil {
			return a, err
		}
		a.incarnation, a.probed = b.Incarnation, time.Now()
		a.elsewhere = !found && !sabotage.On(sabotage.StoreTrustsID)
	}
	a.History = history
	a.wroteElsewhere = a.elsewhere && (a.wroteElsewhere || a.Writes)
	return a, nil
}

func (s *Store) askHistory(ctx context.Context, broker protocol.BrokerID) (status.History, error) {
	resp, err := s.o.Ask(ctx, broker, status.Request{Op: status.TellHistory, Incarnation: s.o.Incarnation.String()})
	if err != nil {
		return status.History{}, err
	}
	if resp.History == nil {
		return status.History{}, errors.New("it has not read the store yet, or does not know this process")
	}
	return *resp.History, nil
}

// findsProbeOf has another broker write a probe, and looks for it. This broker writes nothing.
func (s *Store) findsProbeOf(ctx context.Context, broker protocol.BrokerID) (found bool, _ error) {
	name := rand.Text()
	if _, err := s.o.Ask(ctx, broker, status.Request{Op: status.WriteProbe, Probe: name}); err != nil {
		return false, err
	}
	probes, err := bucket.ListAll(ctx, s.raw, fmt.Sprintf("%s%d-%s", probesPrefix, broker, name))
	if _, err := s.o.Ask(ctx, broker, status.Request{Op: status.DeleteProbes, Probe: name}); err != nil {
		s.o.Logger.Debug("a broker has left a probe for its next check to delete", "broker", broker, "error", err)
	}
	return len(probes) > 0, err
}

// tellHistory answers status.TellHistory, or returns nil. It answers only its own cluster's processes,
// because a copy's metadata has the original's addresses.
func (s *Store) tellHistory(asker string) *status.History {
	img := s.o.Image()
	if !slices.ContainsFunc(img.Brokers(), func(b *image.Broker) bool { return b.Incarnation.String() == asker }) {
		return nil
	}
	entered := s.entered.Load() // first, because checkRoot resets the two in the other order
	checked := s.checked.Load()
	if checked == nil {
		return nil
	}
	if entered != checked.Generation {
		return checked
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return &status.History{Generation: checked.Generation, Previous: checked.Previous, Writes: s.refusal == nil}
}
