package offsets

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"

	"ottla/group/runtime"
	"ottla/log/timeline"
	"ottla/protocol"
)

// event is one record of a log: an offset, a tombstone, or a transaction's end.
type event struct {
	group  string
	tp     protocol.TopicPartition
	offset protocol.Offset     // -1: a tombstone
	of     protocol.ProducerID // NoProducerID: of no transaction
	ends   bool                // the producer's transaction
	commit bool
}

// meaning is what a log says, worked out from its beginning: what counts and what waits, by "group topic-partition".
type meaning struct {
	counts map[string]protocol.Offset
	waits  map[string]bool
}

func mean(log []event) meaning {
	m := meaning{map[string]protocol.Offset{}, map[string]bool{}}
	written := map[string]int{} // where what counts was written
	waiting := map[protocol.ProducerID]map[string]int{}
	for at, e := range log {
		key := fmt.Sprint(e.group, " ", e.tp)
		switch {
		case e.ends:
			for key, at := range waiting[e.of] {
				if was, ok := written[key]; e.commit && (!ok || at > was) {
					written[key] = at
				}
			}
			delete(waiting, e.of)
		case e.offset < 0:
			delete(written, key)
			for _, w := range waiting {
				delete(w, key)
			}
		case e.of < 0:
			written[key] = at
		default:
			if waiting[e.of] == nil {
				waiting[e.of] = map[string]int{}
			}
			waiting[e.of][key] = at
		}
	}
	for key, at := range written {
		m.counts[key] = log[at].offset
	}
	for _, w := range waiting {
		for key := range w {
			m.waits[key] = true
		}
	}
	return m
}

var modelGroups, modelTopics = []string{"g", "h"}, []string{"t", "u"}

// found is the same as the store has it, as of an offset; what waits is what readers are told.
func found(s *Store, at protocol.Offset) meaning {
	m := meaning{map[string]protocol.Offset{}, map[string]bool{}}
	for _, group := range modelGroups {
		for tp, c := range s.All(at, group) {
			m.counts[fmt.Sprint(group, " ", tp)] = c.Offset
		}
		for _, topic := range modelTopics {
			for p := range int32(2) {
				tp := protocol.TopicPartition{Topic: topic, Partition: p}
				if s.unstable(at, group, tp, protocol.TopicID{}) {
					m.waits[fmt.Sprint(group, " ", tp)] = true
				}
			}
		}
	}
	return m
}

func randomEvent(r *rand.Rand) event {
	e := event{group: modelGroups[r.IntN(2)], tp: protocol.TopicPartition{Topic: modelTopics[r.IntN(2)], Partition: int32(r.IntN(2))}, offset: protocol.Offset(r.IntN(1000)), of: protocol.NoProducerID}
	switch n := r.IntN(10); {
	case n < 2:
		e.offset = protocol.NoOffset
	case n < 7:
		e.of = protocol.ProducerID(r.IntN(3))
	case n < 9:
		e.of, e.ends, e.commit = protocol.ProducerID(r.IntN(3)), true, r.IntN(2) == 0
	}
	return e
}

func (e event) apply(t *testing.T, s *Store, at int) {
	t.Helper()
	var record runtime.Record
	enc := newEncoder(e.group, 1)
	if e.offset < 0 {
		enc.tombstone(e.tp)
	} else {
		enc.commit(e.tp, Commit{Offset: e.offset, ExpireMs: protocol.NoTimestamp})
	}
	record = enc.records[0]
	var err error
	switch {
	case e.ends:
		s.ApplyEnd(e.of, e.commit)
	case e.of < 0:
		_, err = s.Apply(protocol.Offset(at), record.Key, record.Value)
	default:
		_, err = s.ApplyPending(protocol.Offset(at), e.of, record.Key, record.Value)
	}
	if err != nil {
		t.Fatal(err)
	}
	clear(record.Key) // lent
	clear(record.Value)
}

// TestAgainstTheLog applies random records, takes some of them back, and compares with what the log says, read from its beginning.
func TestAgainstTheLog(t *testing.T) {
	for seed := range uint64(40) {
		r := rand.New(rand.NewPCG(seed, 3))
		tl := timeline.New()
		s := New(tl)
		tl.Mark(0)
		var log []event
		committed := 0
		marks := []int{0}
		for range 100 {
			for range 1 + r.IntN(3) {
				e := randomEvent(r)
				e.apply(t, s, len(log))
				log = append(log, e)
			}
			switch last := marks[len(marks)-1]; r.IntN(4) {
			case 0: // the append fails
				tl.Revert(int64(last))
				log = log[:last]
			default:
				tl.Mark(int64(len(log)))
				marks = append(marks, len(log))
			}
			if r.IntN(3) == 0 {
				committed = marks[len(marks)-1-r.IntN(min(len(marks), 3))]
				committed = max(committed, int(tl.Committed()))
				tl.Forget(int64(committed))
			}
			now, then := mean(log), mean(log[:committed])
			maps.Copy(then.waits, now.waits) // readers are told of both
			if got := found(s, protocol.Offset(committed)); !maps.Equal(got.counts, then.counts) || !maps.Equal(got.waits, then.waits) {
				t.Fatalf("seed %d, as of %d of %d:\n%v\nthe log says\n%v", seed, committed, len(log), got, then)
			}
			if got := found(s, protocol.Offset(len(log))); !maps.Equal(got.counts, now.counts) {
				t.Fatalf("seed %d, at the end:\n%v\nthe log says\n%v", seed, got, now)
			}
			for _, group := range modelGroups {
				if waits := s.Waits(group); waits != anyOf(now.waits, group) {
					t.Fatalf("seed %d: group %s waits: %t", seed, group, waits)
				}
			}
		}
	}
}

func anyOf(waits map[string]bool, group string) bool {
	for key := range waits {
		if key[:len(group)+1] == group+" " {
			return true
		}
	}
	return false
}
