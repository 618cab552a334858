package sim

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"time"

	"ottla/internal/storage/catalog"
	"ottla/internal/storage/object"
	"ottla/log"
	"ottla/protocol"
)

// archive is the checker's view of a partition in tiered storage. It follows the committed catalog, and
// reads the listed objects itself.
type archive struct {
	l     *ledger
	entry catalog.Entry
	// records has all that was uploaded below the entry's End, by offset; a zero value is no record.
	records []archived
	places  map[value]protocol.Offset // of the idempotent ones
	// compacted has the offsets at which compaction has ever removed a record. A response may outlive an entry.
	compacted map[protocol.Offset]bool
	// copiedGaps has the offsets that a leader's own cleaner had removed before a follower copied them. The
	// value is the follower's log end at that time: the cleaner could not reach the follower's records below it.
	copiedGaps map[copiedGap]protocol.Offset
	leaders    map[protocol.LeaderEpoch]*node // by the epoch in which a tiered leadership began

	objects map[string]*listedObject // all that were ever listed
	decided map[object.ID]bool       // that a decision has listed, committed or not
	made    map[value]time.Time      // no record arrives earlier

	grownIn     protocol.Offset // the metadata offset of the claim that has last raised End
	highestEnd  protocol.Offset // of any entry
	discardable protocol.Offset // the records below it were in the bucket when tiering was switched off
	requested   protocol.Offset // by DeleteRecords
	appended    protocol.Offset // the highest log end of any leader
	// expired is the highest log start offset that a leader may have had. The producers of the records below
	// it may be forgotten.
	expired protocol.Offset
	starts  map[protocol.LeaderEpoch]protocol.Offset // the highest log start offset that each leader has served
	audit   *audit

	returned map[spot]bool // the batches that were on a disk when it was put back, in a diskless run
}

// archived is a record that was uploaded.
type archived struct {
	value   value
	epoch   protocol.LeaderEpoch // of the claim that has uploaded it
	image   protocol.Offset      // that claim's metadata offset
	removed bool                 // by compaction
	spares  protocol.Offset      // if the uploader never had it: it supersedes no record below this offset
}

type copiedGap struct {
	follower *node
	at       protocol.Offset
}

// listedObject is an object that the catalog lists, or did.
type listedObject struct {
	records    []placed
	unlistedAt protocol.Offset // the catalog's end after the commit that has dropped it; 0: it is listed
}

// placed is a record at its offset.
type placed struct {
	at protocol.Offset
	entry
}

func newArchive(l *ledger) *archive {
	return &archive{
		l: l, places: map[value]protocol.Offset{}, objects: map[string]*listedObject{}, decided: map[object.ID]bool{},
		compacted: map[protocol.Offset]bool{}, copiedGaps: map[copiedGap]protocol.Offset{},
		leaders: map[protocol.LeaderEpoch]*node{}, returned: map[spot]bool{},
		made: map[value]time.Time{}, starts: map[protocol.LeaderEpoch]protocol.Offset{},
	}
}

// current tells whether the entry has been claimed since tiering was last switched off.
func (a *archive) current() bool {
	return a.l.topic.isTiered && a.entry.MetadataOffset >= a.l.topic.offAt
}

func (a *archive) key(r *object.Range) string {
	return object.Key(protocol.TopicIDPartition{ID: a.l.topic.id, Partition: a.l.partition}, r.ID, r.Base)
}

// requestDecided checks the catalog's decision about a request, given the entry that it has met.
func (a *archive) requestDecided(r catalog.Request, e catalog.Entry, refusal error) {
	if errors.Is(refusal, catalog.ErrFenced) {
		a.l.s.cover.RequestsFenced++
	}
	if r.Op == catalog.Claim || r.Op == catalog.Describe || a.l.deleted() {
		return
	}
	if r.Claim != e.Claim && refusal == nil {
		a.l.failf("OldClaimsChangeNothing: claim %d makes a change during claim %d", r.Claim, e.Claim)
	}
	for _, o := range r.Ranges {
		if r.Claim == e.Claim && o.ID.Sequence < e.Floor && !a.decided[o.ID] {
			a.l.failf("OpenUploadsAreNoOrphans: the floor is %d when the object %+v is committed", e.Floor, o.ID)
		}
		a.decided[o.ID] = a.decided[o.ID] || refusal == nil
	}
}

