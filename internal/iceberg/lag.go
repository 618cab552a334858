package iceberg

// This file measures lag at the leaders, so that it is known even if no committer works.

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"ottla/controller/image"
	"ottla/internal/base/retry"
	"ottla/internal/iceberg/export"
	"ottla/internal/storage/status"
	"ottla/protocol"
	"ottla/protocol/config"
)

const (
	lagPeriod = 5 * time.Second
	// overdueAfter is added to the commit interval.
	overdueAfter = 2 * time.Minute
	maxArrivals  = 32
)

type lagMonitor struct {
	mu     sync.Mutex
	topics map[protocol.TopicID]*topicLag
}

// topicLag follows the partitions of a topic that this broker leads. They take turns, so only their sum tells a
// backfill from a table that is stuck or too slow.
type topicLag struct {
	partitions map[int32]*partitionLag
	lowest     int64 // the sum at improved
	improved   time.Time
}

type partitionLag struct {
	arrivals  []arrival // of the records that the table lacks
	heldSince time.Time
}

// arrival says when the records between the previous arrival and end were first seen.
type arrival struct {
	end protocol.Offset
	at  time.Time
}

// sample is a partition at one moment.
type sample struct {
	partition      int32
	position, end  protocol.Offset
	holdsRetention bool
}

func (s *Service) monitorLag() {
	for retry.Sleep(s.ctx, lagPeriod) {
		s.measureLag()
	}
}

func (s *Service) measureLag() (all []status.TablePartition) {
	s.mu.Lock()
	ids := slices.Collect(maps.Keys(s.topics))
	s.mu.Unlock()
	if len(ids) == 0 {
		return nil
	}
	img, interval, samples := s.image.Load(), s.interval(), map[*image.Topic][]sample{}
	for _, id := range ids {
		if t := img.TopicByID(id); modeOf(img, id) != config.TableDisabled {
			samples[t] = s.sample(img, t)
		}
	}
	s.lags.mu.Lock()
	defer s.lags.mu.Unlock()
	before := s.lags.topics
	s.lags.topics = make(map[protocol.TopicID]*topicLag, len(samples))
	for t, led := range samples {
		s.lags.topics[t.ID] = cmp.Or(before[t.ID], new(topicLag))
		all = append(all, s.lags.topics[t.ID].update(t.Name, led, time.Now(), interval)...)
	}
	slices.SortStableFunc(all, func(a, b status.TablePartition) int { return cmp.Compare(a.Topic, b.Topic) })
	return all
}

// sample leaves out the partitions that fail. The tools show them as unknown, and the committer reports the cause.
func (s *Service) sample(img *image.Image, t *image.Topic) (led []sample) {
	for i, p := range t.Partitions {
		if p.Leader != s.o.Broker {
			continue
		}
		l, err := s.o.Leader(t.ID, int32(i))
		if err != nil {
			continue
		}
		o, err := l.Offsets()
		if err != nil {
			continue
		}
		if from, err := export.Resume(l, o, img.Table(t.ID).Position(int32(i))); err == nil {
			led = append(led, sample{int32(i), max(from.Offset, o.LogStart), o.LastStable, l.HoldsRetention()})
		}
	}
	return led
}

func (t *topicLag) update(topic string, led []sample, now time.Time, interval time.Duration) []status.TablePartition {
	before, out := t.partitions, make([]status.TablePartition, len(led))
	t.partitions = make(map[int32]*partitionLag, len(led))
	var sum int64
	var longest time.Duration
	for i, s := range led {
		p := cmp.Or(before[s.partition], new(partitionLag))
		t.partitions[s.partition] = p
		waited := p.update(s, now)
		out[i] = status.TablePartition{
			Topic: topic, Partition: s.partition, Offset: int64(s.position),
			LagRecords: int64(max(s.end-s.position, 0)), LagMs: waited.Milliseconds(),
			HoldsRetention: min(waited, now.Sub(p.heldSince)) > interval+2*lagPeriod,
			Overdue:        waited > interval+overdueAfter,
		}
		sum, longest = sum+out[i].LagRecords, max(longest, waited)
	}
	if sum < t.lowest || longest <= interval {
		t.lowest, t.improved = sum, now
	}
	for i := range out {
		out[i].Overdue = out[i].Overdue && now.Sub(t.improved) > overdueAfter
	}
	return out
}

// update returns how long the oldest record that the table lacks has waited.
func (p *partitionLag) update(s sample, now time.Time) time.Duration {
	if !s.holdsRetention || p.heldSince.IsZero() {
		p.heldSince = now
	}
	if s.position >= s.end {
		p.arrivals = nil
		return 0
	}
	p.arrivals = slices.DeleteFunc(p.arrivals, func(a arrival) bool { return a.end <= s.position })
	if n := len(p.arrivals); n == 0 || p.arrivals[n-1].end < s.end {
		p.arrivals = append(p.arrivals, arrival{s.end, now})
	}
	if len(p.arrivals) > maxArrivals {
		p.coarsen()
	}
	return now.Sub(p.arrivals[0].at)
}

// coarsen joins the two arrivals that together span the least time.
func (p *partitionLag) coarsen() {
	a, best := p.arrivals, 0
	for i := range len(a) - 2 {
		if a[i+2].at.Sub(a[i].at) < a[best+2].at.Sub(a[best].at) {
			best = i
		}
	}
	a[best].end = a[best+1].end
	p.arrivals = slices.Delete(a, best+1, best+2)
}
