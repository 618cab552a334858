package log

import "cmp"

// expireProducers forgets the producers that have been silent for producer.id.expiration.ms. It
// skips logs that are not loaded yet: they hold no producers in memory.
func (s *Store) expireProducers() {
	for _, l := range s.all() {
		if !l.loaded.Load() || l.Err() != nil {
			continue
		}
		afterMs := cmp.Or(l.Config().ProducerExpirationMs, s.options.ProducerExpiration.Milliseconds())
		l.mu.Lock()
		l.producers.Expire(nowMs(), afterMs)
		l.mu.Unlock()
	}
}