// objectDeleted checks a DELETE that takes effect.
func (a *archive) objectDeleted(key string, id object.ID, name string) {
	l, o := a.l, a.objects[key]
	if l.s.cover.ObjectsDeleted++; o == nil {
		l.s.cover.OrphansDeleted++
	}
	switch journaled := l.s.tiers.catalog.journaled; {
	case l.deleted():
	case o == nil && id.Claim == a.entry.Claim && id.Sequence >= a.entry.Floor:
		l.failf("OpenUploadsAreNoOrphans: %s is deleted while the floor is %d", name, a.entry.Floor)
	case o == nil:
	case o.unlistedAt == 0:
		l.failf("ListedObjectsExist: %s is deleted", name)
	case o.unlistedAt > journaled:
		l.failf("JournaledObjectsExist: %s is deleted; the catalog lists it up to offset %d, and the journal ends at %d",
			name, o.unlistedAt, journaled)
	}
}

// entryChanged checks a commit of the catalog.
func (a *archive) entryChanged(e catalog.Entry) {
	l, was := a.l, a.entry
	if reflect.DeepEqual(e, was) {
		return
	}
	a.entry = e
	l.s.say("the catalog has %s from %d to %d in %d objects, cleaned to %d, claim %d",
		l, e.Start, e.End, len(e.Ranges), e.Cleaned, e.Claim)
	if l.deleted() {
		return
	}
	if a.highestEnd = max(a.highestEnd, e.End); !a.current() {
		a.discardable = a.highestEnd
	}
	if e.End < was.End || e.Start < was.Start {
		dropped := a.grownIn < l.topic.offAt
		if !dropped && e.InitialEnd == was.InitialEnd && was.End >= was.InitialEnd {
			l.failf("TieredOffsetsNeverFall: they were %d to %d, and are %d to %d", was.Start, was.End, e.Start, e.End)
		}
		a.records, was.End = nil, e.Start
		clear(a.places)
	}
	if e.End > was.End {
		a.grownIn = e.MetadataOffset
	}
	if e.InitialEnd != was.InitialEnd && e.InitialEnd > 0 {
		l.s.cover.InitialUploads++
	}
	if e.Start > was.Start {
		l.s.cover.Trims++
		a.onlyExpiredRecordsAreDeleted(e.Start, e.LeaderEpoch, "the catalog")
	}
	for i := range was.Ranges {
		if !slices.Contains(e.Ranges, was.Ranges[i]) {
			a.objects[a.key(&was.Ranges[i])].unlistedAt = l.s.tiers.catalog.end
		}
	}
	a.records = append(a.records, make([]archived, max(0, int(e.End)-len(a.records)))...)
	replaced := false
	for i := range e.Ranges {
		switch r := &e.Ranges[i]; {
		case slices.Contains(was.Ranges, *r):
		case r.Base >= was.End:
			l.s.cover.ObjectsAdded++
			a.added(r, a.list(r))
		default:
			l.s.cover.ObjectsReplaced++
			a.replaced(r, a.list(r))
			replaced = true
		}
	}
	if l.topic.tiered.keys > 0 && (replaced || e.Cleaned != was.Cleaned || e.End > was.End && l.hasLocalGaps()) {
		a.supersededRecordsStayGone()
	}
}

// list reads the records of an object that the catalog begins to list.
func (a *archive) list(r *object.Range) []placed {
	l, key, o := a.l, a.key(r), &listedObject{}
	if a.objects[key] != nil {
		l.failf("ObjectsAreListedOnce: %+v is listed again", *r)
	}
	a.objects[key] = o
	data := l.s.tiers.store.objects[key]
	if int64(len(data)) != r.Size() {
		l.failf("ListedObjectsExist: the store has %d bytes of %+v", len(data), *r)
		return nil
	}
	gaps := l.topic.tiered.keys > 0
	_, _, err := readCommitted(data[:r.DataSize], r.Base, gaps, nil, func(at protocol.Offset, e entry, _ bool) bool {
		if at >= r.Next {
			l.failf("ObjectsHoldWholeBatches: offset %d is in %+v", at, *r)
		} else if at >= r.Base {
			o.records = append(o.records, placed{at, e})
		}
		return true
	})
	if err != nil {
		l.failf("ObjectsHoldWholeBatches: %+v: %w", *r, err)
	}
	return o.records
}

