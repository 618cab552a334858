package health

import (
	"cmp"
	"fmt"
	"time"

	"ottla/internal/base/lazy"
	"ottla/internal/base/phrase"
	"ottla/internal/meta/finding"
	"ottla/internal/storage/status"
)

// Store is one broker's status of the object store.
type Store struct {
	Node int32
	*status.Broker
}

const (
	checkStoreAdvice = "Run `ottla storage check`"
	// sweepGrace outlasts a rolling restart, during which some replica is always away.
	sweepGrace = time.Hour
	// backlogGrace is how long the sweep may take to delete what is due: three of its default intervals.
	backlogGrace = 15 * time.Minute
	// repairNotice is how long health mentions a repair of the journal.
	repairNotice = time.Hour
)

// storeSurvey collects the findings of one broker.
type storeSurvey struct {
	Store
	found []finding.Raised
}

// OfStore raises the findings in one broker's status. AcrossStores has the rest.
func OfStore(store Store) []finding.Raised {
	s := storeSurvey{Store: store}
	s.addAccess()
	s.addJournal()
	s.addGarbage()
	s.addTables()
	s.addDiskless()
	s.addCustody()
	for i := range s.Partitions {
		s.addPartition(&s.Partitions[i])
	}
	return s.found
}

func (s *storeSurvey) raise(kind finding.Kind, fact, detail string) finding.Raised {
	return kind.SharedAt(s.Node, fact, detail)
}

func (s *storeSurvey) add(f finding.Raised) { s.found = append(s.found, f) }

// storeFails reports whether the store is known to fail for more than the files of tables. That finding then covers
// those that would only repeat it.
func (s *storeSurvey) storeFails() bool {
	store := &s.Broker.Store
	return store.Error != "" && (!store.OfTable || s.Journal.Error != "")
}

func (s *storeSurvey) addAccess() {
	store := &s.Broker.Store
	if store.Waiting {
		s.add(s.raise(finding.StoreFailing, "uploads and diskless writes wait until no copy of the cluster can be "+
			"writing the object store", "").Advise("That takes up to 21 seconds").MildIf(true))
	}
	switch cause := WithoutObjectKeys(store.Error); {
	case store.Error == "":
	case !s.storeFails():
		s.add(s.raise(finding.StoreFailing, "requests for a table's files fail", store.Error).
			Advise(checkStoreAdvice + ". If that passes, check the table's directory and its permissions"))
	case s.InUse:
		s.add(s.raise(finding.StoreFailing, "cannot use the object store: "+cause, "").
			Advise("Nothing is uploaded, so local logs grow, a restore would lack recent records, and older records " +
				"may be unreadable. " + checkStoreAdvice))
	default:
		s.add(s.raise(finding.StoreFailing, "the object store is not in use: "+cause, "").
			Advise("Until the store is in use, this cluster can tier no topic, have no table, and keeps no journal. " +
				checkStoreAdvice).MildIf(s.Disabled))
	}
}

func (s *storeSurvey) addJournal() {
	j := &s.Journal
	if behind := time.Duration(j.BehindMs) * time.Millisecond; len(j.Behind) > 0 {
		s.add(s.raise(finding.JournalStale, "a restore would lack the newest diskless records, until dead letters or "+
			"records from before the switch are tiered", "waiting for "+phrase.RoundedDuration(behind)).On(j.Behind...).
			Advise("Run `ottla storage flush`, which waits for that or names the cause").MildIf(behind <= staleAge(*j)))
	}
	if j.OmittedSecrets > 0 {
		s.add(s.raise(finding.SecretsOmitted, "a restored cluster would lack its users' credentials, because the "+
			"journal has no secret to encrypt them with", phrase.Quantity(j.OmittedSecrets, "credential")+" left out"))
	}
	if s.storeFails() {
		return
	}
	switch age := time.Duration(j.AgeMs) * time.Millisecond; {
	case age > staleAge(*j):
		s.add(s.raise(finding.JournalStale, "the journal is stale, so a restore would lack recent topics, uploads and "+
			"commits", fmt.Sprintf("%s old (%s)", phrase.RoundedDuration(age), cmp.Or(j.Error, "the upload has not returned"))))
	case j.Error != "":
		s.add(s.raise(finding.JournalStale, "the journal is recent, but its latest upload or cleanup has failed", j.Error).
			Advise("The broker retries").MildIf(true))
	}
	switch {
	case j.Damage != "":
		f := s.raise(finding.JournalDamaged, "the store has lost a part of the journal, so a restore would refuse, and "+
			"unused objects are kept", j.Damage)
		s.add(f.Advise("The partitions' leaders write it again, so each needs one; `ottla storage flush` waits for "+
			"that. %s", f.Advice))
	case j.Repaired != "" && j.RepairedMs < repairNotice.Milliseconds():
		s.add(s.raise(finding.JournalDamaged, "the store had lost a part of the journal, which is written again",
			j.Repaired).MildIf(true).Past(s.Node, j.Repaired))
	}
}

