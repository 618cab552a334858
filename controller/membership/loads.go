package membership

import (
	"context"
	"iter"
	"maps"
	"sync"
	"time"

	"ottla/controller/decide"
	"ottla/controller/image"
	"ottla/controller/placement"
	"ottla/internal/base/retry"
	"ottla/protocol"
)

// sampleInterval gives the balancer two samples in the minute that it waits before it moves anything.
const sampleInterval = 30 * time.Second

// partitionSizes yields the partitions that a broker leads, with their sizes in bytes.
type partitionSizes = iter.Seq2[protocol.TopicIDPartition, int64]

// SampleLoads measures size and write rate of the partitions that the broker leads, until ctx ends.
// Heartbeats report the changes to the active controller, which balances by them.
func (m *Member) SampleLoads(ctx context.Context, sizes func() iter.Seq2[protocol.TopicIDPartition, int64]) error {
	for retry.Sleep(ctx, sampleInterval) {
		if len(m.image().Brokers()) > 1 && m.loads.sample(time.Now(), sizes()) && m.Peers.leads() {
			m.self.Wake() // the active controller's own broker sends no periodic heartbeats
		}
	}
	return nil
}

// Loads returns the size step and the rate step (placement.Step) of each sampled partition.
func (m *Member) Loads() map[protocol.TopicPartition][]byte { return m.loads.steps(m.image()) }

// loadReporter tracks which loads the active controller has yet to hear. It is safe for concurrent use.
type loadReporter struct {
	mu         sync.Mutex
	sampled    time.Time
	known      map[protocol.TopicIDPartition]*load
	unreported map[protocol.TopicIDPartition]*load
	sent       []decide.PartitionLoad // in the heartbeat that is in flight
	receiver   loadReceiver
}

type load struct {
	decide.PartitionLoad
	size int64
	rate float64 // moving average, in bytes per second

	measured bool // there have been two samples, so rate is known
}

// loadReceiver is the controller process that has received the reported loads.
type loadReceiver struct {
	node  protocol.BrokerID
	epoch protocol.BrokerEpoch
}

func receiverIn(img *image.Image) loadReceiver {
	r := loadReceiver{node: img.ControllerID()}
	if b := img.Broker(r.node); b != nil {
		r.epoch = b.Epoch
	}
	return r
}

func newLoadReporter() *loadReporter {
	return &loadReporter{
		known: map[protocol.TopicIDPartition]*load{}, unreported: map[protocol.TopicIDPartition]*load{},
	}
}

// sample records the current sizes, and returns whether there is anything to report.
func (r *loadReporter) sample(now time.Time, sizes partitionSizes) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	elapsed := now.Sub(r.sampled).Seconds()
	r.sampled = now
	next := make(map[protocol.TopicIDPartition]*load, len(r.known))
	for tp, size := range sizes {
		l := r.known[tp]
		if l == nil {
			// One sample gives no rate. Until the next one the controller keeps the previous leader's
			// figures: a rate of 0 would make it move more partitions to this broker.
			l = &load{size: size}
			l.TopicIDPartition, l.Size = tp, placement.Step(size)
			next[tp] = l
			continue
		}
		// Retention hides growth from one sample; the following samples correct the average.
		rate := float64(max(0, size-l.size)) / elapsed
		if l.measured {
			rate = (l.rate + rate) / 2
		}
		steps := decide.Load{Size: stableStep(l.Size, size), Rate: stableStep(l.Rate, int64(rate))}
		if steps != l.Load || !l.measured && steps != (decide.Load{}) {
			r.unreported[tp] = l
		}
		l.Load, l.size, l.rate, l.measured = steps, size, rate, true
		next[tp] = l
	}
	r.known = next
	return len(r.unreported) > 0
}

// stableStep returns the step of amount, or the previous step if the two are adjacent. Otherwise an
// amount near the border between two steps would be reported again and again.
func stableStep(previous byte, amount int64) byte {
	if step := placement.Step(amount); previous == 0 || step == 0 || step > previous+1 || step+1 < previous {
		return step
	}
	return previous
}

// nextReport returns the loads for the next heartbeat. A new active controller gets all of them.
func (r *loadReporter) nextReport(img *image.Image) []decide.PartitionLoad {
	r.mu.Lock()
	defer r.mu.Unlock()
	if receiver := receiverIn(img); receiver != r.receiver {
		r.receiver = receiver
		maps.Copy(r.unreported, r.known)
	}
	r.sent = nil
	for _, l := range r.unreported {
		if r.sent = append(r.sent, l.PartitionLoad); len(r.sent) == decide.MostLoads {
			break
		}
	}
	return r.sent
}

// acknowledge marks the last report as received, and returns whether more is left to report.
func (r *loadReporter) acknowledge() (more bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, sent := range r.sent {
		if l := r.unreported[sent.TopicIDPartition]; l != nil && l.PartitionLoad == sent {
			delete(r.unreported, sent.TopicIDPartition)
		}
	}
	r.sent = nil
	return len(r.unreported) > 0
}

// pending reports whether nextReport would return anything.
func (r *loadReporter) pending(img *image.Image) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.unreported) > 0 || len(r.known) > 0 && r.receiver != receiverIn(img)
}

func (r *loadReporter) steps(img *image.Image) map[protocol.TopicPartition][]byte {
	r.mu.Lock()
	defer r.mu.Unlock()
	all := make(map[protocol.TopicPartition][]byte, len(r.known))
	for tp, l := range r.known {
		if t := img.TopicByID(tp.ID); t != nil {
			all[protocol.TopicPartition{Topic: t.Name, Partition: tp.Partition}] = []byte{l.Size, l.Rate}
		}
	}
	return all
}
