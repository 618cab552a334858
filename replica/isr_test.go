package replica

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"ottla/controller/image"
	"ottla/protocol"
)

// model is the rule of the high watermark in its plainest form: maps of ends, two sets, and the highest committed offset ever seen.
type model struct {
	ends      map[protocol.BrokerID]protocol.Offset // absent: unknown
	then      map[protocol.BrokerID]protocol.Offset // the leader's end when these were told
	near      map[protocol.BrokerID]bool            // those that are about to join
	set, asks []protocol.BrokerID                   // committed, and proposed
	need      int
	high      protocol.Offset
}

func (m *model) advance() {
	if len(m.set) < m.need {
		return
	}
	lowest := m.ends[1]
	for _, b := range slices.Concat(m.set, m.asks, slices.Collect(maps.Keys(m.near))) {
		end, known := m.ends[b]
		if !known {
			return
		}
		lowest = min(lowest, end)
	}
	m.high = max(m.high, lowest)
}

func everybody(protocol.BrokerID) bool { return true }

// TestHighWatermarkIsLowestEndOfMaximalSet runs random histories of one leadership against the model.
func TestHighWatermarkIsLowestEndOfMaximalSet(t *testing.T) {
	all := []protocol.BrokerID{1, 2, 3, 4, 5}
	now := time.Unix(0, 0)
	for seed := range uint64(300) {
		rng := rand.New(rand.NewPCG(seed, 1))
		var s isrState
		m := model{ends: map[protocol.BrokerID]protocol.Offset{1: 0}, then: map[protocol.BrokerID]protocol.Offset{}, near: map[protocol.BrokerID]bool{}}
		state := image.Partition{Replicas: all}
		decide := func(newEpoch bool) {
			state.ISR = []protocol.BrokerID{1}
			for _, b := range all[1:] {
				if rng.IntN(2) == 0 {
					state.ISR = append(state.ISR, b)
				}
				if newEpoch {
					delete(m.ends, b)
				}
				if newEpoch || slices.Contains(state.ISR, b) {
					delete(m.near, b)
				}
			}
			state.PartitionEpoch++
			minInSync := 1 + rng.IntN(7)
			m.need, m.set, m.asks = min(minInSync, len(all)), state.ISR, nil
			s.update(1, &state, int32(minInSync), newEpoch)
		}
		decide(true)
		s.begin(0, 0, now)
		for step := range 100 {
			switch rng.IntN(6) {
			case 0:
				decide(false)
			case 1, 2:
				m.ends[1] += protocol.Offset(rng.IntN(4))
				s.raiseLeaderEnd(m.ends[1])
				s.raiseLeaderEnd(m.ends[1] - 1)
			case 3:
				if set, differs := s.propose(0, now, everybody); differs {
					m.asks = nil
					for _, b := range set {
						m.asks = append(m.asks, b.Broker)
						if !slices.Contains(m.set, b.Broker) && m.ends[b.Broker] < m.high {
							t.Fatalf("seed %d, step %d: %d is to join at %d, committed is %d", seed, step, b.Broker, m.ends[b.Broker], m.high)
						}
					}
				}
			default:
				b := all[1+rng.IntN(4)]
				_, known := m.ends[b]
				m.ends[b] = protocol.Offset(rng.IntN(int(m.ends[1]) + 1))
				if delete(m.near, b); !slices.Contains(m.set, b) && (m.ends[b] == m.ends[1] || known && m.ends[b] >= m.then[b]) {
					m.near[b] = true
				}
				m.then[b] = m.ends[1]
				s.recordOffset(b, 1, m.ends[b], m.ends[1], now)
			}
			before := s.highWatermark
			from, to := s.advanceHighWatermark()
			m.advance()
			if from != before || to != s.highWatermark || to != m.high || to < from {
				t.Fatalf("seed %d, step %d: from %d to %d, model %d", seed, step, from, to, m.high)
			}
			if s.hasMinISR() != (len(m.set) >= m.need) {
				t.Fatalf("seed %d, step %d: enough %v with %d of %d", seed, step, s.hasMinISR(), len(m.set), m.need)
			}
		}
	}
}

