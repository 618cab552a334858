package finding

import "ottla/internal/base/remedy"

// The kinds about groups, queues and clients.
var (
	CoordinatorFailed = service.add("coordinator_failed", Row{Severity: Problem,
		Meaning: "A coordinator cannot load a partition of its internal topic.",
		Advice:  "If the partition has another in-sync replica, {remedy} lets that one try", Remedy: remedy.Drain,
		Ends: "the partition is loaded"})
	CoordinatorFull = service.add("coordinator_full", Row{Severity: Notice, Passes: true,
		Meaning: "A coordinator has refused requests at a [memory limit](limits.md#when-a-coordinator-is-full).",
		Advice:  "Stop the application that leaks ids, delete unused groups, or raise the setting",
		Ends:    "less than half of the limit is used, or you dismiss it"})
	ProducerIDsFull = service.add("producer_ids_full", Row{Severity: Warning, Passes: true,
		Caveat:  "new producers are being refused",
		Meaning: "A partition has [too many producer ids](limits.md#too-many-producer-ids), and refuses new ones.",
		Advice:  "Find the application that creates a producer for each record, with `ottla top`",
		Ends:    "none was refused for a minute"})
	UnsupportedRequest = service.add("unsupported_request", Row{Severity: Notice, Passes: true,
		Meaning: "A client has sent a [request version that is not served](compatibility.md#old-clients).",
		Advice:  "Upgrade the client, or correct the Kafka version in its settings. `ottla top` names all such clients",
		Ends:    "none was sent for an hour"})
	DeadLettersFailing = service.add("dead_letters_failing", Row{Severity: Problem,
		Meaning: "A broker cannot write a share group's dead letters.",
		Advice:  "See {remedy}", Remedy: remedy.ExplainQueue,
		Ends: "the letters are written"})
	QueueHeld = service.add("queue_held", Row{Severity: Problem,
		Meaning: "[Failing or unfinished records](../use/queues.md#records-that-keep-failing) keep a queue's new " +
			"ones waiting.",
		Advice: "See {remedy}", Remedy: remedy.ExplainQueue,
		Ends: "new records are delivered"})
	PushHeld = service.add("push_held", Row{Severity: Problem,
		Meaning: "A broker runs on a copy of its files, and [pushes nothing](../use/push.md#after-a-restore).",
		Ends:    "you delete `push.origin`"})
	QueueOrphaned = service.add("queue_orphaned", Row{Severity: Problem,
		Meaning: "The [owner of a queue](../use/queues.md#owners) is deleted.",
		Ends:    "another user has configured the queue"})
	TeamFull = service.add("team_full", Row{Severity: Warning, Passes: true,
		Meaning: "A [team](../operate/teams.md#limits) has reached its limit of bytes. Other teams are not affected.",
		Advice:  "Have its owners trim or delete topics, or raise the limit with `ottla team alter {name} --max-bytes`",
		Ends:    "the team stores less than its limit"})
	RuleBroken = service.add("rule_broken", Row{Severity: Notice, Passes: true, SetUp: true,
		Meaning: "A topic breaks a [rule](../operate/teams.md#rules) that is newer than its configs.",
		Advice:  "Change the topics or the rule", Ends: "they keep the rule"})
	RetentionBlocked = service.add("retention_blocked", Row{Severity: Problem,
		Meaning: "A share group without the right to read a topic keeps all its records.",
		Advice:  "Delete that queue, or give it the right", Remedy: remedy.ExplainQueue,
		Ends: "the group has the right, or is deleted"})
	QueueKeepsRecords = service.add("queue_keeps_records", Row{Severity: Notice, Passes: true, SetUp: true,
		Meaning: "A topic keeps records beyond retention.ms for waiting jobs or dead letters.",
		Advice:  "Start a consumer, or delete the queue",
		Ends:    "they are taken"})
	QueueNarrowed = service.add("queue_narrowed", Row{Severity: Notice, Passes: true,
		Meaning: "The topic of a FIFO queue has several partitions, so the queue finds duplicates only within a " +
			"message group.",
		Advice: "To accept that, set its group config ottla.sqs.deduplication.scope to messageGroup. Otherwise " +
			"drain the queue, delete it, and create it on a topic with one partition",
		Ends: "you have done either"})
	PushUnguarded = service.add("push_unguarded", Row{Severity: Notice, Passes: true, SetUp: true,
		Meaning: "A broker's disk has no id or no creation times, so a [copy would push " +
			"too](../use/push.md#after-a-restore).",
		Advice: "Let the endpoints skip repeats by Ottla-Record-Id",
		Ends:   "no queue pushes, or the disk has both"})
)

// The kinds about mirrors. One that makes progress passes the check, so that a copy of several days does not hold up a
// rolling restart.
var (
	MirrorStopped = mirrors.add("mirror_stopped", Row{Severity: Problem,
		Meaning: "A [mirror](../operate/standby.md#monitoring) has stopped copying a partition, and will not resume.",
		Advice:  "See {remedy}", Remedy: remedy.MirrorStatus,
		Ends: "the topic is promoted or deleted"})
	MirrorDiverged = mirrors.add("mirror_diverged", Row{Severity: Problem,
		Meaning: "The source has records that a promoted topic lacks.",
		Advice:  "See {remedy}", Remedy: remedy.MirrorStatus,
		Ends: "the mirror is deleted"})
	MirrorFailing = mirrors.add("mirror_failing", Row{Severity: Problem, Mild: Problem, Caveat: "a mirror is failing",
		Meaning: "A mirror has stalled, for example without its source or disk space. It passes the check while " +
			"records are still copied.",
		Advice: "See {remedy}", Remedy: remedy.MirrorStatus,
		Ends: "the mirror copies everything again"})
	MirrorMissed = mirrors.add("mirror_missed", Row{Severity: Warning, Passes: true, Caveat: "a mirror may have missed records",
		Meaning: "A mirror has missed records, or may have. Compare the topic with the source.",
		Advice:  "See {remedy}", Remedy: remedy.MirrorStatus,
		Ends: "the topic or the mirror is deleted, or you dismiss it"})
	MirrorLagging = mirrors.add("mirror_lagging", Row{Severity: Warning, Passes: true, Caveat: "a mirror is behind its source",
		Meaning: "A mirror is a minute behind, or its backlog does not shrink.",
		Advice:  "See {remedy}", Remedy: remedy.MirrorStatus,
		Ends: "the mirror has caught up"})
	MirrorCopying = mirrors.add("mirror_copying", Row{Severity: Notice, Passes: true, Caveat: "a mirror is behind its source",
		Meaning: "A mirror is catching up.",
		Advice:  "See {remedy}", Remedy: remedy.MirrorStatus,
		Ends: "the mirror has caught up"})
)
