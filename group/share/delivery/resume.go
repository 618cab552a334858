package delivery

// This file finds the share partitions that have work to do although no client asks for them: records
// to expire, dead letters to write, or a backlog to export. It polls, because the events that matter
// happen on other brokers, and a missed one would leave a queue asleep.

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"ottla/group/share/state"
	"ottla/internal/base/async"
	"ottla/internal/base/retry"
	"ottla/protocol"
	"ottla/protocol/config"
)

const (
	// Rounds are resumeInterval apart, and one follows a change of the metadata after resumeDelay, by when
	// the replicas have applied it. A large cluster adds resumePausePerKey for each share partition.
	resumeInterval    = 2 * time.Second
	resumeDelay       = 200 * time.Millisecond
	resumePausePerKey = 100 * time.Microsecond
	// resumeTimeout bounds a round's wait for a share coordinator.
	resumeTimeout = 5 * time.Second
	// maxSummaries bounds the summaries that are asked for at once.
	maxSummaries = 4096
)

// resumer is the state of the goroutine that runs the rounds.
type resumer struct {
	m        *Manager
	listings []state.Listing // by partition of state.Topic
	led      map[state.Key]*dormant
}

// dormant is what the resumer knows about a share partition that this broker leads.
type dormant struct {
	incarnation int64
	checked     checkpoint // when the summary was taken; zero if another one is needed
	lag         int64
	due         bool      // it has to be loaded
	loadedAt    time.Time // by the resumer
}

// checkpoint is what an unloaded share partition's work depends on, besides its stored state.
type checkpoint struct {
	valid      bool
	epoch      protocol.LeaderEpoch
	start, end protocol.Offset
	configs    int64 // kind.Versions.Configs
}

// candidate is an unloaded share partition whose summary is out of date.
type candidate struct {
	key state.Key
	log Log
	now checkpoint
}

// resumeSoon brings the next round forward. The rounds start once the cluster has share state.
func (m *Manager) resumeSoon() {
	async.Signal(m.resumeDue)
	if m.resuming.Load() {
		return
	}
	if _, exists := m.o.Cluster().Topic(state.Topic); exists && !m.resuming.Swap(true) {
		m.running.start((&resumer{m: m}).run)
	}
}

func (r *resumer) run() {
	for {
		select {
		case <-time.After(resumeInterval):
		case <-r.m.resumeDue:
			retry.Sleep(r.m.ctx, resumeDelay)
		case <-r.m.ctx.Done():
			return
		}
		keys := r.list()
		for part := range slices.Chunk(r.candidates(), maxSummaries) {
			r.summarize(part)
		}
		r.load()
		retry.Sleep(r.m.ctx, time.Duration(keys)*resumePausePerKey)
	}
}

// list refreshes the listings, and returns how many keys they have. A listing that fails stays as it was.
func (r *resumer) list() (keys int) {
	topic, _ := r.m.o.Cluster().Topic(state.Topic)
	if len(r.listings) != int(topic.Partitions) {
		r.listings = make([]state.Listing, topic.Partitions)
	}
	ctx, cancel := context.WithTimeout(r.m.ctx, resumeTimeout)
	defer cancel()
	async.Each(r.listings, func(shard int, known state.Listing) {
		r.listings[shard], _ = r.m.o.States.List(ctx, int32(shard), known) // health reports an unavailable coordinator
	})
	for _, listing := range r.listings {
		keys += len(listing.Incarnations)
	}
	return keys
}

