package storageadmin

import (
	"fmt"
	"strings"
	"time"

	"ottla/internal/admin"
	"ottla/internal/base/tableconfig"
	"ottla/internal/storage/status"
	"ottla/protocol/config"
)

// Kinds of Finding about Iceberg tables. Damage and failures begin as notices.
const (
	KindTableDamaged            = "table_damaged"             // a file is missing or corrupt
	KindTableFailing            = "table_failing"             // commits fail
	KindRetentionWaits          = "retention_waits"           // logs keep records only because a table lacks them
	KindTableOverdue            = "table_overdue"             // a table does not keep up
	KindTableCatalogFailing     = "table_catalog_failing"     // the external catalog is not updated
	KindTableCatalogLocation    = "table_catalog_location"    // a notice: the external catalog has another location
	KindTableCatalogUnprotected = "table_catalog_unprotected" // a notice: a drop there would delete the files
	KindTableMaintenanceFailing = "table_maintenance_failing" // files are not merged or deleted
	KindTableSkipped            = "table_skipped"             // a notice: records were deleted before a table had them
	KindTableRewound            = "table_rewound"             // a notice: a table has records that its topic has lost
	KindTableForgotten          = "table_forgotten"           // a notice: the store has a table that the metadata lacks
	KindTableRejected           = "table_rejected"            // a notice: a side table has records
	KindTableConflict           = "table_conflict"            // a notice: a field has a second column
	KindTableRenamed            = "table_renamed"             // a notice: Protobuf fields share a column
	KindTableIncomplete         = "table_incomplete"          // a notice: columns could not hold a valid value
	KindTableUnpartitioned      = "table_unpartitioned"       // a notice: the partitioning does not fit the columns
	KindTableNearLimit          = "table_near_limit"          // a notice: an upsert table is nearly full
	KindTableKeysChanged        = "table_keys_changed"        // a notice: an upsert table may have a row twice
)

// tableFailureGrace is how long a failure is only a notice. Any leader change can fail one commit.
const tableFailureGrace = 30 * time.Second

// addTables adds the tables that a broker commits, and the partitions that it leads.
func (s storageSurvey) addTables(node int32, b *status.Broker) {
	for i := range b.Tables {
		s.addTableFailures(node, &b.Tables[i])
		s.addTableNotices(node, &b.Tables[i])
	}
	if len(b.ForgottenTables) > 0 {
		s.add(storageCause{KindTableForgotten, true, "the store has Iceberg tables that are newer than the restored or " +
			"recovered metadata, so no catalog lists them", "They may have records that are nowhere else. Read them by " +
			"their locations, and then move or delete those directories"}, node, admin.Abbreviate(b.ForgottenTables))
	}
	for _, p := range b.TablePartitions {
		switch name := admin.PartitionName(p.Topic, p.Partition); {
		case p.HoldsRetention:
			s.add(storageCause{KindRetentionWaits, false, "retention waits for the Iceberg table, so the log grows",
				"`ottla storage status` shows the lag. To free the space at the cost of records that the table lacks, " +
					"set the topic's " + config.IcebergMode + " to disabled"}, node, "", name)
		case p.Overdue && !storeFails(b): // or the broker's finding covers it
			s.add(storageCause{KindTableOverdue, false, "the Iceberg table is overdue, so queries lack recent records",
				"`ottla storage status` shows the lag, and `ottla storage flush` names the cause"}, node, "", name)
		}
	}
}

func (s storageSurvey) addTable(c storageCause, node int32, detail, table string) {
	s.add(c, node, detail)
	s[c].tables = append(s[c].tables, table)
}

// addTableFailures does not defer to a failure of the store, which may concern only the files of another table.
func (s storageSurvey) addTableFailures(node int32, t *status.Table) {
	add := func(f status.Failure, kind, what, advice string) {
		if f.Error != "" {
			s.addTable(storageCause{kind, f.FailingMs < tableFailureGrace.Milliseconds(), what, advice}, node, f.Error, t.Name)
		}
	}
	add(t.Catalog, KindTableCatalogFailing, "the external catalog is not updated, so its readers lack recent records",
		"Check ottla.iceberg.catalog.url and its login. The nodes' own catalog is not affected")
	addWork := func(f status.Failure, kind, what, advice string) {
		if f.Damaged {
			kind, what = KindTableDamaged, "a file is missing or corrupt"
			advice = "Take it from a backup. `ottla storage verify --deep` looks for others"
		}
		add(f, kind, what, advice)
	}
	addWork(t.Commit, KindTableFailing, "commits fail, so queries lack recent records",
		"The broker retries, and retention keeps the records meanwhile")
	if !t.Commit.Damaged || !t.Maintenance.Damaged { // or the table would be listed twice
		addWork(t.Maintenance, KindTableMaintenanceFailing, "maintenance fails, so small or unused files accumulate",
			checkStoreAdvice)
	}
}

