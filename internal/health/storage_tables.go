package health

import (
	"fmt"
	"strings"
	"time"

	"ottla/internal/base/phrase"
	"ottla/internal/meta/finding"
	"ottla/internal/storage/status"
)

const (
	// tableFailureGrace is how long a failure is only a notice. Any leader change can fail one commit.
	tableFailureGrace = 30 * time.Second
	// nearLimitPercent leaves an operator time to act before an upsert table stops.
	nearLimitPercent = 80
	// seeColumns stands for the names of columns, which need Read on the topic.
	seeColumns = "`ottla table describe` names the columns"
)

// addTables adds the tables that a broker commits, and the partitions that it leads.
func (s *storeSurvey) addTables() {
	for i := range s.Tables {
		t := &s.Tables[i]
		s.addTableFailures(t)
		if !t.TopicDeleted && !t.Dropping {
			s.addTableEvents(t)
			s.addTableSetUp(t)
		}
	}
	if forgotten := s.ForgottenTables; len(forgotten) > 0 {
		s.add(s.raise(finding.TableForgotten, "the store has Iceberg tables that are newer than the restored or "+
			"recovered metadata, so no catalog lists them", phrase.Abbreviate(forgotten)).Past(forgotten))
	}
	for _, p := range s.TablePartitions {
		switch name := phrase.PartitionName(p.Topic, p.Partition); {
		case p.HoldsRetention:
			s.add(s.raise(finding.RetentionWaits, "retention waits for the Iceberg table, so the log grows", "").On(name))
		case p.Overdue && !s.storeFails():
			s.add(s.raise(finding.TableOverdue, "the Iceberg table is overdue, so queries lack recent records", "").On(name))
		}
	}
}

func (s *storeSurvey) ofTable(kind finding.Kind, table, fact, detail string) finding.Raised {
	f := s.raise(kind, fact, detail)
	f.Tables = []string{table}
	return f
}

// addTableFailures does not defer to a failure of the store, which may concern only the files of another table.
func (s *storeSurvey) addTableFailures(t *status.Table) {
	add := func(f status.Failure, kind finding.Kind, fact string) {
		if f.Error != "" {
			s.add(s.ofTable(kind, t.Name, fact, f.Error).MildIf(f.FailingMs < tableFailureGrace.Milliseconds()))
		}
	}
	addWork := func(f status.Failure, kind finding.Kind, fact string) {
		if f.Damaged {
			kind, fact = finding.TableDamaged, "a file is missing or corrupt"
		}
		add(f, kind, fact)
	}
	add(t.Catalog, finding.TableCatalogFailing, "the external catalog is not updated, so its readers lack recent records")
	addWork(t.Commit, finding.TableFailing, "commits fail, so queries lack recent records")
	if !t.Commit.Damaged || !t.Maintenance.Damaged { // or the table would be listed twice
		addWork(t.Maintenance, finding.TableMaintenanceFailing, "maintenance fails, so small or unused files accumulate")
	}
}

// addTableEvents adds what has happened to a table. A dismissal lasts until it happens again.
func (s *storeSurvey) addTableEvents(t *status.Table) {
	add := func(f finding.Raised, event ...any) { s.add(f.Past(t.Name, t.Location, event)) }
	counted := func(n int64, noun string) string {
		return fmt.Sprintf("%s (%s)", t.Name, phrase.Quantity(int(n), noun))
	}
	if t.Skipped > 0 {
		add(s.ofTable(finding.TableSkipped, counted(t.Skipped, "offset"),
			"records were deleted before the table had them", ""), t.Skipped)
	}
	if t.Rewound > 0 {
		add(s.ofTable(finding.TableRewound, counted(t.Rewound, "offset"),
			"the topic has lost records that the table keeps", ""), t.Rewound)
	}
	if t.Rejected > 0 {
		f := s.ofTable(finding.TableRejected, counted(t.Rejected, "record"), "records were rejected", "")
		if t.Upsert {
			f.Fact += ", so the rows of their keys may be outdated or missing"
		}
		add(f, t.Rejected+t.Cleared) // which a retry or an expiry does not change
	}
	if len(t.Conflicts) > 0 {
		add(s.ofTable(finding.TableConflict, t.Name,
			"a field's type has changed in a way that Iceberg cannot express", seeColumns), t.Conflicts)
	}
	if len(t.Renames) > 0 {
		add(s.ofTable(finding.TableRenamed, t.Name,
			"a Protobuf field has taken the number and column of another", seeColumns), t.Renames)
	}
	if t.Incomplete {
		add(s.ofTable(finding.TableIncomplete, t.Name, "valid values did not fit their columns, which are null instead", ""))
	}
	if t.Unavailable > 0 {
		add(s.ofTable(finding.TableIncomplete, counted(t.Unavailable, "update"), "updates left out a large value, "+
			"and the table cannot be sure of it; the column _unconfirmed names such fields", "").
			Advise("Have Debezium take a new snapshot. With REPLICA IDENTITY FULL, PostgreSQL always sends such values"),
			t.Unavailable)
	}
	if t.KeysChanged != "" {
		add(s.ofTable(finding.TableKeysChanged, t.Name,
			t.KeysChanged+", so the table may have duplicate or deleted rows", ""), t.KeysChanged)
	}
}

func (s *storeSurvey) addTableSetUp(t *status.Table) {
	if t.Misplaced != "" {
		f := s.ofTable(finding.TableCatalogLocation, t.Name, "the external catalog has another location for the table, "+
			"so the credentials that it vends cannot read the files", t.Misplaced)
		if strings.Contains(t.Misplaced, s3TablesSuffix) {
			f.Advice = "S3 Tables always chooses the location. Give readers their own credentials, or publish to Glue instead"
		}
		s.add(f)
	}
	if t.Unprotected != "" {
		s.add(s.ofTable(finding.TableCatalogUnprotected, t.Name,
			"a DROP TABLE in the external catalog may delete the table's files", t.Unprotected))
	}
	if t.Unpartitioned != "" {
		s.add(s.ofTable(finding.TableUnpartitioned, t.Name, "new files are not partitioned", t.Unpartitioned))
	}
	if t.LimitPercent >= nearLimitPercent {
		s.add(s.ofTable(finding.TableNearLimit, fmt.Sprintf("%s (%d %%)", t.Name, t.LimitPercent),
			"an upsert table is near its limit of size", ""))
	}
}

// s3TablesSuffix is reserved by AWS for the buckets of S3 Tables. Table.Misplaced quotes the catalog's location.
const s3TablesSuffix = "--table-s3"
