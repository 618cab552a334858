package health

import (
	"slices"
	"strings"
	"testing"

	"ottla/internal/meta/finding"
	"ottla/internal/storage/status"
)

func listStores(stores []Store) []finding.Finding {
	raised := AcrossStores(stores)
	for _, s := range stores {
		raised = append(raised, OfStore(s)...)
	}
	return listed(raised...)
}

// oneTable returns a broker whose table is up to date.
func oneTable() []Store {
	return []Store{{1, &status.Broker{
		InUse: true, TablePartitions: []status.TablePartition{{Topic: "t"}},
		Tables: []status.Table{{Name: "t", Topic: "t", Mode: "schema", Loaded: true}},
	}}}
}

// threeBrokers returns the answers of brokers that each lead one partition of t, after change.
func threeBrokers(change func(*status.Broker, *status.Partition)) (answers []Store) {
	for id := range int32(3) {
		b := &status.Broker{InUse: true, Journal: status.Journal{AgeMs: 9000, IntervalMs: 10_000},
			Partitions: []status.Partition{{Topic: "t", Partition: id, Claimed: true}}}
		change(b, &b.Partitions[0])
		answers = append(answers, Store{id + 1, b})
	}
	return answers
}

func TestHealthHasOneFindingForEachCauseInStorage(t *testing.T) {
	type B = status.Broker
	type P = status.Partition
	for name, c := range map[string]struct {
		change func(*B, *P)
		kind   finding.Kind // empty: no finding
		notice bool
	}{
		"planned waiting": {change: func(_ *B, p *P) { p.Wait, p.LagMs = status.WaitCopyDisabled, 1e9 }},
		"long interval":   {change: func(b *B, _ *P) { b.Journal = status.Journal{AgeMs: 1e6, IntervalMs: 1e6} }},
		"short backlog": {kind: finding.JournalStale, notice: true, change: func(b *B, _ *P) {
			b.Journal.Behind, b.Journal.BehindMs = []string{"t-0"}, 1000
		}},
		"long backlog": {kind: finding.JournalStale, change: func(b *B, _ *P) {
			b.Journal.Behind, b.Journal.BehindMs = []string{"t-0"}, 1e6
		}},
		"store down": {kind: finding.StoreFailing, change: func(b *B, p *P) {
			b.Store.Error = []string{"put objects/a/0/1", "list id/*", "get journal/2"}[p.Partition] + " in s3://b: refused"
			b.Journal.AgeMs, b.Garbage.Error = 1e6, "refused"
			p.Wait, p.Error, p.Overdue = status.WaitStore, "refused", true
		}},
		"not finalized": {kind: finding.StoreFailing, notice: true,
			change: func(b *B, _ *P) { b.InUse, b.Disabled, b.Store.Error = false, true, "level 6" }},
		"stalled": {kind: finding.StoreFailing,
			change: func(_ *B, p *P) { p.Wait, p.Error = status.WaitStore, "no answer" }},
		"held": {kind: finding.Held,
			change: func(_ *B, p *P) { p.Held, p.Wait, p.Error = true, status.WaitCatalog, "x" }},
		"overdue": {kind: finding.UploadOverdue,
			change: func(_ *B, p *P) { p.Overdue = true }},
		"damaged": {kind: finding.ObjectsDamaged,
			change: func(_ *B, p *P) { p.Damaged = []status.Finding{{Error: "x"}} }},
		"a newer broker's cause": {kind: finding.TieringFailing,
			change: func(_ *B, p *P) { p.Wait, p.Error = "new", "x" }},
		"stale journal": {kind: finding.JournalStale,
			change: func(b *B, _ *P) { b.Journal.AgeMs = 31_000 }},
		"failing journal": {kind: finding.JournalStale, notice: true,
			change: func(b *B, _ *P) { b.Journal.Error = "x" }},
		"secrets": {kind: finding.SecretsOmitted, notice: true,
			change: func(b *B, _ *P) { b.Journal.OmittedSecrets = 2 }},
		"diskless writes": {kind: finding.DisklessFailing, change: func(b *B, _ *P) { b.Diskless.Writes.Error = "denied" }},
		"shared object": {kind: finding.ObjectsDamaged, change: func(b *B, _ *P) {
			b.Diskless.Reads = status.Failure{Error: "missing", Damaged: true}
		}},
		"sweep": {kind: finding.SweepBlocked, change: func(b *B, _ *P) {
			b.Diskless.Sweep = &status.Sweep{Failure: status.Failure{Error: "down", FailingMs: sweepGrace.Milliseconds()}}
		}},
		"sweep at work": {change: func(b *B, _ *P) { b.Diskless.Sweep = &status.Sweep{Backlog: 9, BacklogMs: 60_000} }},
		"sweep behind": {kind: finding.SweepBehind, change: func(b *B, _ *P) {
			b.Diskless.Sweep = &status.Sweep{Backlog: 9, BacklogMs: sweepGrace.Milliseconds()}
		}},
		"deletion": {kind: finding.DeletionFailing, change: func(b *B, _ *P) { b.Garbage.Error = "denied" }},
		"spared shared objects": {kind: finding.ObjectsSpared, notice: true, change: func(b *B, _ *P) {
			b.Diskless.Sweep = &status.Sweep{Spared: 1}
		}},
		"spared": {kind: finding.ObjectsSpared, notice: true, change: func(b *B, _ *P) { b.Garbage.Spared = 1 }},
	} {
		got := listStores(threeBrokers(c.change))
		if c.kind == "" && len(got) == 0 {
			continue
		}
		if len(got) != 1 || got[0].Kind != c.kind || got[0].Notice != c.notice ||
			!strings.Contains(got[0].Message, "nodes 1, 2 and 3: ") {
			t.Errorf("%s: %+v", name, got)
		}
	}
}

