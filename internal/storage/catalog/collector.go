package catalog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/group/runtime"
	"ottla/internal/storage/bucket"
	"ottla/internal/storage/prefix"
	"ottla/internal/storage/sabotage"
	"ottla/protocol"
)

// Host runs the machines of the shards that this broker leads. Coordinator implements it.
type Host interface {
	// Led returns those shards in ascending order. It does not block.
	Led() []int32
	// Write calls decide with a shard's loaded machine, and applies and appends the records that it
	// returns. It returns nil once they and all earlier records are committed, also if there are none.
	// After an error, decide may still be running.
	Write(ctx context.Context, shard int32, decide func(*Machine) []runtime.Record) error
}

// CollectorOptions configure a Collector. The functions must not block.
type CollectorOptions struct {
	Host     Host
	Bucket   bucket.Bucket
	Owner    prefix.Owner
	Metadata func() Metadata
	// Journaled returns the offset of a shard below which every restore sees its records. While
	// it returns NoOffset, nothing of that shard is deleted.
	Journaled func(shard int32) protocol.Offset
	// Delay returns ottla.storage.delete.delay.ms.
	Delay func() time.Duration
	// KeepUnlisted returns ottla.storage.keep.unlisted, from an image that is at least as new as the
	// shards' leaderships. nil means false.
	KeepUnlisted func() bool
	// Loss returns image.CatalogLoss, from such an image too. nil means 0.
	Loss func() protocol.Offset
	// Backup keeps garbage in the store. nil keeps none.
	Backup Backup
	// SweepInterval separates two searches for orphans. 0 means an hour.
	SweepInterval time.Duration
	// Go starts a job, which blocks only in calls of Host, Bucket, Owner and Backup. nil means a goroutine.
	Go     func(func())
	Logger *slog.Logger
}

const (
	stepInterval = time.Second
	// failurePause follows a shard's job that has failed.
	failurePause = 5 * time.Second
)

// Collector deletes the objects that the shards led by this broker do not list. It is safe for
// concurrent use.
type Collector struct {
	o       CollectorOptions
	ctx     context.Context // of the jobs
	stop    context.CancelFunc
	jobs    sync.WaitGroup
	metrics metrics

	mu     sync.Mutex
	shards map[int32]*shardJob
	sweep  sweepJob
}

// shardJob is the collector's work for one shard.
type shardJob struct {
	// Guarded by Collector.mu.
	running   bool
	notBefore time.Time
	status    ShardStatus

	progress progress // owned by the running job
}

// progress is what the collector remembers of one machine. A new leadership has a new machine, so the
// delay starts again.
type progress struct {
	machine *Machine
	// The last search for entries to drop found none in this image, with the log ending here.
	checkedImage, checkedEnd protocol.Offset

	// Offsets of the shard: deleted ≤ due ≤ the offsets of delayed ≤ journaled.
	journaled protocol.Offset
	delayed   []milestone
	due       protocol.Offset // garbage below it may be deleted
	deleted   protocol.Offset // no garbage is left below it, except what the backup keeps

	kept     int       // objects that are due, and that the backup needs
	askAgain time.Time // about those
}

// milestone says since when the shard is known to be committed and journaled up to an offset.
type milestone struct {
	offset protocol.Offset
	since  time.Time
}

// NewCollector returns a collector that does nothing until Step or Run is called.
func NewCollector(o CollectorOptions) *Collector {
	o.SweepInterval = cmp.Or(o.SweepInterval, time.Hour)
	if o.KeepUnlisted == nil {
		o.KeepUnlisted = func() bool { return false }
	}
	if o.Loss == nil {
		o.Loss = func() protocol.Offset { return 0 }
	}
	c := &Collector{o: o, shards: map[int32]*shardJob{}}
	c.RegisterMetrics(nil)
	if o.Go == nil {
		c.o.Go = c.jobs.Go
	}
	c.ctx, c.stop = context.WithCancel(context.Background())
	return c
}