// candidates brings r.led up to date, and returns those of its keys that need a new summary.
func (r *resumer) candidates() (stale []candidate) {
	led, configs := make(map[state.Key]*dormant, len(r.led)), r.m.o.Cluster().Versions().Configs
	logs := map[protocol.TopicIDPartition]Log{} // nil if this broker is not the leader
	for _, listing := range r.listings {
		for key, incarnation := range listing.Incarnations {
			id := partitionOf(key)
			l, asked := logs[id]
			if !asked {
				if found, err := r.m.o.Leader(id); err == nil {
					l = found
				}
				logs[id] = l
			}
			if l == nil {
				continue
			}
			d := r.led[key]
			if d == nil || d.incarnation != incarnation {
				d = &dormant{incarnation: incarnation}
				r.m.reconfirm(key)
			}
			led[key] = d
			o := l.Offsets()
			now := checkpoint{valid: true, epoch: o.Epoch, start: o.LogStart, end: o.HighWatermark, configs: configs}
			if r.m.find(key.Group, id) != nil {
				d.checked, d.lag, d.due = checkpoint{}, 0, false
			} else if d.checked != now || d.due {
				stale = append(stale, candidate{key, l, now})
			}
		}
	}
	for key := range r.led {
		if led[key] == nil {
			r.m.reconfirm(key)
		}
	}
	r.led = led
	if r.m.o.Led != nil {
		r.m.o.Led(maps.Keys(led))
	}
	return stale
}

// reconfirm makes a loaded partition find out whether its state was reset or deleted.
func (m *Manager) reconfirm(key state.Key) {
	if p := m.find(key.Group, partitionOf(key)); p != nil {
		p.update(func(int64) { p.confirm(time.Now()) })
	}
}

func partitionOf(key state.Key) protocol.TopicIDPartition {
	return protocol.TopicIDPartition{ID: key.TopicID, Partition: key.Partition}
}

// summarize decides which candidates have to be loaded. One whose summary fails is tried again in the
// next round.
func (r *resumer) summarize(candidates []candidate) {
	keys := make([]state.Key, len(candidates))
	for i, c := range candidates {
		keys[i] = c.key
	}
	ctx, cancel := context.WithTimeout(r.m.ctx, resumeTimeout)
	defer cancel()
	for i, s := range r.m.o.States.Summarize(ctx, keys) {
		if s.Err != nil {
			continue
		}
		c, d := candidates[i], r.led[keys[i]]
		d.checked, d.lag, d.due = c.now, 0, false
		if s.StartOffset == protocol.NoOffset {
			// The first fetch chooses the start offset, except in a queue whose choice is known already.
			v, exists := r.m.o.Cluster().Config(c.key.Group), s.LeaderEpoch != protocol.NoLeaderEpoch
			if exists && config.IsQueue(v.Override) && v.String("share.auto.offset.reset") == "earliest" {
				d.lag = int64(c.now.end - c.now.start)
				d.due = d.lag > 0
			}
			continue
		}
		d.lag = int64(c.now.end-s.StartOffset) - s.Finished
		// The first load in a leader epoch also checks the state against the log; see checkTruncation.
		d.due = s.LeaderEpoch < c.now.epoch || d.lag > 0 && !isRedrivePosition(c.key.Group)
		d.lag = min(d.lag, int64(c.now.end-c.now.start))
	}
}

// load loads the partitions that are due, and leaves an eighth of the limit to clients. Beyond that
// they take turns with those that checkIdle unloads, and their lag is exported from their summary.
func (r *resumer) load() {
	var due []state.Key
	for key, d := range r.led {
		if d.due {
			due = append(due, key)
		}
	}
	slices.SortFunc(due, func(a, b state.Key) int {
		return cmp.Or(r.led[a].loadedAt.Compare(r.led[b].loadedAt), cmp.Compare(r.led[b].lag, r.led[a].lag))
	})
	waiting := map[state.Key]int64{}
	for _, key := range due {
		d := r.led[key]
		if r.m.loadedCount() < r.m.o.MaxPartitions*7/8 {
			if p, err := r.m.partition(key.Group, partitionOf(key)); err == nil { // else the leader has changed
				d.loadedAt = time.Now()
				if d.lag <= 0 || isRedrivePosition(key.Group) {
					p.unloadWhenIdle()
				}
			}
		}
		if d.lag > 0 {
			waiting[key] = d.lag
		}
	}
	r.m.unloadedLag.Store(&waiting)
}
