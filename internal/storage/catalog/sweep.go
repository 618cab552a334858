package catalog

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"ottla/group/runtime"
	"ottla/internal/storage/bucket"
	"ottla/internal/storage/object"
	"ottla/internal/storage/prefix"
	"ottla/protocol"
)

// sweepPause precedes the first sweep of a newly led shard, and follows a sweep that has failed.
const sweepPause = time.Minute

// unreadPause follows a sweep that has met objects which a leader may list again at any time.
const unreadPause = 5 * time.Minute

// tally counts the objects of each verdict.
type tally [unread + 1]int

// sweepJob is the schedule of the search for orphans. Collector.mu guards it.
type sweepJob struct {
	running   bool
	notBefore time.Time
	status    SweepStatus
}

func (j *sweepJob) noLaterThan(t time.Time) {
	if j.notBefore.IsZero() || t.Before(j.notBefore) {
		j.notBefore = t
	}
}

func (c *Collector) runSweep(led []int32) {
	found, err := c.sweepShards(led, false)
	c.mu.Lock()
	defer c.mu.Unlock()
	j := &c.sweep
	j.running = false
	if err == nil {
		j.status = SweepStatus{Spared: found[spared] + found[unread]}
		if found[unread] > 0 {
			j.noLaterThan(time.Now().Add(unreadPause))
		}
		return
	}
	j.noLaterThan(time.Now().Add(sweepPause))
	if c.routine(err) {
		return
	}
	c.metrics.failures.Inc()
	if j.status.Err == nil {
		c.o.Logger.Warn("cannot search the store for orphaned objects", slog.Any("error", err))
	}
	j.status.Err = err
}

// Release sweeps the shards that this broker leads at once, and makes garbage of the objects that a sweep would
// spare. It returns how many stay, because their partitions' leaders have yet to look at them.
func (c *Collector) Release() (kept int, _ error) {
	found, err := c.sweepShards(c.o.Host.Led(), true)
	if err != nil {
		return 0, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.sweep.status = SweepStatus{Spared: found[unread]}
	return found[unread], nil
}

// census compares the bucket with the entries of one shard, as they were before the bucket was listed.
type census struct {
	entries  map[protocol.TopicIDPartition]*Entry
	found    map[protocol.TopicIDPartition]int // listed objects that the bucket has
	unlisted []objectKey
}

// sweepShards turns the orphans of some shards into garbage. It lists the bucket once for all of them,
// and keeps in memory only the objects that are not listed. A shard that fails does not stop the others.
func (c *Collector) sweepShards(led []int32, release bool) (found tally, failure error) {
	generation, err := c.o.Owner.Generation(c.ctx)
	if err != nil {
		return found, fmt.Errorf("confirm that the cluster owns the store: %w", err)
	}
	counts := map[int32]*census{}
	for _, id := range led {
		if n, err := c.beginCensus(id); err != nil {
			failure = errors.Join(failure, fmt.Errorf("read %s-%d: %w", Topic, id, err))
		} else {
			counts[id] = n
		}
	}
	shards := c.o.Metadata().Shards()
	if len(counts) == 0 || shards == 0 {
		return found, failure
	}
	err = c.o.Bucket.List(c.ctx, object.KeyPrefix, func(info bucket.Info) error {
		if partition, id, base, ok := object.ParseKey(info.Key); ok {
			if n := counts[ShardOf(partition.ID, shards)]; n != nil {
				n.count(objectKey{partition, id, base})
			}
		}
		return nil
	})
	if err != nil {
		return found, fmt.Errorf("list the objects: %w", err)
	}
	var sparedBefore prefix.Generation
	if generation > 1 {
		if sparedBefore, err = prefix.SparedBefore(c.ctx, c.o.Bucket); err != nil {
			return found, err
		}
	}
	for _, id := range led {
		if counts[id] == nil {
			continue
		}
		if err := c.markOrphans(id, counts[id], generation, sparedBefore, release, &found); err != nil {
			failure = errors.Join(failure, fmt.Errorf("record orphans in %s-%d: %w", Topic, id, err))
		}
	}
	return found, failure
}

func (c *Collector) beginCensus(id int32) (*census, error) {
	n := &census{entries: map[protocol.TopicIDPartition]*Entry{}, found: map[protocol.TopicIDPartition]int{}}
	return n, c.o.Host.Write(c.ctx, id, func(m *Machine) []runtime.Record {
		for p, s := range m.entries.All() {
			n.entries[p] = &s.Entry
		}
		return nil
	})
}

func (n *census) count(k objectKey) {
	if e := n.entries[k.partition]; e != nil && e.lists(k) {
		n.found[k.partition]++
	} else {
		n.unlisted = append(n.unlisted, k)
	}
}

// incomplete tells whether the bucket lacks an object that a partition's entry lists. If the catalog
// has lost a Replace, the unlisted replacement is then the only copy.
func (n *census) incomplete(p protocol.TopicIDPartition) bool {
	e := n.entries[p]
	return e != nil && n.found[p] < len(e.Ranges)
}

func (c *Collector) markOrphans(
	id int32, n *census, g, sparedBefore prefix.Generation, release bool, found *tally,
) error {
	slices.SortFunc(n.unlisted, compareObjects)
	for step := range slices.Chunk(n.unlisted, stepSize) {
		var verdicts tally
		md := c.o.Metadata()
		err := c.o.Host.Write(c.ctx, id, func(m *Machine) (records []runtime.Record) {
			keep, loss := c.o.KeepUnlisted(), c.o.Loss()
			for _, k := range step {
				v := m.judge(k, md, g, loss, keep || n.incomplete(k.partition))
				if v == orphan && k.id.Generation < int32(sparedBefore) {
					v = spared
				}
				if v == spared && release {
					v = orphan
				}
				verdicts[v]++
				if v == orphan {
					records = append(records, garbageRecord(k))
				}
			}
			return records
		})
		if err != nil {
			return err
		}
		found[spared] += verdicts[spared]
		found[unread] += verdicts[unread]
		c.metrics.orphans.Add(float64(verdicts[orphan]))
	}
	return nil
}
