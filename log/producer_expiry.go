package log

import (
	"cmp"
	"log/slog"
	"maps"
	"slices"
	"sync"

	"ottla/log/batch"
	"ottla/log/producer"
	"ottla/protocol"
)

// expireProducers forgets the producers that have been silent for producer.id.expiration.ms. While the
// store has more than StoreOptions.MaxProducers, the logs with more than an equal share of that halve the
// time, down to producer.RetryWindowMs. It skips logs that are not loaded yet: they hold no producers.
func (s *Store) expireProducers() {
	var logs []*Log
	total := 0
	for _, l := range s.all() {
		if l.status.loaded.Load() && l.Err() == nil {
			_, left := l.expireProducers(s.producerExpirationMs(l))
			if total += left; left > 0 {
				logs = append(logs, l)
			}
		}
	}
	limit, before := s.options.MaxProducers, total
	if limit == 0 || total <= limit {
		return
	}
	for share, halvings := limit/len(logs), 1; total > limit && len(logs) > 0; halvings++ {
		crowded := logs[:0]
		for _, l := range logs {
			afterMs := max(s.producerExpirationMs(l)>>halvings, producer.RetryWindowMs)
			if l.producerCount() <= share {
				continue
			}
			expired, _ := l.expireProducers(afterMs)
			if total -= expired; afterMs > producer.RetryWindowMs {
				crowded = append(crowded, l)
			}
		}
		logs = crowded
	}
	s.logger.Warn("too many producer ids: idle ones expire before producer.id.expiration.ms; "+
		"look for an application that creates a producer for each record",
		slog.Int("limit", limit), slog.Int("expired", before-total), slog.Int("remaining", total))
}

func (s *Store) producerExpirationMs(l *Log) int64 {
	return cmp.Or(l.Config().ProducerExpirationMs, s.options.ProducerExpiration.Milliseconds())
}

func (l *Log) expireProducers(afterMs int64) (expired, left int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	expired = l.producers.Expire(nowMs(), afterMs)
	return expired, l.producers.Len()
}

func (l *Log) producerCount() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.producers.Len()
}

// refusalMemoryMs is how long a store remembers that a partition has refused a producer id.
const refusalMemoryMs = 60_000

// producerRefusals has the times at which partitions have last refused a new producer id.
type producerRefusals struct {
	mu       sync.Mutex
	lastMs   map[protocol.TopicPartition]int64
	warnedMs int64
}

// forget drops the old refusals, and those from before the clock was set back. The caller holds mu.
func (r *producerRefusals) forget(nowMs int64) {
	maps.DeleteFunc(r.lastMs, func(_ protocol.TopicPartition, ms int64) bool {
		return nowMs-ms >= refusalMemoryMs || ms-nowMs >= refusalMemoryMs
	})
}

// RefusingProducers returns the partitions that have refused a new producer id within the last minute, sorted.
func (s *Store) RefusingProducers() []protocol.TopicPartition {
	r := &s.producerRefusals
	r.mu.Lock()
	defer r.mu.Unlock()
	r.forget(nowMs())
	return slices.SortedFunc(maps.Keys(r.lastMs), func(a, b protocol.TopicPartition) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
}

// admitProducer refuses a new producer id for which the partition has no space. It logs that at most once a
// minute for the store: the client retries, and may report no more than a timeout. The caller holds mu.
func (l *Log) admitProducer(h *batch.Header, strictly bool, nowMs int64) error {
	var err error
	if strictly { // a call through a func value would move h to the heap
		err = l.producers.AdmitStrictly(h, nowMs)
	} else {
		err = l.producers.Admit(h, nowMs)
	}
	if err == nil {
		return nil
	}
	s := l.dir().store
	r := &s.producerRefusals
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.lastMs == nil {
		r.lastMs = map[protocol.TopicPartition]int64{}
	}
	r.lastMs[l.tp] = nowMs
	if nowMs-r.warnedMs >= refusalMemoryMs || nowMs < r.warnedMs {
		r.warnedMs = nowMs
		r.forget(nowMs)
		s.logger.Warn("refusing new producer ids; ottla top names the application that creates a producer for each record",
			slog.String("partition", l.tp.String()), slog.Any("error", err))
	}
	return err
}
