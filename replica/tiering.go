package replica

import (
	"slices"
	"sync"

	"ottla/controller/image"
	"ottla/log"
	"ottla/protocol"
)

// Remote is the part of a led partition that is in tiered storage. No method waits: where the store or
// the catalog must be asked first, it fails with a *log.PendingError.
type Remote interface {
	// Read is log.Log.Fetch for an offset below the local start offset. The range is in memory. If
	// compaction has left no record, the range is empty and its Next tells where the read continues.
	Read(o log.ReadOptions, limit protocol.Offset, out *log.ReadResult) error
	// OffsetForTimestamp finds the first record from offset from up to limit whose timestamp is at
	// least ts.
	OffsetForTimestamp(ts int64, from, limit protocol.Offset) (log.TimestampOffset, bool, error)
	// MaxTimestamp finds the first record from offset from up to limit that has the largest timestamp.
	MaxTimestamp(from, limit protocol.Offset) (log.TimestampOffset, bool, error)
	// OffsetForArrival is Partition.OffsetForArrival up to the tiered end.
	OffsetForArrival(ms int64) (protocol.Offset, error)
	// Tiered returns the tiered end and the producer snapshot as of it, with which a new replica starts.
	Tiered() (end protocol.Offset, producers []byte, err error)
	// AwaitsDeletion reports whether the leadership stays held until the records before end are deleted.
	// The log agrees with the bucket up to there.
	AwaitsDeletion() (end protocol.Offset, ok bool)
	// ExpiredBelow is log.Log.ExpiredBelow for the objects.
	ExpiredBelow() protocol.Offset
	// Close says that the leadership is over, or that the topic is no longer tiered.
	Close()
}

// noteElection updates completeLog for a change of the partition in the image. was is nil for a
// partition that the previous image did not have.
func (p *Partition) noteElection(img *image.Image, was, is *image.Partition, settings *topicSettings) {
	m := p.manager
	if was != nil && is.Leader == m.o.Broker && was.Leader == protocol.NoBroker && was.DirectoryGone(img, m.o.Broker) &&
		!slices.Equal(was.Directories, is.Directories) { // an empty replica leads in place of the lost one
		p.uncleanEpoch.Store(int32(is.LeaderEpoch))
	}
	switch {
	case was == nil:
		// The first image says nothing about when its partitions were created, or restored.
		created := m.image.Load() != nil && is.HasFirstLeader() && !settings.registrationIsStale
		p.flags.set(completeLog, created)
	case mayLackRecords(img, was, is, m.o.Broker):
		p.stopFollowing() // a response that is being applied must not count any more
		p.mu.Lock()
		p.flags.set(completeLog, false)
		p.mu.Unlock()
	}
}

// mayLackRecords reports whether a change makes broker the leader, or leaves the partition without one,
// although records may have been committed without that broker.
func mayLackRecords(img *image.Image, was, is *image.Partition, broker protocol.BrokerID) bool {
	switch {
	case is.Leader != broker && is.Leader != protocol.NoBroker:
		return false // the leader's responses tell
	case is.Leader == broker && was.Leader == broker && is.LeaderEpoch <= was.LeaderEpoch+1:
		return false // the leadership continues
	case !slices.Contains(is.ISR, broker), !slices.Contains(was.ISR, broker) && !moved(img, was, is):
		return true
	}
	// One image may combine several changes, among them an unclean election. That leaves an ISR of one.
	return is.PartitionEpoch > was.PartitionEpoch+1 && len(is.ISR) == 1
}

// changeTiering decides what a new state of the partition means for tiered storage. The caller holds
// p.mu, has not yet published epoch (-1: this broker does not lead), and passes the results to
// tieredLeaders.replace afterwards.
func (p *Partition) changeTiering(epoch protocol.LeaderEpoch, continues, enabled bool) (ended, begun *TieredLeader) {
	m := p.manager
	leads, current := epoch != protocol.NoLeaderEpoch, p.tiered.Load()
	tiered := leads && enabled && m.tiered.attach != nil
	if current != nil && tiered && continues {
		return nil, nil
	}
	if leads && !enabled {
		p.flags.set(completeLog, true) // without a bucket, the leader's log is the truth
		p.log.PauseCleaning(false)
	}
	if tiered && p.log.Err() == nil {
		begun = &TieredLeader{
			partition: p, epoch: epoch, metadata: m.newest.Load().Offset(), attached: make(chan struct{}),
			interrupted: p.exclusiveWrite,
		}
	}
	p.flags.set(heldLeader, tiered && !p.flags.has(completeLog))
	p.tiered.Store(begun)
	return current, begun
}

// tieredLeaders attaches the partitions that this broker leads to tiered storage, and detaches them.
type tieredLeaders struct {
	attach   func(*TieredLeader) Remote // Options.Tier
	resolver log.Resolver               // Options.Resolver
	// readFollowed is Options.ReadTiered.
	readFollowed func(*log.Log, log.ReadOptions, protocol.Offset, *log.ReadResult) error

	mu      sync.Mutex
	offline []*TieredLeader // their logs have failed, and Step closes them
	stopped bool
}

// replace closes one leader and attaches another. Either may be nil. The caller holds no lock.
func (all *tieredLeaders) replace(ended, begun *TieredLeader) {
	if ended != nil {
		ended.close()
	}
	if begun == nil {
		return
	}
	begun.remote = all.attach(begun)
	close(begun.attached)
	all.mu.Lock()
	stopped := all.stopped
	all.mu.Unlock()
	if stopped || begun.ended.Load() {
		begun.close()
	}
}

// detachOffline ends the tiered leadership of a partition whose log has failed. The failure may have been
// found inside a call of tiered storage, so the Remote is closed later.
func (p *Partition) detachOffline() {
	t := p.tiered.Load()
	if t == nil {
		return
	}
	t.ended.Store(true)
	all := &p.manager.tiered
	all.mu.Lock()
	all.offline = append(all.offline, t)
	all.mu.Unlock()
	p.manager.wakeUp()
}

func (all *tieredLeaders) closeOffline() {
	all.mu.Lock()
	offline := all.offline
	all.offline = nil
	all.mu.Unlock()
	for _, t := range offline {
		t.close()
	}
}

// stopTiering closes every Remote, also those that a later image attaches.
func (m *Manager) stopTiering() {
	m.tiered.mu.Lock()
	m.tiered.stopped = true
	m.tiered.mu.Unlock()
	for p := range m.table.all() {
		if t := p.tiered.Load(); t != nil {
			t.close()
		}
	}
}
