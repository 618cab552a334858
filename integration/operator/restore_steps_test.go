package operator

import (
	"context"
	"slices"
	"time"

	"ottla/internal/storage/bucket"
	"ottla/internal/storage/restore"
	"ottla/log/vfs"
)

const damageFlag = "--accept-damage"

func (h *history) runRestore(o restore.Options) (*restore.Report, error) {
	o.URL, o.Data, o.NodeID, o.Secret = "file://"+h.store, dataDir, 1, secret
	o.Logger, o.Waiting = h.logger(1, nil), func(time.Duration) {}
	var err error
	o.Bucket, err = bucket.Open(bucket.Config{URL: o.URL, FS: h.stores})
	h.must(err)
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()
	return restore.Run(ctx, o)
}

func restoredPartition(report *restore.Report, t *topic) (p restore.Partition, found bool) {
	i := slices.IndexFunc(report.Partitions, func(p restore.Partition) bool { return p.Topic == t.name })
	if i < 0 {
		return p, false
	}
	return report.Partitions[i], true
}

func reportedRestored(report *restore.Report, r *record) bool {
	p, _ := restoredPartition(report, r.topic)
	return int64(p.Start) <= r.offset && r.offset < int64(p.End)
}

// restorable tells which records the store alone can give back: those that a flush has reported, and
// those that the dry run of a restore finds.
func (h *history) restorable() func(*record) bool {
	stored := valuesIn(h.stores, h.objects("objects", "shared", "journal"))
	report, err := h.runRestore(restore.Options{FS: vfs.NewMem(), DryRun: true})
	return func(r *record) bool {
		if r.flushed && !h.journalLost && !h.objectsLost {
			return true
		}
		return err == nil && reportedRestored(report, r) && stored[r.value]
	}
}

// loseCluster replaces the cluster by a restored one. With force, the old one is still running.
func (h *history) loseCluster(force bool) {
	if len(h.running()) > 0 && h.chance(50) {
		h.flush()
	}
	if !force {
		h.halt(h.machines...)
	}
	h.restore(h.nodes, force)
}

// restore builds a new cluster. If the store is too damaged for that, the operator returns to the old one.
func (h *history) restore(nodes int, force bool) {
	m := h.newMachine(1)
	o := restore.Options{FS: m.disk, Force: force}
	h.say("ottla cluster restore --from %s --force=%t", h.store, force)
	report, err := h.runRestore(o)
	if advises(err, damageFlag) && h.storeDamaged() && h.chance(75) {
		h.note("%v", err)
		h.say("ottla cluster restore --from %s --force=%t --accept-damage", h.store, force)
		h.trace.count("advice: --accept-damage")
		o.AcceptDamage = true
		report, err = h.runRestore(o)
	}
	if err != nil {
		h.note("%v", err)
		declined := advises(err, damageFlag) && !o.AcceptDamage && h.storeDamaged()
		if !declined && !h.journalLost {
			h.fail(reportsAreTrue, "the journal is complete or was reported to be, but a restore fails: %v", err)
		}
		h.start(h.stopped()...)
		return
	}
	h.acceptReport(report)
	if len(h.running()) > 0 {
		h.trace.count("restores beside a running cluster")
		h.writeToOldCluster(report)
		h.crash(h.machines...)
	}
	h.destroy("its last disk was given up for a restore", func() { h.machines, h.leaving = []*machine{m}, nil })
	h.startRestored(m)
	for id := 2; id <= nodes; id++ {
		h.addNode(int32(id))
	}
	for _, t := range h.topics {
		if _, found := restoredPartition(report, t); !found && h.create(t) != nil {
			h.fail(adviceWorks, "the restore has lost topic %s, and it cannot be created again", t.name)
		}
	}
}

// acceptReport checks what a restore says against the store, and excuses the losses that it names.
func (h *history) acceptReport(report *restore.Report) {
	stored := valuesIn(h.stores, h.objects("objects", "shared", "journal"))
	damaged := slices.ContainsFunc(report.Objections, func(o restore.Objection) bool { return o.Flag == damageFlag })
	for _, t := range h.topics {
		p, _ := restoredPartition(report, t)
		h.note("%s has the offsets from %d up to %d", t.name, p.Start, p.End)
		t.stranded = false
		for _, r := range t.records {
			r.missed = nil
			switch restored := reportedRestored(report, r); {
			case restored && r.owed() && !stored[r.value] && !damaged:
				h.fail(reportsAreTrue, "the restore reports %s, which the store does not have", r)
			case restored:
			case r.owed() && r.flushed && !h.journalLost && !(h.objectsLost && damaged):
				h.fail(recordsStay, "the restore lacks %s, which a flush has reported to be in the store", r)
			default:
				r.forfeit("a restore")
			}
		}
	}
}

// writeToOldCluster tries the tiered topics. The new cluster owes what the old one acknowledges.
func (h *history) writeToOldCluster(report *restore.Report) {
	for _, t := range h.topics {
		if p, _ := restoredPartition(report, t); p.Tiered && h.configs(t)[tieringConfig] == "true" {
			before := len(t.records)
			h.produce(t)
			if r := t.records[before]; r.offset >= 0 {
				h.fail(recordsStay, "the old cluster has acknowledged %s after the restore had returned", r)
			}
		}
	}
}

// startRestored may forget the old cluster's static retention, until the node asks for it.
func (h *history) startRestored(m *machine) {
	if h.forever && h.chance(70) {
		h.say("# without %s", staticRetention)
		delete(m.properties, staticRetention)
	}
	h.start(m)
	if advises(m.failure, "retention") {
		m.properties[staticRetention] = "-1"
		h.start(m)
	}
	if m.failure != nil {
		h.fail(adviceWorks, "the restored node does not start: %v", m.failure)
	}
	if h.forever {
		time.Sleep(5 * time.Second) // for a retention check
	}
}