func (s *storeSurvey) addGarbage() {
	if s.Garbage.Error != "" && !s.storeFails() {
		s.add(s.raise(finding.DeletionFailing, "cannot delete unused objects, so the store grows", s.Garbage.Error))
	}
	if n := s.Garbage.Spared; n > 0 {
		s.add(s.raise(finding.ObjectsSpared, "objects that the catalog does not list are kept, because they may be "+
			"the only copy of records", phrase.Quantity(n, "object")).
			Advise("Run `ottla storage verify`, and compare the tiered ends of `ottla storage status` with what you " +
				"expect. To read a topic that a recovery has not brought back, restore a cluster from an earlier copy " +
				"of the store. To delete the objects, run `ottla storage release`"))
	}
}

func (s *storeSurvey) addDiskless() {
	d := &s.Diskless
	if d.Writes.Error != "" {
		s.add(s.raise(finding.DisklessFailing, "diskless topics refuse writes", WithoutObjectKeys(d.Writes.Error)).
			Advise(checkStoreAdvice + ". If it fails on all nodes, set diskless.enable=false to write to the disks meanwhile"))
	}
	switch {
	case d.Reads.Damaged:
		s.add(s.raise(finding.ObjectsDamaged, "shared objects are missing or corrupt, so consumers stop at them",
			d.Reads.Error))
	case d.Reads.Error != "":
		s.add(s.raise(finding.DisklessFailing, "recent records of diskless topics cannot be read",
			WithoutObjectKeys(d.Reads.Error)))
	}
	if d.Sweep == nil {
		return
	}
	if d.Sweep.Spared > 0 {
		s.add(s.raise(finding.ObjectsSpared, "shared objects from before a recovery are kept, because they may be "+
			"the only copy of records", phrase.Quantity(d.Sweep.Spared, "object")))
	}
	switch failure := d.Sweep.Failure; {
	case failure.Error != "" && !s.storeFails():
		s.add(s.raise(finding.SweepBlocked, "the latest sweep could not release the shared objects of diskless topics",
			failure.Error).MildIf(failure.FailingMs < sweepGrace.Milliseconds()))
	case failure.Error == "" && d.Sweep.BacklogMs >= backlogGrace.Milliseconds():
		s.add(s.raise(finding.SweepBehind, "the sweep is behind with deleting the unused shared objects of diskless "+
			"topics", phrase.Quantity(int(d.Sweep.Backlog), "object")).MildIf(d.Sweep.BacklogMs < sweepGrace.Milliseconds()))
	}
}

func (s *storeSurvey) addCustody() {
	if s.storeFails() {
		return
	}
	if err := s.Custody.CheckError; err != "" {
		s.add(s.raise(finding.CheckFailing, "the background check fails, so a lost object would go unnoticed",
			WithoutObjectKeys(err)))
	}
	for _, k := range s.Custody.Kept {
		f := s.raise(finding.RecordsKept, "tiered records stay on the disk, because their copy in the store cannot be "+
			"confirmed", k.Error).On(phrase.PartitionName(k.Topic, k.Partition))
		isRecent := k.FailingMs < KeptGrace.Milliseconds()
		switch {
		case k.Lost && k.Directory != "":
			f.Fact, isRecent = DescribeAside(k), false
			f.Advice = "Put the object back. Otherwise " + SaveAsideAdvice + ", and then delete them with " +
				"`ottla topic trim --accept-loss`"
		case k.Lost:
			f.Fact = "tiered records stay on the disk, because their object is missing or corrupt"
			f.Advice = "The leader uploads them again if it can; `ottla storage verify` says why not"
		}
		s.add(f.MildIf(isRecent))
	}
}

