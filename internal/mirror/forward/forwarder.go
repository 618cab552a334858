package forward

import (
	"context"
	"maps"
	"sync"

	"ottla/internal/base/retry"
	"ottla/internal/meta/mirror/state"
	"ottla/internal/mirror/link"
	"ottla/log"
	"ottla/log/batch"
	"ottla/protocol"
)

// Log is a mirrored partition during one leadership of this broker. See replica.MirroredLeader.
type Log interface {
	Offsets() log.Offsets
	Validate(records []byte, h *batch.Header, checker batch.Checker) error
	Expect(h *batch.Header) (protocol.Offset, error)
	AwaitCopied(ctx context.Context, end protocol.Offset) error
	HeaderAt(offset protocol.Offset) (batch.Header, bool, error)
}

// Forwarder takes the produces to one mirror's topics on one broker, until the mirror is deleted.
type Forwarder struct {
	leader    func(protocol.TopicIDPartition) (Log, error)
	askLeader AskLeader
	// topic returns a topic's state, and a channel that is closed when that may have changed.
	topic  func(protocol.TopicID) (*state.Topic, <-chan struct{})
	mirror string
	source sender
	budget *budget
	gaps   gaps

	ctx     context.Context // ends with Run, under mu
	cancel  context.CancelFunc
	running sync.WaitGroup

	mu         sync.Mutex
	draining   bool // no more batches are admitted
	partitions map[protocol.TopicIDPartition]*partition
	streams    map[streamKey]*stream
}

// sender is the way to the source.
type sender interface {
	// send makes one attempt. Once the batch is on the wire, it waits for the response even if ctx ends.
	send(ctx context.Context, t *state.Topic, partition int32, records []byte) outcome
	relink(*link.Link)
	dropIdle()
	close()
}

// partition is guarded by Forwarder.mu.
type partition struct {
	sending int // batches that are queued for the source, or await its response
	ledger  ledger
}

// New returns a Forwarder that keeps at most budgetBytes of batches. Run must follow if Produce is called.
func New(
	l *link.Link, budgetBytes int64, leader func(protocol.TopicIDPartition) (Log, error), askLeader AskLeader,
) *Forwarder {
	f := &Forwarder{
		leader: leader, askLeader: askLeader, mirror: l.Mirror.Name, budget: newBudget(budgetBytes),
		partitions: map[protocol.TopicIDPartition]*partition{}, streams: map[streamKey]*stream{},
	}
	f.topic = func(id protocol.TopicID) (*state.Topic, <-chan struct{}) {
		img, changed := l.Image()
		return img.MirroredTopic(id), changed
	}
	f.ctx, f.cancel = context.WithCancel(context.Background())
	f.source = newRouter(f.ctx, l)
	return f
}

// Run frees what is no longer used. When ctx ends, it fails the unfinished batches with errors that clients retry.
func (f *Forwarder) Run(ctx context.Context) {
	for retry.Sleep(ctx, idleTimeout) {
		f.source.dropIdle()
		f.dropUnused()
		f.gaps.forget()
	}
	f.mu.Lock()
	f.cancel()
	f.mu.Unlock()
	f.running.Wait()
	f.source.close()
}

// Relink has later requests use the addresses and the login of an altered mirror. Those on the wire are not disturbed.
func (f *Forwarder) Relink(l *link.Link) { f.source.relink(l) }

// Drain refuses further batches, and waits until the others are answered or ctx ends. The copier must still run.
func (f *Forwarder) Drain(ctx context.Context) {
	f.mu.Lock()
	f.draining = true
	f.mu.Unlock()
	answered := make(chan struct{})
	go func() {
		f.running.Wait()
		close(answered)
	}()
	select {
	case <-answered:
	case <-ctx.Done():
	}
}

func (f *Forwarder) dropUnused() {
	f.mu.Lock()
	defer f.mu.Unlock()
	maps.DeleteFunc(f.streams, func(_ streamKey, s *stream) bool { return s.unused() })
	maps.DeleteFunc(f.partitions, func(id protocol.TopicIDPartition, _ *partition) bool {
		t, _ := f.topic(id.ID)
		return !t.Mirrored()
	})
}

// Busy reports whether a batch is still on its way to the source. If it is false after the link's image has shown
// Promoting, nothing is sent until the topic is Forwarding again.
func (f *Forwarder) Busy(id protocol.TopicIDPartition) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	p := f.partitions[id]
	return p != nil && p.sending > 0
}

// ForeignEnd returns the offset after the source's last record that this broker has not forwarded, or -1 if it is
// unknown. sourceEnd is a high watermark of the source, however old, or -1. A forward whose offset never became
// known counts as foreign, which only delays a promotion.
func (f *Forwarder) ForeignEnd(id protocol.TopicIDPartition, sourceEnd protocol.Offset) protocol.Offset {
	f.mu.Lock()
	defer f.mu.Unlock()
	l := &f.partition(id).ledger
	l.observe(sourceEnd)
	return l.foreignEnd
}

// partition is called under mu.
func (f *Forwarder) partition(id protocol.TopicIDPartition) *partition {
	p := f.partitions[id]
	if p == nil {
		p = &partition{ledger: newLedger()}
		f.partitions[id] = p
	}
	return p
}