// addTableNotices adds facts that stay true for as long as the table exists, and so must not fail a health check.
func (s storageSurvey) addTableNotices(node int32, t *status.Table) {
	if t.TopicDeleted || t.Dropping {
		return
	}
	counted := func(n int64, noun string) string { return fmt.Sprintf("%s (%s)", t.Name, admin.Quantity(int(n), noun)) }
	if t.Skipped > 0 {
		s.addTable(storageCause{KindTableSkipped, true, "records were deleted before the table had them",
			"The table goes on after the gap"}, node, "", counted(t.Skipped, "offset"))
	}
	if t.Rewound > 0 {
		s.addTable(storageCause{KindTableRewound, true, "the topic has lost records that the table keeps",
			"New records get their offsets, so a partition and offset can occur twice"}, node, "", counted(t.Rewound, "offset"))
	}
	s.addLayoutNotices(node, t)
	if t.Rejected > 0 {
		what := "records were rejected"
		if t.Upsert {
			what += ", so the rows of their keys may be outdated or missing"
		}
		s.addTable(storageCause{KindTableRejected, true, what,
			"The table of the same name in the namespace ottla_errors has their bytes and the reasons. " +
				"Once their schema is right, run `ottla storage retry-table`. " +
				"A record that was too large is shortened there, and whole only in the topic"},
			node, "", counted(t.Rejected, "record"))
	}
	if len(t.Conflicts) > 0 {
		s.addTable(storageCause{KindTableConflict, true, "a field's type has changed in a way that Iceberg cannot express",
			"Nothing is lost, but queries must read both columns"}, node, t.Conflicts[0], t.Name)
	}
	if len(t.Renames) > 0 {
		s.addTable(storageCause{KindTableRenamed, true, "a Protobuf field has taken the number and column of another",
			"That is right for a renamed field. If it means something else, queries must tell the rows apart by their " +
				"schema_id"}, node, t.Renames[0], t.Name)
	}
}

// nearLimitPercent leaves an operator time to act before an upsert table stops.
const nearLimitPercent = 80

func (s storageSurvey) addLayoutNotices(node int32, t *status.Table) {
	if t.Incomplete {
		s.addTable(storageCause{KindTableIncomplete, true, "valid values did not fit their columns, which are null instead",
			"Such a row has an incomplete_reason, and the record's bytes in the column value"}, node, "", t.Name)
	}
	if t.Misplaced != "" {
		s.addTable(storageCause{KindTableCatalogLocation, true,
			"the external catalog has another location for the table, so the credentials that it vends cannot read the files",
			adviceOnLocation(t.Misplaced)}, node, t.Misplaced, t.Name)
	}
	if t.Unprotected != "" {
		s.addTable(storageCause{KindTableCatalogUnprotected, true,
			"a DROP TABLE in the external catalog may delete the table's files",
			"Let the brokers reach Lakekeeper's /management API and set the protection of their tables"},
			node, t.Unprotected, t.Name)
	}
	if t.Unavailable > 0 {
		s.addTable(storageCause{KindTableIncomplete, true, "updates left out a large value that the table lacked, " +
			"so their rows got Debezium's placeholder or perhaps an older value",
			"Have Debezium take a new snapshot. With REPLICA IDENTITY FULL, PostgreSQL always sends such values"},
			node, "", fmt.Sprintf("%s (%s)", t.Name, admin.Quantity(int(t.Unavailable), "update")))
	}
	if t.KeysChanged != "" {
		s.addTable(storageCause{KindTableKeysChanged, true,
			t.KeysChanged + ", so the table may have duplicate or deleted rows",
			"To remove such a row, write a tombstone with its key and headers. This notice stays until the table is dropped"},
			node, "", t.Name)
	}
	if t.Unpartitioned != "" {
		s.addTable(storageCause{KindTableUnpartitioned, true, "new files are not partitioned",
			"Queries get all rows. Correct the topic's " + tableconfig.PartitionBy}, node, t.Unpartitioned, t.Name)
	}
	if t.LimitPercent >= nearLimitPercent {
		s.addTable(storageCause{KindTableNearLimit, true, "an upsert table is near its limit of size",
			"At the limit its commits fail. Delete keys before that, or build the table again without " + tableconfig.Upsert},
			node, "", fmt.Sprintf("%s (%d %%)", t.Name, t.LimitPercent))
	}
}

// adviceOnLocation knows S3 Tables by the reserved suffix of its buckets. cause quotes the copy's location.
func adviceOnLocation(cause string) string {
	if strings.Contains(cause, "--table-s3") {
		return "S3 Tables always chooses the location. Give readers their own credentials, or publish to Glue instead"
	}
	return "Give readers their own credentials, or allow the location in the catalog. If that cannot move a table, " +
		"drop it there with purgeRequested=false (in Lakekeeper also force=true), and ottla creates it again"
}
