package delivery

import (
	"context"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/group/share/queue"
	"ottla/group/share/state"
	"ottla/protocol"
)

// errUnloaded drops a partition that may be loaded again at once. Clients do not see it.
var errUnloaded = errors.New("the share partition was unloaded")

// partition is one share partition in one leadership of its log. It is loading while machine and err
// are nil, and dropped once err is set. A dropped partition never serves again.
type partition struct {
	m       *Manager
	key     state.Key
	log     Log
	since   protocol.LeaderEpoch // log.Offsets.FirstEpoch of the leadership
	configs configCache
	ctx     context.Context // ends when the partition is dropped
	cancel  context.CancelFunc
	woken   atomic.Bool // a goroutine is about to run handleEvent

	// reading is held from NextOffset to Acquire, so that two fetches do not read the same batches. It
	// is taken before mu.
	reading sync.Mutex
	// largeRecords says that the latest leased record was large, so the next probably is.
	largeRecords atomic.Bool

	// mu guards the following. It is never held across I/O.
	mu      sync.Mutex
	machine *queue.Machine
	err     error
	config  *groupConfig // as the machine knows it
	// logStart and logEnd are the bounds that the machine knows.
	logStart, logEnd protocol.Offset
	// frontier is the offset after the highest one that this machine has handed out.
	frontier protocol.Offset
	scanning bool
	usedAt   time.Time // of the last request
	warnedAt time.Time // of the last log line about a failed read
	totals   queue.Totals
	tiered   tieredReads
	leases   leaseWaiting
	claim    letterClaim
	storage
	waiting
}

func newPartition(m *Manager, key state.Key, l Log) *partition {
	p := &partition{m: m, key: key, log: l, since: l.Offsets().FirstEpoch, usedAt: time.Now()}
	p.configs.topic = key.TopicID
	p.ctx, p.cancel = context.WithCancel(m.ctx)
	return p
}

func (p *partition) id() protocol.TopicIDPartition { return partitionOf(p.key) }

// topic returns the topic's name, or its id if it has been deleted.
func (p *partition) topic() string {
	if t, ok := p.m.o.Cluster().TopicByID(p.key.TopicID); ok {
		return t.Name
	}
	return p.key.TopicID.String()
}

func (p *partition) warn(message string, args ...any) {
	p.m.o.Logger.Warn(message, append([]any{
		"group", protocol.Printable(p.key.Group), "topic", p.topic(), "partition", p.key.Partition,
	}, args...)...)
}

// update applies an event to the machine, unless there is none, and carries out its effects.
func (p *partition) update(event func(now int64)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if now := time.Now(); p.refresh(now) {
		event(now.UnixMilli())
		p.settle(now)
		p.signal()
	}
}

// Wake implements purgatory.Waker for the partition's alarms.
func (p *partition) Wake() {
	if !p.woken.Swap(true) {
		go func() {
			p.woken.Store(false)
			p.handleEvent()
		}()
	}
}

// handleEvent reacts to a deadline, to new records and to changed metadata.
func (p *partition) handleEvent() {
	// Leader may load a log, so it is asked outside the lock.
	l, err := p.m.o.Leader(p.id())
	p.mu.Lock()
	defer p.mu.Unlock()
	p.timer.stop()
	p.growth.stop()
	now := time.Now()
	switch {
	case err != nil:
		p.drop(err)
	case l != p.log:
		p.drop(errUnloaded)
	case p.refresh(now):
		p.machine.Tick(now.UnixMilli())
		p.settle(now)
		p.signal()
		if !p.retryAt.IsZero() && !now.Before(p.retryAt) {
			p.retryAt = time.Time{}
			p.wakeStalled() // they ask for the confirmation again
		}
		p.checkIdle(now)
	}
}

// refresh tells the machine about the log and the configs. It returns false if there is no machine.
// The caller holds mu, and calls settle afterwards.
func (p *partition) refresh(now time.Time) bool {
	if p.machine == nil {
		return false
	}
	changed := false
	if config := p.configs.get(p.m.o.Cluster(), p.key.Group); config != p.config {
		p.config, changed = config, true
		p.machine.Configure(now.UnixMilli(), config.Settings)
		p.growth.stop() // the isolation level decides which list it watches
	}
	if p.list = p.log.Waiters(); p.config.ReadCommitted {
		p.list = p.log.StableWaiters()
	}
	p.mark = p.list.Mark() // before the offsets, so that no growth is missed
	offsets := p.log.Offsets()
	switch {
	case offsets.Epoch == protocol.NoLeaderEpoch:
		p.drop(kerr.NotLeaderForPartition)
		return false
	case offsets.FirstEpoch != p.since: // another broker may have led in between
		p.drop(errUnloaded)
		return false
	}
	p.epochs.Leader = offsets.Epoch // a write's epoch is at least that of its records; see checkTruncation
	if end := p.config.end(offsets); changed || offsets.LogStart != p.logStart || end != p.logEnd {
		p.logStart, p.logEnd = offsets.LogStart, end
		p.machine.SetLog(now.UnixMilli(), p.logStart, p.logEnd)
		p.signal()
	}
	return true
}