// Run calls Step every second until ctx ends, and then waits for the jobs.
func (c *Collector) Run(ctx context.Context) {
	ticker := time.NewTicker(stepInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			c.Step(time.Now())
		case <-ctx.Done():
			c.stop()
			c.jobs.Wait()
			return
		}
	}
}

// Step starts the jobs that are due.
func (c *Collector) Step(now time.Time) {
	for _, job := range c.dueJobs(c.o.Host.Led(), now) {
		c.o.Go(job)
	}
}

func (c *Collector) dueJobs(led []int32, now time.Time) (jobs []func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.shards, func(id int32, _ *shardJob) bool { return !slices.Contains(led, id) })
	c.showGarbage()
	for _, id := range led {
		j := c.shards[id]
		if j == nil {
			j = &shardJob{status: ShardStatus{Shard: id}}
			c.shards[id] = j
			c.sweep.noLaterThan(now.Add(min(c.o.SweepInterval, sweepPause)))
		}
		if !j.running && !now.Before(j.notBefore) {
			j.running = true
			jobs = append(jobs, func() { c.runShard(id, j) })
		}
	}
	if len(led) == 0 {
		c.sweep.status = SweepStatus{}
	} else if !c.sweep.running && !now.Before(c.sweep.notBefore) {
		c.sweep.running, c.sweep.notBefore = true, now.Add(c.o.SweepInterval)
		jobs = append(jobs, func() { c.runSweep(led) })
	}
	return jobs
}

func (c *Collector) runShard(id int32, j *shardJob) {
	err := c.collect(id, j)
	c.mu.Lock()
	defer c.mu.Unlock()
	j.running = false
	if c.routine(err) {
		return
	}
	if err != nil {
		j.notBefore = time.Now().Add(failurePause)
		c.metrics.failures.Inc()
		if j.status.Err == nil {
			c.o.Logger.Warn("cannot delete unused objects: they stay in the store until a later attempt succeeds",
				slog.Int("shard", int(id)), slog.Any("error", err))
		}
	}
	j.status.Err = err
}

// routine tells whether an error only says that a shard is loading or has moved, or that the
// broker stops.
func (c *Collector) routine(err error) bool {
	return errors.Is(err, kerr.NotCoordinator) || errors.Is(err, kerr.CoordinatorLoadInProgress) ||
		err != nil && c.ctx.Err() != nil
}

// survey is what a shard's machine holds.
type survey struct {
	machine     *Machine
	end, newest protocol.Offset
	garbage     int
	dropped     int // entries
}

// collect drops the entries of untiered topics, and deletes the garbage that is due.
func (c *Collector) collect(id int32, j *shardJob) error {
	p := &j.progress
	s, err := c.surveyShard(id, p)
	for err == nil && s.dropped > 0 {
		s, err = c.surveyShard(id, p)
	}
	if err != nil {
		return fmt.Errorf("read %s-%d: %w", Topic, id, err)
	}
	held := false
	if s.garbage > 0 {
		journaled := min(c.o.Journaled(id), s.end)
		if sabotage.On(sabotage.DeleteBeforeJournal) {
			journaled = s.end
		}
		p.advance(journaled, s.newest, time.Now(), c.o.Delay())
		held = journaled == protocol.NoOffset
	}
	c.report(j, s.garbage)
	if s.garbage == 0 || held || !p.mayDelete(time.Now()) {
		return nil
	}
	return c.deleteDue(id, j, s.garbage)
}

func (c *Collector) surveyShard(id int32, p *progress) (survey, error) {
	var s survey
	md, before := c.o.Metadata(), *p
	err := c.o.Host.Write(c.ctx, id, func(m *Machine) (records []runtime.Record) {
		s = survey{machine: m, end: m.end.Get(), newest: m.newestGarbage.Get(), garbage: m.garbage.Len()}
		if m != before.machine || md.Offset() != before.checkedImage || s.end != before.checkedEnd {
			records = m.dropUntiered(md)
		}
		s.dropped = len(records)
		return records
	})
	if err != nil {
		return survey{}, err
	}
	if s.machine != p.machine {
		*p = progress{machine: s.machine}
	}
	p.checkedImage, p.checkedEnd = md.Offset(), s.end
	return s, nil
}