// partitionCauses are those of a partition's failures, by its Wait. Without advice, that of the kind applies.
var partitionCauses = map[string]struct {
	kind         finding.Kind
	fact, advice string
}{
	status.WaitStore: {finding.StoreFailing, "requests to the object store fail or stall, so local logs grow", ""},
	status.WaitCatalog: {finding.TieringFailing, "nothing is uploaded, because the catalog is unavailable",
		"Bring the replicas of __ottla_objects back in sync"},
	status.WaitLog: {finding.TieringFailing, "nothing is uploaded, because the local log fails",
		"Check the disk, or let another replica lead with `ottla cluster drain`"},
	status.WaitDiverged: {finding.TieringFailing, "nothing is uploaded, because the log differs from the store", ""},
	status.WaitCompaction: {finding.TieringFailing, "compaction in the object store fails",
		"Check the free space of the first log directory, and run `ottla storage verify --deep`"},
	status.WaitMissing: {finding.ObjectsDamaged, "records are neither on the leader's disk nor in the catalog",
		"`ottla storage verify` lists their offsets"},
	status.WaitDamaged: {finding.ObjectsDamaged, "objects are missing or corrupt, so consumers stop at them", ""},
}

func (s *storeSurvey) addPartition(p *status.Partition) {
	name := phrase.PartitionName(p.Topic, p.Partition)
	addCause := func(wait, detail string) {
		cause := partitionCauses[wait]
		f := s.raise(cause.kind, cause.fact, detail).On(name)
		f.Advice = cmp.Or(cause.advice, f.Advice)
		s.add(f)
	}
	if lost := p.Lost; lost.From < lost.Next && p.LogStart < lost.Next {
		s.add(s.raise(finding.RecordsLost, "committed records were lost with a replica, because the object store lacked "+
			"them too", name+" lacks "+SpanOf(lost.From, lost.Next)).On(name).Past(name, lost))
	}
	if len(p.Damaged) > 0 && (p.Wait != status.WaitDamaged || p.Held) {
		addCause(status.WaitDamaged, p.Damaged[0].Error)
	}
	switch _, isKnown := partitionCauses[p.Wait]; {
	case p.Held:
		s.add(s.raise(finding.Held, "no client is served until the leader has compared its log with the catalog",
			p.Error).On(name))
	case s.storeFails() && (p.Wait == status.WaitStore || p.Error == ""):
	case isKnown:
		addCause(p.Wait, p.Error)
	case p.Error != "":
		s.add(s.raise(finding.TieringFailing, p.Wait, p.Error).On(name))
	case p.Overdue:
		s.add(s.raise(finding.UploadOverdue, "uploads are overdue, so local logs grow", "").On(name))
	}
}

// KeptGrace outlasts an election in the catalog, and the upload that replaces a lost object.
const KeptGrace = 30 * time.Second

// SaveAsideAdvice saves the records of segments that were set aside. The sweep may delete their shared objects as
// soon as no object is lost any more.
const SaveAsideAdvice = "save the records with `ottla dump --records`, and for a diskless topic copy the store's " +
	"shared/ objects too"

// DescribeAside says why a broker has set segments aside.
func DescribeAside(k status.Kept) string {
	if !k.Lost {
		return "the segments in " + k.Directory + " wait until their copy in the store is confirmed"
	}
	return "the segments in " + k.Directory + " may have the last copy of a missing or corrupt object's records"
}

// objectKey matches the request in a store's error, such as "put KEY in " before the URL, or a key alone.
var objectKey = lazy.Regexp(`\b(put|get|list|delete) \S+ in | objects/[^\s:]+`)

// WithoutObjectKeys removes what differs between the errors of one store, so that one cause is one line.
func WithoutObjectKeys(text string) string { return objectKey().ReplaceAllString(text, "") }

// A journal is stale after this many intervals, and at least after minJournalAge.
const staleJournalIntervals, minJournalAge = 3, 30 * time.Second

func staleAge(j status.Journal) time.Duration {
	return max(minJournalAge, staleJournalIntervals*time.Duration(j.IntervalMs)*time.Millisecond)
}

// SpanOf counts each offset as a record, although transaction markers and compaction leave fewer.
func SpanOf(from, next int64) string {
	return fmt.Sprintf("%s (offsets %d to %d)", phrase.Quantity(int(next-from), "record"), from, next-1)
}