// settle starts the work that the machine asks for, and sets the alarms. The caller holds mu.
func (p *partition) settle(now time.Time) {
	p.startWrites(now)
	p.startDeadLetters()
	p.startScan(now)
	p.collectTotals()
	next := now.Add(p.checkInterval())
	if deadline := p.machine.Deadline(); deadline < next.UnixMilli() {
		next = time.UnixMilli(deadline)
	}
	if !p.retryAt.IsZero() && p.retryAt.Before(next) {
		next = p.retryAt
	}
	p.timer.setBy(p.m.timers, p, next)
	// A queue follows its log even without fetches, so that records expire and are counted.
	if !p.growth.armed && (len(p.fetches) > 0 || p.config.Scans()) {
		p.growth.watch(p.m.timers, p, p.list, p.mark)
	}
}

func (p *partition) collectTotals() {
	t := p.machine.TakeTotals()
	if t == (queue.Totals{}) {
		return
	}
	if isRedrivePosition(p.key.Group) {
		return // dead letters that age out without a redrive are no loss
	}
	p.m.totals.add(&t)
	p.totals.DeadLettered += t.DeadLettered
	p.totals.Malformed += t.Malformed
	if t.LostToRetention > 0 && p.totals.LostToRetention == 0 {
		p.warn("records were deleted before a share group finished them: raise the topic's retention, or add consumers",
			"records", t.LostToRetention, "log_start_offset", p.logStart)
	}
	p.totals.LostToRetention += t.LostToRetention
}

const (
	// idleCheck is the longest time between two events of a partition.
	idleCheck = time.Minute
	// idleTimeout is how long a partition stays in memory without requests.
	idleTimeout = 5 * time.Minute
)

// checkInterval is shorter while callers of AwaitReady wait, because a reset may give them records. The caller
// holds mu.
func (p *partition) checkInterval() time.Duration {
	if p.leases.waiters.Len() > 0 {
		return idleLease
	}
	return idleCheck
}

// unloadWhenIdle lets the next idle check unload a partition that no client uses by then.
func (p *partition) unloadWhenIdle() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.machine == nil {
		p.usedAt = time.Time{}
	}
}

// isRedrivePosition reports whether a share group only holds the position of `ottla queue redrive`.
func isRedrivePosition(group string) bool { return strings.HasPrefix(group, protocol.RedrivePrefix) }

// checkIdle unloads a partition that is not used. One with a backlog or a TTL stays while there is
// space, so that its metrics are exported and its records expire. The resumer loads it again when it
// has work to do. The caller holds mu.
func (p *partition) checkIdle(now time.Time) {
	if now.Sub(p.confirmedAt) >= p.checkInterval() {
		p.confirm(now) // its group may have been deleted or reset
	}
	if now.Sub(p.usedAt) < idleTimeout || len(p.fetches) > 0 || p.leases.waiters.Len() > 0 || p.writes > 0 {
		return
	}
	counts := p.machine.Counts(now.UnixMilli())
	if counts.InFlight > 0 || counts.DeadLettering > 0 {
		return
	}
	crowded := p.m.loadedCount() > p.m.o.MaxPartitions*3/4
	if crowded || counts.Lag == 0 && !p.config.expires() || isRedrivePosition(p.key.Group) {
		p.drop(errUnloaded)
	}
}

// drop takes the partition out of service. Its waiting fetches get err, or load it again after
// errUnloaded. The caller holds mu.
func (p *partition) drop(err error) {
	if p.err != nil {
		return
	}
	p.err = err
	p.cancel()
	p.m.forget(p)
	p.timer.stop()
	p.growth.stop()
	if p.machine != nil {
		p.collectTotals()
		p.machine.Close()
		p.machine = nil
		p.m.batches.forget(p)
	}
	for _, a := range p.answers {
		a.done(kerr.NotLeaderForPartition)
	}
	p.answers = nil
	p.wakeAll()
	p.leases.wakeAll()
}
