package log

import (
	"cmp"
	"log/slog"

	"ottla/log/producer"
)

// expireProducers forgets the producers that have been silent for producer.id.expiration.ms. While the
// store has more than StoreOptions.MaxProducers, the logs with more than an equal share of that halve the
// time, down to producer.RetryWindowMs. It skips logs that are not loaded yet: they hold no producers.
func (s *Store) expireProducers() {
	var logs []*Log
	total := 0
	for _, l := range s.all() {
		if l.loaded.Load() && l.Err() == nil {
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

// warnOfRefusedProducer logs that a new producer id was refused, at most once a minute for the store. Its
// client retries, and may report no more than a timeout.
func (l *Log) warnOfRefusedProducer(cause error, nowMs int64) {
	const intervalMs = 60_000
	s := l.dir().store
	last := s.producerWarnedMs.Load()
	if (nowMs-last >= intervalMs || nowMs < last) && s.producerWarnedMs.CompareAndSwap(last, nowMs) {
		s.logger.Warn("refusing new producer ids; look for an application that creates a producer for each record",
			slog.String("partition", l.tp.String()), slog.Any("error", cause))
	}
}
