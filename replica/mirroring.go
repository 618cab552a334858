package replica

import (
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/log"
	"ottla/protocol"
)

// logConfig returns the configuration of one partition of the topic.
func (t *topicSettings) logConfig(partition int32) log.Config {
	c := t.log
	if m := t.mirrored; m.Mirrored() {
		c.SetMirror(log.Mirror{Name: m.Mirror, Forced: m.Forced, Compacted: m.Compacted[partition]})
	}
	if t.restoring {
		c.SetRestoring()
	}
	return c
}

// configure applies what has to be in force before a leadership of the same image begins.
func (p *Partition) configure(c log.Config) {
	p.configureTiering(&c)
	old := p.log.Config()
	swapChanged := old.Restoring != c.Restoring || old.CompactionPaused != c.CompactionPaused
	if old.Mirror != c.Mirror || old.Diskless != c.Diskless || swapChanged {
		p.log.SetConfig(c)
	}
}

// expectsGaps reports whether the leader appends gaps as a matter of course: those of a compacted source.
func (p *Partition) expectsGaps() bool { return p.log.Config().Copied() && p.log.MayHaveGaps() }

// followSourceStart raises the log start offset to a committed offset, here and on the followers. It stops at
// the position of the topic's table.
func (p *Partition) followSourceStart(to protocol.Offset) error {
	if to = min(to, p.log.HeldFrom()); to <= p.log.LogStartOffset() {
		return nil
	}
	defer p.announceLogStart() // no more records may come
	return p.log.AdvanceLogStart(to)
}

// committedSourceStart returns how far the high watermark lets the log start offset follow a mirror's source.
func (p *Partition) committedSourceStart() protocol.Offset {
	p.mu.Lock()
	defer p.mu.Unlock()
	return min(p.sourceStart, protocol.Offset(p.highWatermark.Load()))
}

// checkCopiedUpTo returns an error if a local batch may lie below end. The newest image shows a promotion
// before the log accepts such a batch.
func (p *Partition) checkCopiedUpTo(end protocol.Offset) error {
	t, tp := p.manager.Newest().MirroredTopic(p.log.TopicID()), p.log.TopicPartition()
	switch {
	case t == nil || t.Forced:
	case t.Mirrored(), int(tp.Partition) < len(t.Ends) && end <= t.Ends[tp.Partition].Offset:
		return nil
	}
	return protocol.Errorf(kerr.NotLeaderForPartition, "%s was promoted before offset %d was known to be copied",
		tp, end-1)
}

// broadcast wakes all goroutines that wait for an event. The zero value is ready.
type broadcast struct {
	mu      sync.Mutex
	waiting chan struct{}
}

// next returns a channel that the next notify closes.
func (b *broadcast) next() <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.waiting == nil {
		b.waiting = make(chan struct{})
	}
	return b.waiting
}

func (b *broadcast) notify() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.waiting != nil {
		close(b.waiting)
		b.waiting = nil
	}
}
