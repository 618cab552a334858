package operator

import (
	"cmp"
	"context"
	"regexp"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/meta/trash"
	"ottla/internal/storage/bucket"
	"ottla/internal/storage/journal"
	"ottla/internal/storage/restore"
	"ottla/log/vfs"
)

const damageFlag = "--accept-damage"

// sparingWarning matches the warnings of a restore after which the new cluster keeps unlisted objects.
var sparingWarning = regexp.MustCompile("the backup's newest moment is|ottla storage release")

func (h *history) runRestore(o restore.Options) (*restored, error) {
	o.URL, o.Data, o.NodeID, o.Secret = "file://"+h.store, dataDir, 1, secret
	o.Logger, o.Waiting = h.logger(1, nil), func(time.Duration) {}
	var err error
	o.Bucket, err = bucket.Open(bucket.Config{URL: o.URL, FS: h.stores})
	h.must(err)
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()
	report, err := restore.Run(ctx, o)
	if err != nil {
		return nil, err
	}
	r := &restored{Report: report, names: map[*topic]string{}}
	for _, t := range h.everyTopic {
		r.names[t] = t.names.at(*cmp.Or(report.Moment, new(time.Now())))
	}
	if h.undo && report.Moment == nil {
		h.readJournaledNames(ctx, o.Bucket, r.names)
	}
	for t, name := range r.names {
		_, isListed := restoredPartition(r, t)
		wasFilling := !cmp.Or(report.Moment, &report.MetadataTime).After(t.restoredAt)
		if isLive(name) && !isListed && wasFilling {
			r.names[t] = ""
		}
	}
	return r, nil
}

// restored adds to a report the name that each topic has in the restored metadata, or "".
type restored struct {
	*restore.Report
	names map[*topic]string
}

// readJournaledNames requires that the journal has each change of a name that a flush has followed.
func (h *history) readJournaledNames(ctx context.Context, b bucket.Bucket, names map[*topic]string) {
	view, err := journal.Open(ctx, b)
	h.must(err)
	metadata, err := view.Metadata(ctx)
	h.must(err)
	for t := range names {
		names[t] = ""
		if found := metadata.Image.TopicByID(t.id); found != nil {
			names[t] = found.Name
		}
		isFlushed := t.names[len(t.names)-1].since.Before(h.flushedAt) && !h.journalLost
		if isFlushed && isLive(t.name) && names[t] != t.name {
			h.fail(reportsAreTrue, "after a flush the journal has the topic %s as %q", t.name, names[t])
		}
	}
}

func isDamaged(report *restored) bool {
	return slices.ContainsFunc(report.Objections, func(o restore.Objection) bool { return o.Flag == damageFlag })
}

func restoredPartition(report *restored, t *topic) (p restore.Partition, found bool) {
	name := report.names[t]
	i := slices.IndexFunc(report.Partitions, func(p restore.Partition) bool { return p.Topic == name })
	if i < 0 {
		return p, false
	}
	return report.Partitions[i], true
}

func reportedRestored(report *restored, r *record) bool {
	p, _ := restoredPartition(report, r.topic)
	return int64(p.Start) <= r.offset && r.offset < int64(p.End)
}

// restorable tells which records the store alone can give back: those that a flush has reported, and
// those that the dry run of a restore finds.
func (h *history) restorable() func(*record) bool {
	stored := valuesIn(h.stores, h.objects("objects", "shared", "journal"))
	report, err := h.runRestore(restore.Options{FS: vfs.NewMem(), DryRun: true, Source: restore.Journal})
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
	h.restore(h.nodes, restore.Options{Force: force})
}

// tryRestore follows the command's advice. It returns nil if the restore fails for a reason that the history has given.
func (h *history) tryRestore(o restore.Options) *restored {
	var report *restored
	var err error
	attempt := func() {
		h.say("ottla cluster restore --from %s --at %s --source=%s --force=%t --accept-damage=%t",
			h.store, h.clock(cmp.Or(o.At, time.Now())), o.Source, o.Force, o.AcceptDamage)
		if report, err = h.runRestore(o); err != nil {
			h.note("%v", err)
		}
		if advises(err, partialFlag) {
			h.trace.count("advice: " + partialFlag)
			o.AcceptPartial = true
			report, err = h.runRestore(o)
		}
	}
	attempt()
	if o.Force && h.maySpare && advises(err, "has claimed the store meanwhile") { // it has just been recovered
		return nil
	}
	chooseSource := func() {
		if advises(err, "--source journal") && h.undo {
			h.trace.count("advice: --source")
			o.Source = restore.Journal
			if advises(err, "--source backup") && h.chance(50) {
				o.Source = restore.Backup
			}
			attempt()
		} else if advises(err, "may be that of a wrong guess") && h.undo {
			h.trace.count("advice: --source")
			o.Source = restore.Backup
			attempt()
		}
	}
	chooseSource()
	isOldMoment := !o.At.IsZero() || o.Source == restore.Backup
	mayBeDamaged := h.storeDamaged() || (isOldMoment && h.momentsDamaged)
	if advises(err, damageFlag) && mayBeDamaged && h.chance(75) {
		h.trace.count("advice: --accept-damage")
		o.AcceptDamage = true
		attempt()
		chooseSource() // the command looks for a running cluster last
	}
	h.maySpare = h.maySpare || o.AcceptDamage
	declined := advises(err, damageFlag) && !o.AcceptDamage && mayBeDamaged
	expired := !o.At.IsZero() && !h.reaches(o.At)
	switch {
	case err != nil && !declined && !expired && (!h.journalLost || isOldMoment):
		h.fail(reportsAreTrue, "the store is complete or was reported to be, but a restore fails: %v", err)
	case err != nil:
		return nil
	case report.Moment != nil:
		h.checkMoment(*report.Moment, cmp.Or(o.At, time.Now()))
	case o.Source == "" && !h.flushedMoment.IsZero() && !h.journalLost:
		h.fail(undoIsExact, "the backup is on, but the restore has taken the journal")
	}
	return report
}

