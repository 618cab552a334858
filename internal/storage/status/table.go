package status

// The operations of protocol.StorageCommandTag on Iceberg tables.
const (
	// FlushTables brings the tables that the broker commits up to date: that of Request.Topic, or all.
	FlushTables Op = "flush-tables"
	// RetryTable is FlushTables after another attempt at the records in the side table.
	RetryTable Op = "retry-table"
	// ResumeRetry is RetryTable, but waits for an attempt that is in progress.
	ResumeRetry Op = "resume-retry"
	// VerifyTables checks the files of the cluster's tables: those that Request.Topic names, or all.
	VerifyTables Op = "verify-tables"
	// SuspectTable has a table's committer repeat a VerifyTables that has found damage, and report it while it lasts.
	SuspectTable Op = "suspect-table"
	// DropTable deletes the table that the catalog calls Request.Topic, with its side table and its files.
	DropTable Op = "drop-table"
)

// Table describes an Iceberg table, as the broker that commits it sees it.
type Table struct {
	Name         string `json:"name"`                    // in the catalog, without the namespace
	ExternalName string `json:"external_name,omitempty"` // in the external catalog, if there is one
	Topic        string `json:"topic"`
	TopicDeleted bool   `json:"topic_deleted,omitempty"`
	Mode         string `json:"mode"` // ottla.iceberg.mode; disabled for a deleted topic
	Dropping     bool   `json:"dropping,omitempty"`
	Location     string `json:"location,omitempty"` // empty before the first commit
	Skipped      int64  `json:"skipped,omitempty"`  // offsets that were deleted before the table had them

	Loaded      bool     `json:"loaded"` // the broker knows the other fields of this block
	Rows        int64    `json:"rows"`
	Rejected    int64    `json:"rejected"` // the rows of the side table
	Bytes       int64    `json:"bytes"`
	Files       int64    `json:"files"`
	Manifests   int      `json:"manifests"`
	Snapshots   int      `json:"snapshots"`
	CommitAgeMs int64    `json:"commit_age_ms"`
	Rewound     int64    `json:"rewound,omitempty"`   // offsets that the table has and a log has lost
	Conflicts   []string `json:"conflicts,omitempty"` // the schema changes that Iceberg could not express
	Renames     []string `json:"renames,omitempty"`   // the columns that take Protobuf fields of several names
	Cleared     int64    `json:"cleared,omitempty"`   // rows that a retry or expiry has taken from the side table
	Upsert      bool     `json:"upsert,omitempty"`
	// ColumnNotes tell of values in _extra, and of widenings that are in progress or were refused.
	ColumnNotes []string `json:"column_notes,omitempty"`
	// LimitPercent is how much of its limit of keys or bytes an upsert table uses.
	LimitPercent int64 `json:"limit_percent,omitempty"`
	// KeysChanged names the forms of an upsert table's keys, if they have had several, such as two record types.
	KeysChanged string `json:"keys_changed,omitempty"`
	// Unavailable counts the updates whose unchanged large value an upsert table did not have for certain.
	Unavailable int64 `json:"unavailable,omitempty"`
	// Incomplete says that the columns could not hold all of a valid record.
	Incomplete bool `json:"incomplete,omitempty"`
	// Misplaced says why the external catalog has another location for the table.
	Misplaced string `json:"misplaced,omitempty"`
	// Unprotected says why Lakekeeper has not protected the table's copy against a drop.
	Unprotected string `json:"unprotected,omitempty"`
	// Unpartitioned says why new files are not partitioned as the topic's config asks.
	Unpartitioned string `json:"unpartitioned,omitempty"`

	Commit      Failure `json:"commit,omitzero"`
	Maintenance Failure `json:"maintenance,omitzero"`
	Catalog     Failure `json:"catalog,omitzero"` // the external one
}

// Failure says why work fails. It is zero while the work succeeds.
type Failure struct {
	Error     string `json:"error"`
	FailingMs int64  `json:"failing_ms"`
	Damaged   bool   `json:"damaged,omitempty"` // the cause is a missing or corrupt file
}

// TablePartition says how far a table is behind a partition, as the partition's leader sees it.
type TablePartition struct {
	Topic      string `json:"topic"`
	Partition  int32  `json:"partition"`
	Offset     int64  `json:"offset"`      // the table has the records below it
	LagRecords int64  `json:"lag_records"` // the offsets from there to the last stable offset
	LagMs      int64  `json:"lag_ms"`      // how long the oldest of them has waited at this leader
	// Overdue says that the lag has not shrunk for much longer than the commit interval.
	Overdue bool `json:"overdue,omitempty"`
	// HoldsRetention says that retention would have removed records, and has waited for the table
	// for longer than the commit interval.
	HoldsRetention bool `json:"holds_retention,omitempty"`
}

// FlushedTable is the outcome of FlushTables for one table.
type FlushedTable struct {
	Topic    string `json:"topic"`
	Rows     int64  `json:"rows"`
	Rejected int64  `json:"rejected"`
	Version  int64  `json:"version,omitempty"` // shows progress that adds no rows
	Error    string `json:"error,omitempty"`
	Retry    bool   `json:"retry,omitempty"` // Error is a change of the committer or the broker's time limit
}

// VerifiedTable is the outcome of VerifyTables for some or all files of a table and its side table.
type VerifiedTable struct {
	Name     string   `json:"name"`
	Files    int64    `json:"files"` // data files
	Bytes    int64    `json:"bytes"`
	Damaged  int64    `json:"damaged"`            // files that are missing or corrupt
	Findings []string `json:"findings,omitempty"` // about the first of them
	Error    string   `json:"error,omitempty"`    // why the check is incomplete
}

const maxTableFindings = 10

// AddDamage counts files that are missing or corrupt.
func (v *VerifiedTable) AddDamage(files int64, findings ...string) {
	v.Damaged += files
	v.Findings = append(v.Findings, findings[:min(len(findings), maxTableFindings-len(v.Findings))]...)
}
