package tier

import (
	"cmp"
	"context"
	"log/slog"
	"path"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"ottla/internal/base/async"
	"ottla/internal/meta/trash"
	"ottla/internal/storage/catalog"
	"ottla/internal/storage/diskless/spool"
	"ottla/internal/storage/rewrite"
	"ottla/protocol"
)

// scanInterval is how often Step looks for partitions whose time has come.
const scanInterval = 100 * time.Millisecond

// Manager runs the jobs of all tiered partitions that this broker leads.
type Manager struct {
	o       Options
	ctx     context.Context // ends with Run
	cancel  context.CancelFunc
	woken   chan struct{}
	jobs    sync.WaitGroup
	spool   *spool.Spool
	metrics metrics

	scrubber     scrubber
	pausedChecks atomic.Pointer[sharedChecks] // of the latest verification, between its pages

	// mu guards the fields below and the state of all partitions. Its holder waits for no disk,
	// store or Leader, so replicas may call Lead and Close under their own locks.
	mu         sync.Mutex
	settings   Settings
	partitions []*Partition // in the order of Lead; closed ones leave with the next scan
	nextScan   time.Time
	lanes      [jobKinds]lane
	uploads    uploadLimits
	rewrites   rewriteDebt
	pass       passState
	salvages   salvageQueue
	outages    map[Wait]*outage
}

// New returns a manager. It does nothing until Run or Step is called.
func New(o Options) *Manager {
	if o.Settings == nil {
		o.Settings = func() Settings { return Settings{} }
	}
	if o.Activation == nil {
		o.Activation = func(protocol.TopicID) (int32, protocol.Offset) { return 0, 0 }
	}
	if o.Go == nil {
		o.Go = func(job func()) { go job() }
	}
	if o.OtherBrokers == nil {
		o.OtherBrokers = func() []Rebuilder { return nil }
	}
	o.Logger = cmp.Or(o.Logger, slog.Default())
	m := &Manager{
		o: o, woken: make(chan struct{}, 1), settings: Settings{}.withDefaults(),
		scrubber: scrubber{repairing: make(chan struct{}, 1), rebuilding: make(chan struct{}, 1)},
		outages:  map[Wait]*outage{WaitStore: {}, WaitCatalog: {}},
	}
	m.spool = spool.New(spool.Options{
		Bucket: o.Bucket, Cached: o.Shared, FS: o.FS, Dir: path.Join(o.ScratchDir, rewrite.SpoolDir), Logger: o.Logger,
	})
	m.ctx, m.cancel = context.WithCancel(context.Background())
	m.RegisterMetrics(nil)
	return m
}

// Lead begins the work for a partition, which lasts until the result is closed. It does not block.
func (m *Manager) Lead(l Leadership) *Partition {
	now := time.Now()
	p := &Partition{m: m, lead: l, name: l.Leader.Log().TopicPartition(), began: now, held: l.Held}
	p.ctx, p.cancel = context.WithCancel(m.ctx)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.partitions = append(m.partitions, p)
	p.plan(now)
	m.wake()
	return p
}

// Run calls Step until ctx ends. It then cancels the jobs, waits for them, and returns nil.
func (m *Manager) Run(ctx context.Context) error {
	m.removeScratch()
	defer m.removeScratch()
	timer := time.NewTimer(scanInterval)
	defer timer.Stop()
	for {
		if m.Step(time.Now()) {
			timer.Reset(scanInterval)
		}
		select {
		case <-ctx.Done():
			m.cancel()
			m.jobs.Wait()
			return nil
		case <-m.woken:
		case <-timer.C:
		}
	}
}

func (m *Manager) removeScratch() {
	if m.o.FS != nil && m.o.ScratchDir != "" {
		if err := rewrite.RemoveScratch(m.o.FS, m.o.ScratchDir); err != nil {
			m.o.Logger.Warn("cannot clean up after tiered storage", slog.Any("error", err))
		}
	}
}

// Step starts the jobs that are due and that the limits allow. It does no I/O.
// It returns whether there is any partition or scratch file.
func (m *Manager) Step(now time.Time) bool {
	settings := m.o.Settings().withDefaults()
	m.mu.Lock()
	m.settings = settings
	m.uploads.setRate(settings.CopyBytesPerSecond, now)
	m.rewrites.pay(settings, now)
	if !now.Before(m.nextScan) {
		m.nextScan = now.Add(scanInterval)
		m.partitions = slices.DeleteFunc(m.partitions, func(p *Partition) bool { return p.closed })
		for _, p := range m.partitions {
			if !now.Before(p.nextPlan) || p.watchesSpool() {
				p.plan(now)
			}
		}
	}
	jobs := append(m.dispatch(now), m.spool.Step(m.ctx, settings.spoolLimits(), now)...)
	if job := m.preparePass(now); job != nil {
		jobs = append(jobs, job)
	}
	if job := m.prepareSalvage(now); job != nil {
		jobs = append(jobs, job)
	}
	_, scratchBytes := m.spool.Usage()
	busy := len(m.partitions) > 0 || scratchBytes > 0
	m.mu.Unlock()

	for _, job := range jobs {
		m.jobs.Add(1)
		m.o.Go(func() {
			defer m.jobs.Done()
			job()
			m.wake()
		})
	}
	return busy
}

func (m *Manager) wake() { async.Signal(m.woken) }

// pollInterval is how often each partition's log is checked for changes: at most a thousand logs a
// second. The caller holds mu.
func (m *Manager) pollInterval() time.Duration {
	return max(time.Second, time.Duration(len(m.partitions))*time.Millisecond)
}

// led returns the open partitions of a topic, or of all if topic is empty. The caller holds mu.
func (m *Manager) led(topic string) []*Partition {
	var list []*Partition
	for _, p := range m.partitions {
		if !p.closed && (topic == "" || p.name.Topic == topic) {
			list = append(list, p)
		}
	}
	return list
}

// ledLive is led without the topics in the trash, which must not fail an operator's command.
func (m *Manager) ledLive(topic string) []*Partition {
	return slices.DeleteFunc(m.led(topic), func(p *Partition) bool { return trash.IsHiddenName(p.name.Topic) })
}

// Entries returns the catalog entries that agree with the logs of this broker's leaders. The caller must not change
// them. A partition's pointer stays the same until its entry changes.
func (m *Manager) Entries() map[protocol.TopicIDPartition]*catalog.Entry {
	m.mu.Lock()
	defer m.mu.Unlock()
	entries := map[protocol.TopicIDPartition]*catalog.Entry{}
	for _, p := range m.partitions {
		if p.reconciled() {
			entries[p.lead.Partition] = p.entry.Load()
		}
	}
	return entries
}