// added checks the records of a new upload against what clients were told.
func (a *archive) added(r *object.Range, records []placed) {
	l := a.l
	for _, p := range records {
		a.records[p.at] = archived{value: p.value, epoch: a.entry.LeaderEpoch, image: a.entry.MetadataOffset}
		p.told = max(p.epoch, a.entry.LeaderEpoch)
		l.committedRecordsNeverChange(p.at, p.entry, "is uploaded")
		if what, of := l.outcomes[p.value]; of && what == undecided && !l.hasLost() {
			l.failf("OnlyDecidedRecordsAreUploaded: the transaction of %v at offset %d is open", p.value, p.at)
		}
		// Unlike the ledger's check, this one also holds after an unclean election.
		if was, ok := a.places[p.value]; ok && was >= a.expired && a.binds(was) {
			l.failf("IdempotentRecordsAreUploadedOnce: %v is at offset %d and at %d", p.value, was, p.at)
		}
		if p.value&idempotent != 0 {
			a.places[p.value] = p.at
		}
	}
	for at := r.Base; at < r.Next; at++ {
		switch {
		case a.records[at].value != 0 || !l.certain(at):
		case a.cleanedLocally(at):
			l.s.cover.GapsUploaded++
			spares := a.copiedGaps[copiedGap{a.leaders[a.entry.LeaderEpoch], at}]
			a.records[at] = archived{l.known[at].value, a.entry.LeaderEpoch, a.entry.MetadataOffset, true, spares}
			a.compacted[at] = true
		default:
			l.failf("UploadsHaveEveryRecord: offset %d is missing from %+v", at, *r)
		}
	}
}

// cleanedLocally tells whether a replica's own cleaner may have removed a record while the topic was not tiered.
func (a *archive) cleanedLocally(at protocol.Offset) bool {
	l, topic := a.l, &a.l.topic.tiered
	if !l.hasLocalGaps() || !l.certain(at) {
		return l.hasLocalGaps()
	}
	key, tombstone := topic.key(l.known[at].value)
	if sure, _ := a.counts(l.known[at].value); tombstone || !sure {
		return true
	}
	for later, v := range l.appended { // the order does not matter
		if other, _ := topic.key(v); other == key && later.offset > at {
			if _, may := a.counts(v); may {
				return true
			}
		}
	}
	return false
}

// copied notes the gaps in the batches that a follower gets from an offset on. A gap that the leader
// has copied itself spares the same records on the follower.
func (a *archive) copied(leader, follower *node, from protocol.Offset, batches []byte) {
	if a == nil || !a.l.hasLocalGaps() {
		return
	}
	if d := a.l.s.diskless; d != nil {
		batches = d.resolve(batches)
	}
	had := from
	gapUntil := func(end protocol.Offset) {
		for ; from < end; from++ {
			a.copiedGaps[copiedGap{follower, from}] = max(had, a.copiedGaps[copiedGap{leader, from}])
		}
	}
	next, _, err := readCommitted(batches, from, true, nil, func(at protocol.Offset, _ entry, _ bool) bool {
		gapUntil(at)
		delete(a.copiedGaps, copiedGap{follower, at}) // from before a truncation, or from a lost response
		from = max(from, at+1)
		return true
	})
	if err != nil {
		a.l.failf("ReplicasHoldWholeBatches: node %d is given %w", follower.number, err)
	}
	gapUntil(next)
}

// hasLocalGaps tells whether the replicas may have compacted their logs, each in its own way.
func (l *ledger) hasLocalGaps() bool {
	return l.topic.tiered.keys > 0 && (l.topic.tiered.startsOff || l.topic.offAt > 0)
}

// binds tells whether all later leaders must have the record that was uploaded at an offset.
func (a *archive) binds(at protocol.Offset) bool {
	return int(at) < len(a.records) && a.records[at].value != 0 && a.records[at].image >= a.l.topic.offAt &&
		a.entry.End >= a.entry.InitialEnd
}

// replaced checks the result of a merge or of compaction.
func (a *archive) replaced(r *object.Range, records []placed) {
	l := a.l
	for at := r.Base; at < r.Next; at++ {
		was := &a.records[at]
		if len(records) > 0 && records[0].at == at {
			if was.removed || was.value != records[0].value {
				l.failf("SupersededRecordsStayGone: offset %d was %+v, and is %v in %+v", at, *was, records[0].value, *r)
			}
			records = records[1:]
		} else if was.value != 0 && !was.removed && at >= a.entry.Start {
			l.s.cover.RecordsCompacted++
			a.compacted[at] = true
			if was.removed = true; !a.mayCompact(at) {
				l.failf("CompactionKeepsLiveRecords: %v at offset %d is missing from %+v", was.value, at, *r)
			}
		}
	}
}

// counts tells whether a record is sure to count for its key, and may whether it might. They differ after
// a loss, because a lost marker leaves its transaction to the next one.
func (a *archive) counts(v value) (sure, may bool) {
	what, of := a.l.outcomes[v]
	if of && a.l.hasLost() {
		return false, true
	}
	sure = v != 0 && (!of || what == committed)
	return sure, sure
}