func TestHealthFailsOnlyForWhatATableCanRecoverFrom(t *testing.T) {
	type B = status.Broker
	lasting := status.Failure{Error: "refused", FailingMs: tableFailureGrace.Milliseconds()}
	for _, c := range []struct {
		want     []finding.Kind
		problems int
		change   func(*B)
	}{
		{nil, 0, func(b *B) { b.TablePartitions[0].LagRecords = 1e9 }},
		{nil, 0, func(b *B) { b.Tables[0].TopicDeleted, b.Tables[0].Rejected = true, 1 }},
		{[]finding.Kind{finding.TableOverdue}, 1, func(b *B) { b.TablePartitions[0].Overdue = true }},
		{[]finding.Kind{finding.TableFailing}, 0, func(b *B) { b.Tables[0].Commit.Error = "the leader has changed" }},
		{[]finding.Kind{finding.TableFailing, finding.TableCatalogFailing, finding.TableMaintenanceFailing}, 3, func(b *B) {
			b.Tables[0].Commit, b.Tables[0].Catalog, b.Tables[0].Maintenance = lasting, lasting, lasting
		}},
		{[]finding.Kind{finding.StoreFailing, finding.TableFailing, finding.RetentionWaits}, 3, func(b *B) {
			b.Store.Error, b.Tables[0].Commit, b.TablePartitions[0].HoldsRetention = "refused", lasting, true
		}},
		{[]finding.Kind{finding.TableDamaged}, 1, func(b *B) {
			b.Tables[0].Maintenance = lasting
			b.Tables[0].Maintenance.Damaged = true
		}},
		{[]finding.Kind{finding.TableDamaged}, 1, func(b *B) {
			b.Tables[0].Commit = lasting
			b.Tables[0].Commit.Damaged = true
		}},
		{[]finding.Kind{finding.TableSkipped, finding.TableRejected, finding.TableConflict}, 0, func(b *B) {
			b.Tables[0].Skipped, b.Tables[0].Rejected, b.Tables[0].Conflicts = 1, 1, []string{"amount"}
		}},
		{[]finding.Kind{finding.TableRenamed}, 0, func(b *B) { b.Tables[0].Renames = []string{"price"} }},
	} {
		answers := oneTable()
		c.change(answers[0].Broker)
		got := listStores(answers)
		hasKind := func(f finding.Finding, kind finding.Kind) bool { return f.Kind == kind }
		if finding.Problems(got) != c.problems || !slices.EqualFunc(got, c.want, hasKind) {
			t.Errorf("got %+v, want %q with %d problems", got, c.want, c.problems)
		}
	}
}

func TestOneFailingDirectoryIsNoOutageOfTheStore(t *testing.T) {
	answers := oneTable()
	b := answers[0].Broker
	b.Store.Error, b.Garbage.Error = "put tables/t-1/data/f in s3://b: denied", "another cause"
	b.Store.OfTable = true
	if got := listStores(answers); len(got) != 2 || !strings.Contains(got[0].Message, "files fail: put tables/t-1") {
		t.Errorf("while the journal works: %+v", got)
	}
	b.Journal.Error = "denied"
	if got := listStores(answers); len(got) != 1 || !strings.Contains(got[0].Message, "Nothing is uploaded") {
		t.Errorf("while the journal fails too: %+v", got)
	}
}

func TestADropIsNotAdvisedForS3Tables(t *testing.T) {
	for location, want := range map[string]bool{"s3://x--table-s3": false, "s3://lake/t": true} {
		stores := oneTable()
		stores[0].Tables[0].Misplaced = location
		if got := listStores(stores)[0].Message; strings.Contains(got, "drop") != want {
			t.Errorf("the advice for %s is %q", location, got)
		}
	}
}

func TestADismissalOfRejectedRecordsLastsUntilMoreAreRejected(t *testing.T) {
	store := oneTable()[0]
	table := &store.Tables[0]
	table.Rejected = 3
	dismissed := finding.Dismiss("", listed(OfStore(store)...)[0].Events)
	for _, step := range []struct {
		rejected, cleared int64
		want              int
	}{{3, 0, 0}, {1, 2, 0}, {2, 2, 1}} {
		table.Rejected, table.Cleared = step.rejected, step.cleared
		if got := finding.List(OfStore(store), dismissed); len(got) != step.want {
			t.Errorf("%+v: got %+v", step, got)
		}
	}
}
