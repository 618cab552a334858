package finding

// DamagedObjectAdvice is also that of `ottla storage verify`.
const DamagedObjectAdvice = "Put the objects back from a backup, an earlier version in the " +
	"bucket or another copy of the store, or give their records up with `ottla topic trim`"

// The kinds about the object store, the backup and tables.
var (
	StoreFailing = storage.add("store_failing", Row{Severity: Problem,
		Meaning: "The object store fails, or is not this cluster's.",
		Advice:  "Run `ottla storage check`",
		Ends:    "requests succeed"})
	DisklessFailing = storage.add("diskless_failing", Row{Severity: Problem,
		Meaning: "Clients of [diskless topics](../use/diskless.md#when-the-store-fails) get errors from the store.",
		Advice:  "Run `ottla storage check`",
		Ends:    "requests succeed"})
	CutOff = storage.add("cut_off", Row{Severity: Problem,
		Meaning: "One broker cannot use the object store, so other replicas lead its tiered and diskless partitions.",
		Advice:  "`ottla storage check` names the cause",
		Ends:    "its uploads have worked for a while"})
	Held = storage.add("held", Row{Severity: Problem,
		Meaning: "Leaders of tiered partitions serve no client until they have read the catalog.",
		Advice:  "That needs a leader for __ottla_objects, and may need the object store",
		Ends:    "the leaders have read it"})
	ObjectsDamaged = storage.add("objects_damaged", Row{Severity: Problem,
		Meaning: "Objects were found missing or corrupt.",
		Advice:  "`ottla storage verify --deep` lists all. " + DamagedObjectAdvice,
		Ends: "the objects are back, or their records trimmed; for shared objects, a minute after the last failed" +
			" read"})
	TieringFailing = storage.add("tiering_failing", Row{Severity: Problem,
		Meaning: "Uploads or compaction in the store fail for another reason than the store.",
		Advice:  "The leader's log has the details",
		Ends:    "the next attempt succeeds"})
	UploadOverdue = storage.add("upload_overdue", Row{Severity: Problem,
		Meaning: "Uploads lag by more than their settings plan.",
		Advice: "`ottla storage status` shows the lag. Check the speed of the store, and " +
			"remote.log.manager.copy.max.bytes.per.second",
		Ends: "the uploads have caught up"})
	JournalDamaged = storage.add("journal_damaged", Row{Severity: Problem, Mild: Warning,
		Meaning: "The store has lost a part of the journal, so a restore would refuse. It is a warning once the " +
			"brokers have written it again.",
		Advice: "Check the bucket's lifecycle rules, and who else may delete there",
		Ends:   "an hour has passed since the repair, or you dismiss it"})
	BackupDamaged = storage.add("backup_damaged", Row{Severity: Problem, Mild: Warning,
		Meaning: "The background check or `ottla backup verify` has found objects of the backup missing or corrupt. " +
			"The brokers copy again, and it is a warning once a recent moment is intact.",
		Advice: "The brokers copy the partitions again for later moments. Find out what else changes the store, and" +
			" run `ottla backup verify`",
		Ends: "the damaged moments have expired; the warning also when you dismiss it"})
	BackupStale = storage.add("backup_stale", Row{Severity: Problem,
		Meaning: "The backup's newest moment is older than two minutes and six journal intervals, or none is known. " +
			"It is a notice while the first copy runs.",
		Advice: "`ottla backup status` shows the progress",
		Ends:   "there is a recent moment"})
	BackupOff = storage.add("backup_off", Row{Severity: Warning,
		Meaning: "The backup was switched off. The store still has it, until its retention has passed.",
		Advice:  "Switch it on with `ottla config set cluster ottla.backup.enable=true`",
		Ends:    "the backup is on or deleted, or you dismiss it"})
	BackupPartial = storage.add("backup_partial", Row{Severity: Problem,
		Meaning: "The backup goes on without the latest records of partitions that are offline or unreadable. It is " +
			"a notice until the last whole moment is as old as `backup_stale` allows.",
		Advice: "Bring the partitions back. Otherwise restore what you need of their topics under other names, and " +
			"then delete those topics or set ottla.backup.exclude=true on them",
		Ends: "a moment has all partitions"})
	JournalStale = storage.add("journal_stale", Row{Severity: Problem,
		Meaning: "A restore would lack more than 30 seconds and three journal intervals of changes. It is a notice " +
			"while uploads fail but the journal is recent.",
		Advice: "Run `ottla storage flush`, which names the cause",
		Ends:   "the journal is uploaded"})
	TableDamaged = storage.add("table_damaged", Row{Severity: Problem,
		Meaning: "A [file of a table](../use/tables.md#maintenance) is missing or corrupt, so queries can fail. It " +
			"is a notice for 30 seconds.",
		Advice: "Take it from a backup. `ottla storage verify --deep` looks for others",
		Ends:   "the file is back; corruption that only `--deep` finds is forgotten when the committer changes"})
	TableFailing = storage.add("table_failing", Row{Severity: Problem,
		Meaning: "A table's commits fail. It is a notice for 30 seconds.",
		Advice:  "The broker retries, and retention keeps the records meanwhile",
		Ends:    "a commit succeeds"})
	RetentionWaits = storage.add("retention_waits", Row{Severity: Problem,
		Meaning: "A log keeps records only because its [table](../use/tables.md#retention-and-lag) lacks them.",
		Advice: "`ottla storage status` shows the lag. To free the space at the cost of records that the table " +
			"lacks, set the topic's ottla.iceberg.mode to disabled",
		Ends: "the table has the records"})
	TableOverdue = storage.add("table_overdue", Row{Severity: Problem,
		Meaning: "An [Iceberg table](../use/tables.md#retention-and-lag) does not keep up.",
		Advice:  "`ottla storage status` shows the lag, and `ottla storage flush` names the cause",
		Ends:    "the table has caught up"})
	TableCatalogFailing = storage.add("table_catalog_failing", Row{Severity: Problem,
		Meaning: "The external catalog is not updated. It is a notice for 30 seconds.",
		Advice:  "Check ottla.iceberg.catalog.url and its login. The nodes' own catalog is not affected",
		Ends:    "an update succeeds"})
	TableMaintenanceFailing = storage.add("table_maintenance_failing", Row{Severity: Warning, Mild: Warning,
		Meaning: "A table's files are not merged or deleted. It passes the check for 30 seconds.",
		Advice:  "Run `ottla storage check`",
		Ends:    "maintenance succeeds"})
	DeletionFailing = storage.add("deletion_failing", Row{Severity: Warning,
		Meaning: "Unused objects or expired parts of the backup are not deleted.",
		Advice:  "Check that the credentials allow listing and deleting, with `ottla storage check`",
		Ends:    "a deletion succeeds"})
	SweepBlocked = storage.add("sweep_blocked", Row{Severity: Warning, Mild: Warning,
		Meaning: "Unused shared objects of diskless topics are not deleted. It passes the check for an hour.",
		Advice:  "The store grows until one succeeds, and nothing is lost",
		Ends:    "a sweep succeeds"})
	SweepBehind = storage.add("sweep_behind", Row{Severity: Warning, Mild: Warning,
		Meaning: "For 15 minutes the sweep has not caught up with the shared objects that are [due for " +
			"deletion](../operate/object-stores.md#deleted-objects). It passes the check for an hour.",
		Advice: "Nothing is lost. If their number keeps growing, raise ottla.diskless.linger.ms to write fewer",
		Ends:   "the sweep has caught up"})
	ObjectsSpared = storage.add("objects_spared", Row{Severity: Warning, Passes: true,
		Meaning: "The store has records that the catalog does not list.",
		Advice:  "If no records are missing, run `ottla storage release`",
		Ends:    "you run `ottla storage release`"})
	SettingsDiffer = storage.add("settings_differ", Row{Severity: Warning, Passes: true,
		Meaning: "Brokers of a cluster with a store disagree on a setting that decides what is kept, such as " +
			"`log.retention.ms`, on `super.users` or the rules that name users, or on having a listener without" +
			" a login or TLS.",
		Advice: "Give all brokers the same value",
		Ends:   "the brokers agree"})
	TableSkipped = storage.add("table_skipped", Row{Severity: Notice, Passes: true,
		Meaning: "Records were deleted before a table had them.",
		Advice:  "The table goes on after the gap",
		Ends:    "you dismiss it"})
	TableRewound = storage.add("table_rewound", Row{Severity: Notice, Passes: true,
		Meaning: "A table keeps records that its topic has lost, so [offsets can " +
			"repeat](../use/tables.md#guarantees).",
		Advice: "New records get their offsets, so a partition and offset can occur twice",
		Ends:   "you dismiss it"})
	TableForgotten = storage.add("table_forgotten", Row{Severity: Notice, Passes: true,
		Meaning: "The store has a table that is newer than the [restored or recovered " +
			"metadata](../use/tables.md#after-a-topic-has-lost-records).",
		Advice: "They may have records that are nowhere else. Read them by their locations, and then move or delete" +
			" those directories",
		Ends: "the directories are gone, or you dismiss it"})
	TableRejected = storage.add("table_rejected", Row{Severity: Notice, Passes: true,
		Meaning: "Records are in a table's side table.",
		Advice: "`ottla table rejected` shows the reasons, and the table of the same name in the namespace " +
			"ottla_errors has their bytes. Once the cause is fixed, run `ottla table retry`",
		Ends: "the side table is empty, or you dismiss it"})
	TableConflict = storage.add("table_conflict", Row{Severity: Notice, Passes: true,
		Meaning: "A field has a second column, because its type has changed.",
		Advice:  "Nothing is lost, but queries must read both columns",
		Ends:    "you dismiss it"})
	TableRenamed = storage.add("table_renamed", Row{Severity: Notice, Passes: true,
		Meaning: "[Protobuf fields of different names](../use/tables.md#renamed-protobuf-fields) share a column.",
		Advice: "That is right for a renamed field. If it means something else, queries must tell the rows apart by" +
			" their schema_id",
		Ends: "you dismiss it"})
	TableIncomplete = storage.add("table_incomplete", Row{Severity: Notice, Passes: true,
		Meaning: "A column could not hold a valid value, so a row is [incomplete](../use/tables.md#columns); or an upsert " +
			"table cannot be sure of a [large unchanged value](../use/upsert-tables.md#unchanged-large-values).",
		Advice: "Such a row has an incomplete_reason, and the record's bytes in the column value",
		Ends:   "you dismiss it; further values that do not fit do not bring it back"})
	TableKeysChanged = storage.add("table_keys_changed", Row{Severity: Notice, Passes: true,
		Meaning: "An upsert table may not [match new keys](../use/upsert-tables.md#which-record-is-the-latest) with " +
			"old ones.",
		Advice: "To remove such a row, write a tombstone with its key and headers",
		Ends:   "you dismiss it"})
	TableUnpartitioned = storage.add("table_unpartitioned", Row{Severity: Notice, Passes: true,
		Meaning: "The [partitioning](../use/tables.md#partitioning-and-expiry) does not fit the table's columns.",
		Advice:  "Queries get all rows. Correct the topic's ottla.iceberg.partition.by",
		Ends:    "the partitioning fits"})
	TableNearLimit = storage.add("table_near_limit", Row{Severity: Notice, Passes: true,
		Meaning: "An upsert table has 80 % of its [limit](../use/upsert-tables.md#limits).",
		Advice: "At the limit its commits fail. Delete keys before that, or build the table again without " +
			"ottla.iceberg.upsert",
		Ends: "the table is smaller"})
	RecordsLost = storage.add("records_lost", Row{Severity: Notice, Passes: true,
		Meaning: "A diskless partition has lost committed records with a replica, because the journal lacked them " +
			"too.",
		Advice: "Consumers skip their offsets. The leader's log names them for each partition",
		Ends:   "the leader changes, retention passes them, or you dismiss it"})
	RecordsKept = storage.add("records_kept", Row{Severity: Problem,
		Meaning: "Replicas keep tiered records, because their copy in the store cannot be confirmed. It is a notice " +
			"for 30 seconds.",
		Advice: "That needs the store, and a leader for __ottla_objects",
		Ends:   "the copy is confirmed, or the records are trimmed"})
	CheckFailing = storage.add("check_failing", Row{Severity: Problem,
		Meaning: "The background check of the objects fails.",
		Advice:  "Run `ottla storage check`",
		Ends:    "a check succeeds"})
	Drill = storage.add("drill", Row{Severity: Notice, Passes: true, Caveat: "this is a drill",
		Meaning: "The node was made by `ottla cluster restore --drill`, and cannot take the place of a lost cluster.",
		Advice: "Its tiered records stay readable while the original backup has the moment. Delete its data directory " +
			"when you are done",
		Ends: "never"})
	BackupGap = storage.add("backup_gap", Row{Severity: Notice, Passes: true,
		Meaning: "The backup has no moment for over ten minutes and 30 journal intervals.",
		Advice:  "Records that were both written and deleted in that time cannot be restored",
		Ends:    "a day has passed, or you dismiss it"})
	SecretsOmitted = storage.add("secrets_omitted", Row{Severity: Warning, Passes: true, SetUp: true,
		Meaning: "A restore would lack the users' credentials.",
		Advice:  "Start the nodes with --secret-file, and keep a copy of that file elsewhere",
		Ends:    "the nodes have a secret file"})
	BackupLocal = storage.add("backup_local", Row{Severity: Notice, Passes: true, SetUp: true,
		Meaning: "The backup lies inside a log directory.",
		Advice:  "Stop the node, copy the store to a bucket or another disk, and start with --storage URL",
		Ends:    "the store has moved"})
	TableCatalogLocation = storage.add("table_catalog_location", Row{Severity: Notice, Passes: true, SetUp: true,
		Meaning: "The external catalog has another [location](../use/tables.md#vended-credentials) for a table, so " +
			"its vended credentials cannot read the files.",
		Advice: "Give readers their own credentials, or allow the location in the catalog. If that cannot move a " +
			"table, drop it there with purgeRequested=false (in Lakekeeper also force=true), and ottla creates " +
			"it again",
		Ends: "the catalog has the table's location"})
	TableCatalogUnprotected = storage.add("table_catalog_unprotected", Row{Severity: Notice, Passes: true, SetUp: true,
		Meaning: "The brokers cannot [protect](../use/tables.md#external-catalogs) a table in Lakekeeper, so a " +
			"`DROP TABLE` there may delete its files.",
		Advice: "Let the brokers reach Lakekeeper's /management API and set the protection of their tables",
		Ends:   "the table is protected"})
)
