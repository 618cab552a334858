package sim

import (
	"time"

	"ottla/controller/image"
	production "ottla/internal/storage"
	"ottla/internal/storage/catalog"
	"ottla/internal/storage/remote"
	"ottla/internal/storage/tier"
	"ottla/log"
	"ottla/log/vfs"
	"ottla/protocol"
	"ottla/protocol/config"
	"ottla/replica"
)

// storage is a node's part in tiered storage, from one start to the next crash. It wires the production
// packages as internal/storage does, and implements their Bucket, Owner, Service and Host with models.
type storage struct {
	s         *simulation
	r         *replicas
	tier      *tier.Manager
	cache     *remote.Cache
	collector *catalog.Collector
	diskless  *disklessNode // nil unless the run is diskless

	running *job
	shard   *catalogShard // of the catalog, while this process believes that it leads it
	reads   []pendingRead
	// heldFrom has the catalog's Start at the beginning of each partition's leadership, if it was held.
	heldFrom map[*ledger]protocol.Offset
}

// pendingRead is a fetch that waits for tiered storage, or a connection that waits for the writer.
type pendingRead struct {
	ready <-chan struct{}
	again func()
}

// storageTick is how often the production tier.Manager looks for partitions whose time has come.
const storageTick = 100 * time.Millisecond

func newStorage(r *replicas) *storage {
	s, t := r.n.s, r.n.s.tiers
	if t == nil {
		return nil
	}
	st := &storage{s: s, r: r, heldFrom: map[*ledger]protocol.Offset{}}
	logger := s.logger().With("node", r.n.number)
	st.cache = remote.NewCache(remote.Options{Bucket: st, Bytes: t.plan.cacheBytes, Go: st.start})
	o := tier.Options{
		Bucket: st, Owner: st, Catalog: st, Cache: st.cache, FS: vfs.NewMem(), ScratchDir: "scratch",
		Go: st.start, Logger: logger,
		Activation: func(id protocol.TopicID) (int32, protocol.Offset) {
			return production.Activation(r.manager.Newest(), id)
		},
		Settings: func() tier.Settings {
			return tier.Settings{
				ObjectBytes: t.plan.objectBytes, UploadInterval: t.plan.uploadInterval,
				SpoolRuns: s.plan.diskless.spoolRuns, UploadMemoryBytes: s.plan.diskless.spoolBytes,
			}
		},
	}
	if st.diskless = newDisklessNode(st); st.diskless != nil {
		o.Shared = st.diskless.shared.Copy
	}
	st.tier = tier.New(o)
	st.collector = catalog.NewCollector(catalog.CollectorOptions{
		Host: st, Bucket: st, Owner: st, SweepInterval: t.plan.sweep, Go: st.start, Logger: logger,
		Metadata:  func() catalog.Metadata { return metadata{r.n.controller.image} },
		Journaled: func(int32) protocol.Offset { return t.catalog.journaled },
		Delay:     func() time.Duration { return t.plan.deleteDelay },
	})
	st.every(func() time.Duration { return storageTick }, st.step)
	st.every(func() time.Duration { return s.about(t.plan.collect) }, func() { st.collector.Step(time.Now()) })
	st.every(func() time.Duration { return s.about(t.plan.retain) }, func() { r.do(st.retain) })
	return st
}

func (st *storage) ended() bool { return st.r.ended() }

// every repeats an event for as long as the process lives, except while it is paused.
func (st *storage) every(pause func() time.Duration, run func()) {
	st.s.after(pause(), func() {
		if st.ended() {
			return
		}
		if st.s.now >= st.r.n.busyUntil {
			run()
		}
		st.every(pause, run)
	})
}

// step starts the jobs that are due, and repeats the fetches whose wait is over.
func (st *storage) step() {
	if st == nil {
		return
	}
	st.tier.Step(time.Now())
	st.cache.Step(time.Now())
	st.diskless.stepWriter()
	kept := st.reads[:0]
	for _, read := range st.reads {
		select {
		case <-read.ready:
			st.s.after(0, read.again)
		default:
			kept = append(kept, read)
		}
	}
	st.reads = kept
}

// retain applies retention and compaction, and checks what is left of each local log.
func (st *storage) retain() {
	st.r.store.Retain()
	st.r.store.CleanAll() // compacts topics while they are not tiered; only a failing disk fails it
	for l := range st.s.tiers.ledgers() {
		if local, _, err := st.r.manager.ReplicaLog(l.topic.id, l.partition); err == nil {
			l.archive.onlyTieredRecordsLeaveTheLog(st.r.n, local)
		}
	}
}

// attach returns replica.Options.Tier.
func (st *storage) attach() func(*replica.TieredLeader) replica.Remote {
	if st == nil {
		return nil
	}
	return func(t *replica.TieredLeader) replica.Remote {
		p := t.Partition()
		l := st.s.data.ledger(p.ID, int(p.Partition))
		st.s.say("%d leads the tiered partition %s from epoch %d, held: %v", st.r.n.number, l, t.Epoch(), t.Held())
		if l != nil { // else the topic is so new that the checker has not seen it
			l.archive.leaders[t.Epoch()] = st.r.n
		}
		if delete(st.heldFrom, l); t.Held() {
			st.s.cover.HeldLeaders++
			if l.archive.current() {
				st.heldFrom[l] = l.archive.entry.Start
			}
		}
		return st.tier.Lead(tier.Leadership{
			Leader: countingLeader{t, st.s, st.r.n}, Partition: p, Epoch: t.Epoch(), MetadataOffset: t.MetadataOffset(),
			Held: t.Held(),
		})
	}
}

// metadata implements catalog.Metadata.
type metadata struct{ *image.Image }

func (m metadata) Shards() int { return 1 }

func (m metadata) Topic(id protocol.TopicID) (exists, tiered bool) {
	t := m.TopicByID(id)
	return t != nil, t != nil && config.Tiered(m.Config(config.Topic, t.Name))
}

// countingLeader counts the leaderships in which the bucket has won against the log.
type countingLeader struct {
	*replica.TieredLeader
	s *simulation
	n *node
}

func (l countingLeader) Confirm(restart *log.Restart, markers []log.TransactionEnd) error {
	end := l.Log().LogEndOffset()
	if err := l.TieredLeader.Confirm(restart, markers); err != nil {
		return err
	}
	l.s.cover.LostMarkers += len(markers)
	if restart == nil {
		p := l.Partition()
		l.s.data.ledger(p.ID, int(p.Partition)).archive.confirmed(l.n, l.Log(), l.Epoch())
		return nil
	}
	l.s.say("the leader of %s restarts at %d; its log ended at %d", l.Log().TopicPartition(), restart.Offset, end)
	if end < restart.Offset {
		l.s.cover.LeadersBehindBucket++
	} else {
		l.s.cover.LeadersDivergedFromBucket++
	}
	return nil
}
