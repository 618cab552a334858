package log

// This file serves the restore of a topic from the trash or the backup.

import (
	"ottla/log/batch"
	"ottla/protocol"
)

// SetRestoring marks the partition as being filled by a restore. It then takes only AppendCopied, and has neither
// retention nor compaction.
func (c *Config) SetRestoring() {
	c.Restoring = true
	c.RetentionMs, c.RetentionBytes, c.UntilFinished = -1, -1, false
}

// Copied reports whether the leader copies the batches from elsewhere: from a mirror's source, or for a restore.
func (c Config) Copied() bool { return c.Mirrored() || c.Restoring }

// LatestBatches is producer.State.Latest.
func (l *Log) LatestBatches(
	id protocol.ProducerID, below protocol.Offset,
) (protocol.ProducerEpoch, []batch.Header, error) {
	if err := l.ensureLoaded(); err != nil {
		return protocol.NoProducerEpoch, nil, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	epoch, latest := l.producers.Latest(id, below)
	return epoch, latest, nil
}

// PostponeFirst is producer.State.PostponeFirst. The log must be loaded.
func (l *Log) PostponeFirst(h *batch.Header) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.producers.PostponeFirst(h)
}