// mayCompact tells whether a record is aborted, is superseded, or is a tombstone that has been kept long enough.
func (a *archive) mayCompact(at protocol.Offset) bool {
	topic, v := &a.l.topic.tiered, a.records[at].value
	if topic.keys == 0 {
		return false
	}
	key, tombstone := topic.key(v)
	if tombstone && time.Since(a.made[v]) >= topic.deleteRetention-time.Millisecond {
		a.l.s.cover.TombstonesRemoved++
		return true
	}
	sure, _ := a.counts(v)
	return !sure || slices.ContainsFunc(a.records[at+1:], func(later archived) bool {
		other, _ := topic.key(later.value)
		_, may := a.counts(later.value)
		return later.value != 0 && other == key && may
	})
}

// supersededRecordsStayGone: no record is left once a later one of its key has been removed, or lies below
// the cleaned offset. Otherwise a value could outlive its tombstone. As in Kafka, a follower that lags behind
// its leader's cleaner keeps the records that it had copied before it was given a gap.
func (a *archive) supersededRecordsStayGone() {
	left := map[byte]protocol.Offset{}
	for at := a.entry.Start; at < a.entry.End; at++ {
		r := a.records[at]
		if sure, _ := a.counts(r.value); !sure {
			continue
		}
		key, _ := a.l.topic.tiered.key(r.value)
		if earlier, ok := left[key]; ok && earlier >= r.spares && (r.removed || at < a.entry.Cleaned) {
			a.l.failf("SupersededRecordsStayGone: key %d is left at offset %d; offset %d is %+v, and the cleaned offset %d",
				key, earlier, at, r, a.entry.Cleaned)
		}
		if !r.removed {
			left[key] = at
		}
	}
}

// maxRecordBytes bounds the bytes that one offset takes in a log, with the header of its batch.
const maxRecordBytes = 100

// onlyExpiredRecordsAreDeleted checks a log start offset of the leader of an epoch. Each record below it was
// deleted on request, has expired, or was discarded by switching tiering off.
func (a *archive) onlyExpiredRecordsAreDeleted(start protocol.Offset, epoch protocol.LeaderEpoch, whose string) {
	l, topic := a.l, &a.l.topic.tiered
	a.expired = max(a.expired, start)
	for at := max(a.requested, a.discardable); at < min(start, protocol.Offset(len(l.known))); at++ {
		e := l.known[at]
		switch {
		case !l.certain(at) && !a.binds(at), e.value == 0, l.mayLose(epoch) && e.told > epoch:
		case topic.retention > 0 && time.Since(a.made[e.value]) >= topic.retention-time.Millisecond:
		case topic.retentionBytes > 0 && int64(a.appended-at)*maxRecordBytes >= topic.retentionBytes:
		default:
			l.failf("OnlyExpiredRecordsAreDeleted: %s starts at offset %d in epoch %d, but %v at offset %d is %v old",
				whose, start, epoch, e.value, at, time.Since(a.made[e.value]))
			return
		}
	}
}

// onlyTieredRecordsLeaveTheLog: a replica's local start offset is its log start offset, or the catalog has
// committed the records in between.
func (a *archive) onlyTieredRecordsLeaveTheLog(n *node, local *log.Log) {
	start, localStart := local.LogStartOffset(), local.LocalStartOffset()
	a.expired = max(a.expired, start)
	if start < localStart && localStart > max(a.entry.End, a.discardable) && !a.l.deleted() {
		a.l.failf("OnlyTieredRecordsLeaveTheLog: node %d has offsets from %d locally, and from %d in all; %s",
			n.number, localStart, start, a)
	}
}

func (a *archive) String() string {
	e := &a.entry
	return fmt.Sprintf("the catalog has offsets %d to %d, cleaned to %d, in claim %d", e.Start, e.End, e.Cleaned, e.Claim)
}

// forgets tells whether the producer of the record at an offset may be unknown to a replica.
func (a *archive) forgets(at protocol.Offset) bool { return a != nil && at < a.expired }

// certain tells whether a client was told of a record at an offset, and no accepted loss can have taken it.
func (l *ledger) certain(at protocol.Offset) bool {
	return int(at) < len(l.known) && l.known[at].value != 0 && !l.mayLose(l.known[at].told)
}

// deleted tells whether the partition's topic has been deleted.
func (l *ledger) deleted() bool { return l.topic.deleted }
