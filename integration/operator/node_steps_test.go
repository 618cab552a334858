package operator

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/controller/recovery"
	"ottla/internal/admin/clusteradmin"
	"ottla/log/vfs"
	"ottla/protocol"
)

func (h *history) restart(machines ...*machine) {
	h.halt(machines...)
	time.Sleep(pick(h, 0, 5*time.Second))
	h.start(machines...)
}

// startClone runs a snapshot of the only node's disk for a while, with the same store.
func (h *history) startClone(t *topic) {
	if !h.flush() { // an original that does not write the store yet cannot be told from its clone
		return
	}
	original := h.machines[0]
	h.say("# a snapshot of the disk is started beside node %d", original.id)
	clone := h.newMachine(original.id)
	clone.disk, clone.properties = original.disk.CrashClone(nil, 1), original.properties
	h.start(clone)
	time.Sleep(pick(h, time.Second, 30*time.Second))
	h.produceToSome(t)
	h.halt(clone)
}

// replaceNode adds a node, and decommissions another.
func (h *history) replaceNode(t *topic) {
	h.leaving = h.victim(t)
	h.addNode(slices.MaxFunc(h.everyMachine, func(a, b *machine) int { return int(a.id - b.id) }).id + 1)
	h.finishDecommission()
}

func (h *history) finishDecommission() {
	m := h.leaving
	if m == nil {
		return
	}
	line := fmt.Sprint("ottla cluster decommission ", m.id)
	err := h.command(line, 30*time.Second, func(ctx context.Context, cl *kgo.Client) error {
		return clusteradmin.Decommission(ctx, cl, m.id, func(p clusteradmin.DecommissionProgress) {
			if p.Step == clusteradmin.AwaitingShutdown {
				h.stop(m)
			}
		})
	})
	if err == nil {
		h.trace.count("nodes decommissioned")
		h.stop(m)
		h.machines = slices.DeleteFunc(h.machines, func(other *machine) bool { return other == m })
		h.leaving = nil
	}
}

// emptyDisk gives a stopped machine a new disk, with which it joins the others.
func (h *history) emptyDisk(m *machine) {
	h.say("node %d: rm -r %s", m.id, dataDir)
	h.destroy("its last disk was wiped", func() { m.disk = vfs.NewMem() })
	m.join = slices.DeleteFunc(addresses(h.machines), func(address string) bool { return address == m.address() })
}

// wipe replaces the disk of one node of a cluster whose replicas are in sync.
func (h *history) wipe(t *topic) {
	if !h.awaitReplicas() {
		return
	}
	if h.chance(60) {
		h.produceToSome(t)
		time.Sleep(pick(h, 0, 3*time.Second))
	}
	m := h.victim(t)
	for _, t := range h.topics {
		t.stranded = t.stranded || slices.Equal(h.describe(t).ISR, []int32{m.id})
	}
	for _, t := range h.trashed() { // no command shows their replicas
		t.stranded = t.stranded || !slices.ContainsFunc(h.machines, func(other *machine) bool {
			return other != m && other.hasReplica(t)
		})
	}
	h.crash(m)
	h.emptyDisk(m)
	h.forfeitStranded()
	h.start(m)
}

// forfeitStranded excuses the loss of the records that are neither on a replica nor in the store.
func (h *history) forfeitStranded() {
	if !slices.ContainsFunc(h.keptTopics(), func(t *topic) bool { return t.stranded }) {
		return
	}
	inStore := h.restorable()
	for _, t := range h.keptTopics() {
		if t.stranded {
			t.forgetProgress()
		}
		for _, r := range t.records {
			if t.stranded && !inStore(r) {
				r.forfeit("its replicas were lost before it was in the store")
			}
		}
	}
}

// recoverQuorum makes one node the only voter. The others lose their disks, or one of them rejoins. A node
// that is down, and so is stale, is most often the one that is recovered.
func (h *history) recoverQuorum(t *topic) {
	survivor := pick(h, h.machines...)
	switch down := h.stopped(); {
	case len(down) == 0 && !h.awaitReplicas():
		return
	case len(down) > 0 && down[0].failure != nil: // it may never have joined
		return
	case len(down) > 0 && h.chance(80):
		survivor = down[0]
	}
	stale := survivor.node == nil
	if stale && h.chance(60) { // the store goes on without it
		h.produceToSome(t)
		h.flush()
		time.Sleep(pick(h, 0, 10*time.Second))
	}
	h.recoverFrom(survivor)
}

func (h *history) recoverFrom(survivor *machine) {
	stale := survivor.node == nil
	h.crash(h.machines...)
	o := recovery.Options{
		FS: survivor.disk, Dirs: []string{dataDir}, Logger: h.logger(survivor.id, nil), Dial: h.network.Dial,
		Confirm: func(*recovery.Report) (bool, error) { return true, nil },
	}
	h.say("node %d: ottla cluster recover --yes", survivor.id)
	report, err := recovery.Recover(o)
	if err != nil {
		h.fail(adviceWorks, "the recovery fails: %v", err)
	}
	h.note("at risk: %v", report.AtRisk)
	if stale {
		h.trace.count("recoveries from a stale node")
	}

	others := slices.DeleteFunc(slices.Clone(h.machines), func(m *machine) bool { return m == survivor })
	first := []*machine{survivor}
	if second := others[0]; second.failure == nil && h.chance(25) {
		h.say("node %d: ottla cluster recover --join %s --yes", second.id, survivor.address())
		o.FS = second.disk
		if _, err := recovery.Rejoin(o, report.ClusterID, survivor.address()); err != nil {
			h.fail(adviceWorks, "the second survivor cannot rejoin: %v", err)
		}
		first, others = append(first, second), others[1:]
	}
	for _, m := range others {
		h.emptyDisk(m)
	}
	if h.undo {
		h.maySpare = true
		h.remember()
		h.rewindNames(func(t *topic) string { return t.names.at(survivor.downSince) })
	}
	h.forfeitAfterRecovery(survivor, report)
	h.start(first...)
	if survivor.node != nil {
		time.Sleep(pick(h, 0, 5*time.Second))
		h.start(others...)
	}
	if h.undo {
		if stale {
			h.acceptInherited()
		}
		h.resume()
	}
}

// forfeitAfterRecovery excuses the loss of the records that are neither on the survivor nor in the store.
func (h *history) forfeitAfterRecovery(survivor *machine, report *recovery.Report) {
	atRisk := func(name string) bool {
		return slices.ContainsFunc(report.AtRisk, func(p recovery.Partition) bool { return p.Topic == name })
	}
	inStore := h.restorable()
	for _, t := range h.everyTopic {
		t.stranded = t.stranded || atRisk(t.name) || (!isLive(t.name) && !survivor.hasReplica(t))
		for _, r := range t.records {
			// The survivor's replica may begin at a tiered end, and then needs a list of the objects.
			listed := !h.journalLost || (!atRisk(protocol.CatalogTopic) && !h.missedAny(survivor))
			onSurvivor := !t.stranded && !slices.Contains(r.missed, survivor) && listed
			if !onSurvivor && !inStore(r) {
				r.forfeit("a recovery")
			}
		}
	}
}

func (h *history) missedAny(m *machine) bool {
	return slices.ContainsFunc(h.keptTopics(), func(t *topic) bool {
		return slices.ContainsFunc(t.records, func(r *record) bool { return slices.Contains(r.missed, m) })
	})
}
