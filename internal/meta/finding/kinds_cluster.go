package finding

import "ottla/internal/base/remedy"

// The kinds about nodes and partitions.
var (
	NoQuorum = cluster.add("no_quorum", Row{Severity: Problem,
		Meaning: "No node reaches a leader of the metadata quorum. In the metric: this node does not.",
		Advice: "Start the stopped controllers on their own data directories, or repair the network between them; " +
			"the cluster then recovers by itself. If a majority of the voters is lost for good, stop a " +
			"surviving controller and run `ottla cluster recover --data DIR` on it",
		Ends: "a majority of the voters answers"})
	Isolated = cluster.add("isolated", Row{Severity: Problem,
		Meaning: "The node that was asked cannot reach the quorum or apply its metadata, although others can.",
		Advice:  "Check the network between it and the controllers",
		Ends:    "the node has caught up"})
	SecondCluster = cluster.add("second_cluster", Row{Severity: Problem,
		Meaning: "A cluster that was [recovered](../operate/recovery.md#lost-quorum) from this one, or bootstrapped beside " +
			"it, runs too.",
		Advice: "Stop one of the two clusters",
		Ends:   "one of them has stopped"})
	OldNode = cluster.add("old_node", Row{Severity: Problem,
		Meaning: "A node runs the cluster from before a [recovery](../operate/recovery.md#lost-quorum).",
		Advice:  "Stop that node, and then empty or rejoin it",
		Ends:    "the node has stopped"})
	Unavailable = cluster.add("unavailable", Row{Severity: Problem,
		Meaning: "A partition has no leader.",
		Advice:  "Bring back a replica that has all its records",
		Ends:    "the partition has a leader"})
	SteppedAside = cluster.add("stepped_aside", Row{Severity: Problem,
		Meaning: "A broker is much slower than its peers or out of their reach, so [others work in its " +
			"place](../operate/operations.md#a-sick-node).",
		Advice: "Check its host; it returns by itself once it has been well for a while",
		Ends:   "the broker has returned"})
	Down = cluster.add("down", Row{Severity: Problem,
		Meaning: "A broker is fenced, or is unregistered but still has replicas.",
		Advice:  "Restart it. If it is gone for good, {remedy}", Remedy: remedy.Decommission,
		Ends: "the broker runs, or is decommissioned"})
	VoterDown = cluster.add("voter_down", Row{Severity: Problem,
		Meaning: "A voter does not answer the quorum's leader.",
		Advice:  "Restart it, or start another controller and run `ottla cluster remove-voter {node}`",
		Ends:    "the voter answers, or is replaced"})
	VotersChanging = cluster.add("voters_changing", Row{Severity: Warning,
		Meaning: "The quorum does not have its intended voters yet.",
		Advice:  "That ends when every controller is up and has caught up; do not stop a node until then",
		Ends:    "the new voters have caught up"})
	Joining = cluster.add("joining", Row{Severity: Warning,
		Meaning: "A new node has not registered yet.",
		Advice:  "That takes a few seconds; if the node does not appear, its log has the reason",
		Ends:    "the node has registered, or 30 seconds have passed"})
	MetadataFull = cluster.add("metadata_full", Row{Severity: Problem,
		Meaning: "The [metadata](../operate/operations.md#the-size-of-the-metadata) takes 224 MiB or more, so new " +
			"partitions are refused.",
		Advice: "Delete and purge unused topics, or delete configs and ACLs",
		Ends:   "the metadata is smaller"})
	Unreachable = cluster.add("unreachable", Row{Severity: Problem,
		Meaning: "A live broker does not answer the client. No node can see that, so the metric stays 0; Prometheus " +
			"has `up`.",
		Advice: "Check that it is running and that clients can reach its advertised address",
		Ends:   "the broker answers, or is fenced"})
	Damaged = cluster.add("damaged", Row{Severity: Problem,
		Meaning: "A replica is corrupt, and no other one is in sync.",
		Advice:  "Start the nodes of its other replicas, or restore a backup",
		Ends:    "the replica is replaced, or the corrupt records are deleted"})
	DiskFailing = cluster.add("disk_failing", Row{Severity: Problem,
		Meaning: "A log directory is full, stalled or offline, has a foreign entry with a partition's name, or " +
			"cannot rename the directories of a deleted or restored topic.",
		Advice: "Grow the volume, lower retention or delete a topic with `ottla topic delete --purge`",
		Ends:   "the directory takes writes"})
	DiskFilling = cluster.add("disk_filling", Row{Severity: Warning, Passes: true, Caveat: "a disk is filling",
		Meaning: "At the present growth of its logs, a log directory is full within an hour. The message names the " +
			"topic that grows most, and its producer.",
		Advice: "Lower retention or grow the volume, and see `ottla top`",
		Ends:   "the growth has slowed, or there is more space"})
	SecretsUnreadable = cluster.add("secrets_unreadable", Row{Severity: Problem,
		Meaning: "A broker cannot decrypt [stored secrets](../operate/security.md#stored-secrets), because they were" +
			" encrypted with another cluster secret.",
		Advice: "Start the node once with the old secret, or set the values again or delete them. An access key has" +
			" to be deleted and created again",
		Ends: "the secrets are readable or deleted"})
	Repairing = cluster.add("repairing", Row{Severity: Warning,
		Meaning: "Corrupt replicas are being fetched again.",
		Advice:  "Wait for the copy, and check the disk",
		Ends:    "the replicas are in sync"})
	CatchingUp = cluster.add("catching_up", Row{Severity: Warning,
		Meaning: "Replicas of a live broker are out of sync.",
		Advice:  "If that lasts, check replication throttles, its disk and the network",
		Ends:    "the replicas are in sync"})
	Copying = cluster.add("copying", Row{Severity: Notice,
		Meaning: "A reassignment copies replicas to a broker. It passes the check only if it is for balancing.",
		Advice:  "Wait for the copy",
		Ends:    "the replicas are in sync"})
	Growing = cluster.add("growing", Row{Severity: Warning,
		Meaning: "Topics that were created on fewer brokers are getting more replicas.",
		Advice:  "Do not stop a node or replace a disk until then",
		Ends:    "the new replicas are in sync"})
	Waiting = cluster.add("waiting", Row{Severity: Warning,
		Meaning: "Planned work [waits](#why-work-waits). Balancing and the return of leaderships are notices.",
		Ends:    "the work goes on"})
	Uncompacted = cluster.add("uncompacted", Row{Severity: Warning,
		Meaning: "Compaction of a replica keeps failing.",
		Advice:  "The broker retries, and its log has the details",
		Ends:    "a compaction succeeds"})
	Paused = cluster.add("paused", Row{Severity: Problem,
		Meaning: "A setting holds back compaction (a notice for an hour), uploads (a notice after an hour), or " +
			"commits below `min.insync.replicas` (a notice until the disk is full).",
		Advice: "Change the setting that the message names",
		Ends:   "the work goes on; for uploads also when you dismiss it"})
	Drained = cluster.add("drained", Row{Severity: Warning,
		Meaning: "A broker is drained.",
		Advice:  "Return it to service {remedy}", Remedy: remedy.EndDrain,
		Ends: "the drain is ended"})
	Decommissioned = cluster.add("decommissioned", Row{Severity: Warning,
		Meaning: "A broker is being decommissioned. It is a notice if only the broker's mark is left.",
		Advice:  "{remedy}", Remedy: remedy.FinishOrCancel,
		Ends: "the decommission is finished or cancelled"})
	Slow = cluster.add("slow", Row{Severity: Warning, Passes: true,
		Meaning: "For seconds, an fsync or the wait for a CPU has taken 50 ms or more on a broker that has not " +
			"stepped aside, or on most brokers.",
		Advice: "Use faster disks or more CPUs, add nodes, or lower the load",
		Ends:   "the figure is lower"})
	MemoryLow = cluster.add("memory_low", Row{Severity: Notice, Passes: true,
		Meaning: "A node's [memory limit](limits.md#memory) is too low for its state, or for some stored records.",
		Advice:  "Raise its memory limit",
		Ends:    "there is enough memory; for records, after ten minutes"})
	ConnectionsFull = cluster.add("connections_full", Row{Severity: Warning, Passes: true,
		Caveat:  "new connections are being refused",
		Meaning: "A broker has [too many connections](limits.md#who-is-refused), and refuses new ones.",
		Advice: "Find the application that has the most with `ottla top`, or raise max.connections and the limit of " +
			"open files",
		Ends: "none was refused for a minute"})
	StopWaiting = cluster.add("stop_waiting", Row{Severity: Notice, Passes: true,
		Meaning: "A broker was asked to stop, and [waits until that is " +
			"safe](../operate/operations.md#stopping-only-when-it-is-safe).",
		Advice: "Bring the other nodes back",
		Ends:   "the broker has stopped"})
	FileNotApplied = cluster.add("file_not_applied", Row{Severity: Notice, Passes: true,
		Meaning: "The file of [`serve --apply`](../operate/apply.md) was refused, or waits for the cluster.",
		Advice:  "Run `ottla apply --dry-run`, correct the file and restart the node",
		Ends:    "the file is applied"})
	KerberosOff = cluster.add("kerberos_off", Row{Severity: Notice, Passes: true,
		Meaning: "A listener enables `GSSAPI`, but its [Kerberos settings or " +
			"keytab](../operate/authentication.md#kerberos) are unusable.",
		Advice: "Restore the keytab, or correct the settings and restart the node",
		Ends:   "Kerberos works, or is not enabled"})
	DiskRemote = cluster.add("disk_remote", Row{Severity: Notice, Passes: true, SetUp: true,
		Meaning: "A log directory is on NFS or SMB, where a power cut may lose acknowledged records.",
		Advice:  "Use a block device with ext4 or XFS",
		Ends:    "the directory has moved"})
	SecretsUnencrypted = cluster.add("secrets_unencrypted", Row{Severity: Notice, Passes: true, SetUp: true,
		Meaning: "Nodes may join without the cluster secret, so [stored " +
			"secrets](../operate/security.md#stored-secrets) are not encrypted.",
		Advice: "Restrict access to the disks and backups",
		Ends:   "nodes need the secret"})
	KerberosUnencrypted = cluster.add("kerberos_unencrypted", Row{Severity: Notice, Passes: true, SetUp: true,
		Meaning: "A listener accepts Kerberos without TLS, so a [recorded login may work " +
			"again](compatibility.md#logins).",
		Advice: "Use SASL_SSL",
		Ends:   "the listener has TLS"})
)

