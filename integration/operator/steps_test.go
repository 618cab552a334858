package operator

import (
	"slices"
	"time"
)

// step is one thing that an operator does, or that happens to a cluster.
type step struct {
	name   string
	weight int
	always bool     // every plan has it
	then   []string // the steps that are six times as likely next
	// when says whether the step is possible. Nil means that a node is running.
	when func(*history) bool
	// run gets a topic, which is most often the first.
	run func(*history, *topic)
}

var steps = []step{
	{name: "produce", weight: 5, always: true, then: []string{"flush", "wipe"}, run: (*history).produceToSome},
	{name: "flush", weight: 2, always: true, then: []string{"lose range objects", "recover"},
		run: func(h *history, _ *topic) { h.flush() }},
	{name: "wait", weight: 2, always: true, when: anyTime, run: func(h *history, _ *topic) {
		d := pick(h, 5*time.Second, 10*time.Second, 25*time.Second)
		h.say("sleep %s", d)
		time.Sleep(d)
	}},
	{name: "repair", weight: 1, always: true, when: anyTime, run: func(h *history, _ *topic) { h.repair() }},
	{name: "consume", weight: 1, run: func(h *history, _ *topic) { h.audit() }},
	{name: "verify", weight: 1, run: func(h *history, _ *topic) { h.verify() }},

	{name: "tiering", weight: 3, then: []string{"restart", "tiering"}, run: (*history).switchTiering},
	{name: "stop uploads", weight: 1, then: []string{"produce", "tiering"}, run: (*history).switchUploads},
	{name: "diskless", weight: 2, then: []string{"produce"}, run: (*history).switchDiskless},
	{name: "local retention", weight: 2, then: []string{"wait"}, run: (*history).setLocalRetention},
	{name: "retention", weight: 1, then: []string{"wait"}, run: (*history).limitRetention},
	{name: "trim", weight: 2, run: (*history).trimSomewhere},
	{name: "replication factor", weight: 3, then: []string{"tiering", "wipe"}, when: isCluster,
		run: (*history).changeReplication},

	{name: "restart", weight: 2, run: func(h *history, t *topic) { h.restart(h.victim(t)) }},
	{name: "restart all", weight: 1, run: func(h *history, _ *topic) { h.restart(h.machines...) }},
	{name: "leave down", weight: 3, then: []string{"produce"}, when: isWholeCluster,
		run: func(h *history, t *topic) { h.halt(h.victim(t)) }},
	{name: "replace node", weight: 1, then: []string{"tiering"}, when: isWhole, run: (*history).replaceNode},
	{name: "wipe", weight: 2, then: []string{"repair", "tiering"}, when: isWholeCluster, run: (*history).wipe},
	{name: "recover", weight: 2, then: []string{"repair"}, when: mayRecover, run: (*history).recoverQuorum},
	{name: "clone", weight: 1, when: isSingleNode, run: (*history).startClone},
	{name: "restore", weight: 2, when: usesOneStore, run: func(h *history, _ *topic) { h.loseCluster(false) }},
	{name: "forced restore", weight: 1, when: usesOneStore, run: func(h *history, _ *topic) { h.loseCluster(true) }},

	{name: "move store", weight: 2, then: []string{"produce", "former URL"}, when: isWhole, run: (*history).moveStore},
	{name: "former URL", weight: 2, then: []string{"produce"}, run: (*history).returnToFormerStore,
		when: func(h *history) bool { return h.formerStore != "" && isWhole(h) }},
	{name: "lose range objects", weight: 2, then: []string{"local retention", "wait"}, when: usesOneStore,
		run: func(h *history, _ *topic) { h.loseRecordObjects("objects") }},
	{name: "lose shared objects", weight: 1, when: usesOneStore,
		run: func(h *history, _ *topic) { h.loseRecordObjects("shared") }},
	{name: "lose journal", weight: 2, then: []string{"flush", "restore"}, when: usesOneStore,
		run: (*history).loseJournal},
	{name: "lose markers", weight: 1, then: []string{"restart", "restore"}, when: usesOneStore,
		run: (*history).loseMarkers},
}

func anyTime(*history) bool { return true }

func usesOneStore(h *history) bool {
	return !slices.ContainsFunc(h.machines, func(m *machine) bool { return m.store != h.store })
}

// isWhole reports whether all nodes run as they should.
func isWhole(h *history) bool { return usesOneStore(h) && h.leaving == nil && len(h.stopped()) == 0 }

func isCluster(h *history) bool { return len(h.running()) > 1 }

func isSingleNode(h *history) bool { return isWhole(h) && !isCluster(h) }

func isWholeCluster(h *history) bool { return isWhole(h) && isCluster(h) }

func mayRecover(h *history) bool { return usesOneStore(h) && h.leaving == nil && isCluster(h) }