// restore builds a new cluster. If the store is too damaged for that, the operator returns to the old one.
func (h *history) restore(nodes int, o restore.Options) {
	m := h.newMachine(1)
	o.FS = m.disk
	report := h.tryRestore(o)
	if report == nil {
		h.start(h.stopped()...)
		return
	}
	h.remember()
	h.maySpare = h.maySpare || slices.ContainsFunc(report.Warnings, sparingWarning.MatchString)
	if report.Moment == nil {
		h.acceptReport(report)
	}
	if len(h.running()) > 0 {
		h.trace.count("restores beside a running cluster")
		h.writeToOldCluster(report)
		h.crash(h.machines...)
	}
	if report.Moment != nil {
		h.rewind(report)
	} else if h.undo {
		h.note("the metadata is of %s", h.clock(report.MetadataTime))
		h.rewindNames(func(t *topic) string { return report.names[t] })
		for _, t := range h.trashed() {
			t.mayBePurged = t.mayBePurged || len(t.owed()) == 0 // the restore purges those that come back empty
		}
	}
	h.destroy("its last disk was given up for a restore", func() { h.machines, h.leaving = []*machine{m}, nil })
	h.startRestored(m)
	for id := 2; id <= nodes; id++ {
		h.addNode(int32(id))
	}
	if h.undo {
		h.resume()
		if report.Moment != nil {
			h.checkRewound(*report.Moment, o)
		}
		return
	}
	for _, t := range h.topics {
		if _, found := restoredPartition(report, t); !found && h.create(t) != nil {
			h.fail(adviceWorks, "the restore has lost topic %s, and it cannot be created again", t.name)
		}
	}
}

// acceptReport checks what a restore says against the store, and excuses the losses that it names.
func (h *history) acceptReport(report *restored) {
	stored := valuesIn(h.stores, h.objects("objects", "shared", "journal"))
	damaged := isDamaged(report)
	h.passTime()
	for _, t := range h.keptTopics() {
		p, _ := restoredPartition(report, t)
		h.note("%s has the offsets from %d up to %d", t.name, p.Start, p.End)
		t.stranded = false
		for _, r := range t.records {
			r.missed = nil
			switch restored := reportedRestored(report, r); {
			case restored && r.owed() && !stored[r.value] && !damaged:
				h.fail(reportsAreTrue, "the restore reports %s, which the store does not have", r)
			case restored:
			case !t.mayBePurged && r.flushed && !r.wounded && !h.journalLost && trash.IsHiddenName(report.names[t]):
				// The report has no offsets for the trash, so the record stays owed.
			case t.mayBePurged || (r.wounded && !isLive(report.names[t])):
				r.forfeit("it was purged or has vanished in the trash")
			case r.owed() && r.flushed && !h.journalLost && !(h.objectsLost && damaged):
				h.fail(recordsStay, "the restore lacks %s, which a flush has reported to be in the store", r)
			default:
				r.forfeit("a restore")
			}
		}
	}
}

// writeToOldCluster tries the tiered topics. The new cluster owes what the old one acknowledges.
func (h *history) writeToOldCluster(report *restored) {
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
		h.checkUnlimitedRetention(m)
	}
}

// checkUnlimitedRetention stands in for the week after which the default would delete the records.
func (h *history) checkUnlimitedRetention(m *machine) {
	_ = h.call(commandTimeout, func(ctx context.Context, cl *kgo.Client) error { // other checks report a silent node
		brokers, err := kadm.NewClient(cl).DescribeBrokerConfigs(ctx, m.id)
		for _, b := range brokers {
			for _, c := range b.Configs {
				if c.Key == staticRetention && c.MaybeValue() != "-1" {
					h.fail(recordsStay, "the restored cluster has %s=%q", staticRetention, c.MaybeValue())
				}
			}
		}
		return err
	})
}