// The kinds about recovery, the trash and upgrades.
var (
	OldNodeStopped = upkeep.add("old_node_stopped", Row{Severity: Notice, Passes: true,
		Meaning: "A node from before a [recovery](../operate/recovery.md#lost-quorum) has run, and has stopped.",
		Advice:  "Empty its data directory, or rejoin it",
		Ends:    "the node has rejoined, or you dismiss it"})
	RecoveryIncomplete = upkeep.add("recovery_incomplete", Row{Severity: Problem,
		Meaning: "A [recovery](../operate/recovery.md#tiered-and-diskless-topics) has undone deletions or changes" +
			" of access, or could not check what the store has lost. It is a notice unless ACLs or credentials " +
			"are affected. It names at most 100 each of the topics, ACLs and" +
			" credentials, and misses the changes of the last 10 seconds.",
		Advice: "Once you have dealt with all findings about the recovery, run `ottla config unset cluster " +
			"ottla.recovery.incomplete` to dismiss them",
		Ends: "you unset the config, which also lets the trash expire again"})
	TrashBlocking = upkeep.add("trash_blocking", Row{Severity: Problem,
		Meaning: "A transaction has waited for 20 seconds for an unavailable partition of a deleted topic.",
		Advice:  "Start its replicas, or purge it: see `ottla trash list`",
		Ends:    "the transaction has ended"})
	TrashPurged = upkeep.add("trash_purged", Row{Severity: Notice, Passes: true,
		Meaning: "The [trash](../operate/undo.md) gave way to a filling disk or a limit.",
		Advice:  "The brokers' logs name the topics",
		Ends:    "a day has passed, or you dismiss it"})
	TopicRestoring = upkeep.add("topic_restoring", Row{Severity: Warning,
		Meaning: "A topic is being [restored from the backup](../operate/backup.md#restore-a-topic), and serves no " +
			"client yet. A live topic that it is to replace still does.",
		Advice: "The brokers go on by themselves. Repeating the command waits for them, and Ctrl-C then says how to cancel",
		Ends:   "the restore has finished"})
	TopicSwapping = upkeep.add("topic_swapping", Row{Severity: Warning,
		Meaning: "A restored topic is [taking a live one's place](../operate/undo.md#when-the-name-is-taken), or a " +
			"topic is being [repartitioned](../use/incidents.md#change-the-number-of-partitions). It is a " +
			"problem if the name serves no client, and the restore does not advance.",
		Advice: "`ottla topic repartition` ends a repartition with --finish or --cancel. A restore goes on by itself; " +
			"if a topic has the name, deleting it cancels the restore and leaves both in the trash",
		Ends: "the restore or the repartition has ended"})
	PossibleDouble = upkeep.add("possible_double", Row{Severity: Notice, Passes: true,
		Meaning: "A restored topic has stored a batch that [may be a producer's retry](../operate/undo.md#retries).",
		Advice:  "If that matters, compare them with the earlier records. Broker {node} logs each as a possible double",
		Ends:    "a day has passed, its broker has restarted, or you dismiss it"})
	NotFinalized = upkeep.add("not_finalized", Row{Severity: Notice, Passes: true,
		Meaning: "New features wait for [finalization](../operate/upgrade.md#finalize).",
		Advice:  "Run `ottla cluster finalize`",
		Ends:    "the upgrade is finalized"})
)