// TestFewReplicasNeedNoMore: as in Kafka, a topic of one replica takes acks=all whatever min.insync.replicas says.
func TestFewReplicasNeedNoMore(t *testing.T) {
	var s isrState
	s.update(1, &image.Partition{Replicas: []protocol.BrokerID{1}, ISR: []protocol.BrokerID{1}}, 2, true)
	if !s.hasMinISR() {
		t.Error("one replica of one is not enough")
	}
	s.update(1, &image.Partition{Replicas: []protocol.BrokerID{1, 2, 3}, ISR: []protocol.BrokerID{1}}, 2, true)
	if s.hasMinISR() {
		t.Error("one replica of three is enough where two are wanted")
	}
}

func members(set []Member) (out []protocol.BrokerID) {
	for _, m := range set {
		out = append(out, m.Broker)
	}
	return out
}

// TestWhoIsInSync follows one leadership through what changes its set.
func TestWhoIsInSync(t *testing.T) {
	began := time.Unix(0, 0)
	at := func(s int) time.Time { return began.Add(time.Duration(s) * time.Second) }
	state := image.Partition{Replicas: []protocol.BrokerID{1, 2, 3}, ISR: []protocol.BrokerID{1, 2}, PartitionEpoch: 7}
	var s isrState
	s.update(1, &state, 1, true)
	s.begin(10, 10, at(0))
	want := func(what string, now int, want ...protocol.BrokerID) {
		t.Helper()
		set, differs := s.propose(10, at(now-30), everybody)
		if differs != (want != nil) || !slices.Equal(members(set), want) {
			t.Errorf("%s: %v, %v; want %v", what, members(set), differs, want)
		}
	}
	want("at the beginning", 0)
	s.recordOffset(2, 1, 10, 10, at(1))
	s.recordOffset(3, 1, 9, 10, at(1))
	want("3 lacks what is committed", 1)
	s.recordOffset(3, 1, 10, 10, at(2))
	want("3 has everything", 2, 2, 3)
	want("while that is proposed", 2)
	s.raiseLeaderEnd(11)
	s.recordOffset(2, 1, 11, 11, at(3))
	if _, to := s.advanceHighWatermark(); to != 10 {
		t.Errorf("high watermark %d without one who may be in sync by now", to)
	}
	state.ISR, state.PartitionEpoch = []protocol.BrokerID{1, 2, 3}, 8
	s.update(1, &state, 1, false)
	s.recordOffset(3, 1, 11, 11, at(3))
	if _, to := s.advanceHighWatermark(); to != 11 {
		t.Errorf("high watermark %d", to)
	}
	// 2 falls behind, but goes on; 3 hangs.
	for n := 4; n < 40; n++ {
		s.raiseLeaderEnd(protocol.Offset(8 + n))
		s.recordOffset(2, 1, protocol.Offset(7+n), protocol.Offset(8+n), at(n))
	}
	want("3 was not heard of for 30 s", 40, 2)
	state.ISR, state.PartitionEpoch = []protocol.BrokerID{1, 2}, 9
	s.update(1, &state, 1, false)
	if s.recordOffset(3, 0, 100, 47, at(40)) || s.recordOffset(9, 1, 100, 47, at(40)) {
		t.Error("an earlier process, or a stranger, was heard")
	}
}

// Who comes back has all that there was when its last process told its end. That may have been gigabytes ago.
func TestNobodyWaitsForWhoHasJustComeBack(t *testing.T) {
	now := time.Unix(0, 0)
	state := image.Partition{Replicas: []protocol.BrokerID{1, 2}, ISR: []protocol.BrokerID{1, 2}}
	var s isrState
	s.update(1, &state, 1, true)
	s.recordOffset(2, 7, 10, 10, now)
	state.ISR, state.PartitionEpoch = state.ISR[:1], 1
	s.update(1, &state, 1, false)
	s.recordOffset(2, 8, 10, 1000, now)
	s.raiseLeaderEnd(1000)
	if _, high := s.advanceHighWatermark(); high != 1000 {
		t.Errorf("committed up to %d of 1000", high)
	}
}
