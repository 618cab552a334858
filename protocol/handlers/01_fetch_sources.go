package handlers

// This file is the seam between Fetch and the sources of records other than the leader's own log. Its methods do next
// to nothing for a plain read. The sources are:
//
//   - Tiered storage: older records that have moved to the object store (01_fetch_tiered.go).
//   - *Shared objects*, each with batches of any partitions. A *diskless* topic writes its records to them, and its log
//     holds only *pointer batches*, which say where the records are (log/batch/pointer.go, 01_fetch_diskless.go).
//   - A *zone replica*: a follower of a diskless partition that the clients in its zone take for the leader
//     (01_fetch_zones.go).
//
// Records that are only in tiered storage load in the background, for all partitions at once:
//
//   - A fetch that has nothing else to send waits for the first load, up to remote.fetch.max.wait.ms, whatever
//     max_wait_ms is. Local records end that wait as usual. For a diskless topic it begins when new records wake it.
//   - A partition that is still loading is answered empty, or with OFFSET_NOT_AVAILABLE in a checked fetch.
//   - A failure of the store is KAFKA_STORAGE_ERROR. Unless there are records to send, it comes after max_wait_ms or
//     remote.fetch.max.wait.ms, whichever is shorter.
//   - A slow consumer's fetch waits longer for a load, even if it has other records (01_fetch_overdue.go).

import (
	"strings"
	"sync/atomic"
	"time"

	"ottla/controller/image"
	"ottla/log"
)

// fetchSources is what the sources keep about a fetch.
type fetchSources struct {
	zone         zoneFetch
	tiered       *tieredFetch // nil unless a read of tiered storage was pending or has failed
	anyFromStore bool         // some read is from the object store
	// resolvedBytes of the response come from shared objects. full says that there is no memory for more.
	resolvedBytes int
	full          bool
	// caughtUp is nil unless the consumer is ahead of a leader's log. It becomes true once this node has the quorum's
	// metadata (confirm_leader.go).
	caughtUp *atomic.Bool
	memory   messageMemory
}

// readSource is what the sources keep about the read of one partition.
type readSource struct {
	load          <-chan struct{} // that the read waits for, unless it has failed before
	stalled       bool            // the read is pending, or its source has failed
	staysHere     bool            // the client must not be sent to a closer replica
	asZoneReplica bool            // this follower serves the read in the leader's place
	fromStore     bool            // the records come from the object store, so they are in memory and not in a file
	viaPointers   bool            // they come from shared objects, through pointer batches
}

// beginPass comes before each pass over the partitions.
func (f *fetchCall) beginPass() {
	f.anyFromStore, f.resolvedBytes, f.full = false, 0, false
	f.memory = messageMemory{held: f.memory.held}
	if f.tiered != nil {
		f.tiered.pending = nil
	}
}

// firstPass reads for the first time, and starts what the sources need for a second pass.
func (f *fetchCall) firstPass() {
	f.zone.tagged = strings.Contains(f.c.ClientID, zoneTag)
	f.read(f.step != awaitSession)
	if f.zone.forwarding != nil {
		f.checkPositions()
	}
	if f.caughtUp != nil {
		f.startCatchUp()
	}
	if f.tiered != nil {
		f.chooseOverdue()
	}
}

// repeatFirstPass reads again at once, for a call that cannot wait for what firstPass has started.
func (f *fetchCall) repeatFirstPass() {
	f.releaseRanges()
	f.zone.checks = nil // the leaders have not answered yet
	f.read(false)
}

// findSource returns the local replica that serves a read.
func (f *fetchCall) findSource(r *fetchRead, topic *image.Topic) (Partition, error) {
	if f.zone.tagged {
		return f.findInZone(r, topic)
	}
	return f.findReplica(topic, r.asked.Index)
}

// readFromSource reads into f.out. If the source has no records yet, it sets r.result itself and returns true.
func (f *fetchCall) readFromSource(r *fetchRead, o log.ReadOptions) (answered bool, err error) {
	if f.full && f.img.HasPointers(r.asked.Topic) {
		o.MaxBytes = 0
	}
	if r.asZoneReplica {
		err = f.readAsZoneReplica(r, &o, o.Prefetch)
	} else if err = r.part.Read(o, &f.out); isAheadOfLog(o.From, f.out.Offsets, err) {
		err = f.confirmAhead(r, o.Prefetch, err)
	}
	if err != nil && f.stall(r, o, err) {
		return true, nil
	}
	if err == nil && f.scanner.Checked {
		err = f.out.KeepIntact()
	} else if err == nil {
		err = f.out.SkipOmitted(o.From)
	}
	if err != nil {
		return false, err
	}
	if f.out.Resolved {
		f.noteResolved(r, o)
	}
	f.out.Range.Source = f.out.Range.Source.ForReply()
	if source := f.out.Range.Source; source != nil {
		_, r.fromStore = source.Memory()
	}
	f.anyFromStore = f.anyFromStore || r.fromStore
	f.found.urgent = f.found.urgent || (r.fromStore && !r.viaPointers)
	return false, nil
}

// adjustWait returns until when the fetch waits and for how many more bytes, given those of a plain fetch.
func (f *fetchCall) adjustWait(deadline time.Time, need int64) (time.Time, int64) {
	if f.tiered != nil {
		return f.tieredWait(deadline, need)
	}
	return deadline, need
}

// followSources lets the sources fire the started waiter.
func (f *fetchCall) followSources(deadline time.Time) {
	if f.tiered != nil {
		f.followLoads(deadline)
	}
}

// awaitsSourcesAgain follows a later pass. The pass before it had found bytesBefore.
func (f *fetchCall) awaitsSourcesAgain(bytesBefore int) bool {
	return f.tiered != nil && f.waitsAgain(bytesBefore)
}

// detachFromSources comes before the response is written, which a slow client may keep for long.
func (f *fetchCall) detachFromSources() {
	if f.anyFromStore || f.tiered != nil {
		f.h.skipped.note(f.reads)
	}
	if f.anyFromStore {
		f.unpinCache()
	}
}

func (f *fetchCall) endSources() {
	if f.tiered != nil {
		f.tiered.watch.stop()
	}
	f.fetchSources = fetchSources{}
}
