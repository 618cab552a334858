package copier

import (
	"context"
	"fmt"
	"slices"
	"time"

	"ottla/internal/base/retry"
	"ottla/internal/meta/mirror/api"
	"ottla/internal/meta/mirror/state"
	"ottla/protocol"
)

func (p *partition) warning(now time.Time) notice {
	switch recorded := p.topic.Warnings[p.id.Partition]; {
	case p.health.warning.text != "":
		return p.health.warning
	case recorded != "":
		return notice{"recorded", recorded}
	case now.Sub(p.health.throttledUntil) < grace:
		return notice{"quota", api.QuotaWarning}
	}
	return notice{}
}

// warnOfLoss warns if a step, on a log that ended at end, shows that the copy has missed something.
func (p *partition) warnOfLoss(s step, end protocol.Offset, now time.Time) {
	h := &p.health
	switch {
	case end == 0 && p.meter.level.IsZero(): // the copy begins wherever the source does
		h.completeAt = now
	case s.padTo > end:
		h.warning = notice{"retention", fmt.Sprintf(
			"the source deleted offsets %d to %d before they were copied", end, s.padTo-1)}
	case end > 0 && (s.compacted || s.skipTo > end) && h.mayHaveExpired(h.completeAt, now):
		h.warning = notice{"compaction", "the copy was behind for longer than delete.retention.ms, so it may have " +
			"missed tombstones, and keep keys that the source has deleted"}
	}
}

// recordWarnings stores the warnings of losses in the metadata, so that they outlast the leadership.
func (c *Copier) recordWarnings(ctx context.Context) {
	for ; ctx.Err() == nil; retry.Sleep(ctx, inspectEvery) {
		for some := range slices.Chunk(c.unrecordedWarnings(), partitionsPerChange) {
			limited, cancel := context.WithTimeout(ctx, metadataTimeout)
			err := c.link.Submit(limited, state.Change{Warnings: some})
			cancel()
			if err != nil {
				c.link.Logger.Debug("mirror cannot record warnings yet", "error", err) // Progress shows them
				break
			}
		}
	}
}

func (c *Copier) unrecordedWarnings() (warnings []state.Warning) {
	for _, p := range c.all() {
		p.mu.Lock()
		if text := p.health.warning.text; text != "" && text != p.topic.Warnings[p.id.Partition] {
			warnings = append(warnings, state.Warning{Partition: p.id, Text: text})
		}
		p.mu.Unlock()
	}
	return warnings
}