// advance starts the delay of newly journaled garbage, and raises due where the delay is over.
func (p *progress) advance(journaled, newestGarbage protocol.Offset, now time.Time, delay time.Duration) {
	if journaled > p.journaled && newestGarbage >= p.journaled {
		p.journaled, p.delayed = journaled, append(p.delayed, milestone{journaled, now})
	}
	for len(p.delayed) > 0 && now.Sub(p.delayed[0].since) >= delay {
		p.due, p.delayed = p.delayed[0].offset, p.delayed[1:]
	}
}

func (c *Collector) deleteDue(id int32, j *shardJob, garbage int) error {
	p := &j.progress
	machine, due := p.machine, p.due
	var keys []objectKey
	err := c.o.Host.Write(c.ctx, id, func(m *Machine) []runtime.Record {
		if m == machine { // otherwise the next job starts afresh
			keys = m.garbageBelow(due)
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("read %s-%d: %w", Topic, id, err)
	}
	keys, err = c.withoutKept(p, keys)
	if err != nil {
		return err
	}
	err = bucket.DeleteInBatches(keys, stepSize, func(step []objectKey) error {
		if err := c.deleteObjects(id, step); err != nil {
			return err
		}
		garbage = max(garbage-len(step), 0)
		c.report(j, garbage)
		return nil
	})
	if err != nil {
		return err
	}
	p.deleted = due
	p.askAgain = time.Now().Add(min(max(c.o.Delay(), minAskInterval), maxAskInterval))
	c.report(j, garbage)
	return nil
}

func (c *Collector) deleteObjects(id int32, keys []objectKey) error {
	generation, err := c.o.Owner.Confirm(c.ctx)
	if err != nil {
		return fmt.Errorf("confirm that the cluster owns the store: %w", err)
	}
	doomed, err := c.withoutSpared(id, keys, generation)
	if err != nil {
		return err
	}
	names := storeKeys(doomed)
	if len(names) > 0 {
		// An object that is kept becomes unlisted, and a later sweep finds it again.
		if err := c.o.Bucket.Delete(c.ctx, names); errors.Is(err, bucket.ErrKept) {
			c.o.Logger.Warn("keeping replaced objects", slog.Any("error", err))
		} else if err != nil {
			return fmt.Errorf("delete %d objects: %w", len(names), err)
		}
	}
	c.metrics.deleted.Add(float64(len(names)))
	if err := c.o.Host.Write(c.ctx, id, func(m *Machine) []runtime.Record { return m.forget(keys) }); err != nil {
		return fmt.Errorf("record the deletion in %s-%d: %w", Topic, id, err)
	}
	return nil
}

// withoutSpared leaves out the objects from before a recovery whose topic is deleted or was switched off.
// The recovered metadata may only have forgotten that the topic was created or tiered. Such objects leave
// the catalog and stay in the bucket, where the sweep spares and reports them.
func (c *Collector) withoutSpared(id int32, keys []objectKey, g prefix.Generation) ([]objectKey, error) {
	if !slices.ContainsFunc(keys, func(k objectKey) bool { return k.id.Generation < int32(g) }) {
		return keys, nil
	}
	discarded := map[objectKey]bool{}
	err := c.o.Host.Write(c.ctx, id, func(m *Machine) []runtime.Record {
		for _, k := range keys {
			if s, exists := m.entries.Get(k.partition); exists && (s.dropped || k.base < s.Discarded) {
				discarded[k] = true
			}
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("read %s-%d: %w", Topic, id, err)
	}
	if len(discarded) == 0 {
		return keys, nil
	}
	before, err := prefix.SparedBefore(c.ctx, c.o.Bucket)
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(slices.Clone(keys), func(k objectKey) bool {
		return discarded[k] && k.id.Generation < int32(before)
	}), nil
}
