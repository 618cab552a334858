package operator

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin/clusteradmin"
	"ottla/internal/admin/storageadmin"
	"ottla/internal/meta/finding"
	"ottla/internal/storage/restore"
)

type invariant string

const (
	// A record leaves the cluster only because its retention, its compaction or a command that said so
	// asked for that, or because the history has destroyed its last copy.
	recordsStay invariant = "RecordsStay"
	// No offset is given to two records, unless a command has said that the first is lost.
	offsetsAreUnique invariant = "OffsetsAreUnique"
	// Health is not well while a record is unreadable, and no command reports what the store lacks.
	reportsAreTrue invariant = "ReportsAreTrue"
	// Once the operator has followed the advice, the cluster takes writes and health is well.
	adviceWorks invariant = "AdviceWorks"
	// Each record that either cluster of a migration has acknowledged is at its offset, once: at the source until the
	// promotion, and here afterwards.
	oneHistory invariant = "OneHistory"
	// A queue or a group goes on here where it was at the source, whatever it has done in a rehearsal.
	positionsMove invariant = "PositionsMove"
	// A group that resets to the latest offset gets every record of a partition that was added to its topic.
	addedPartitionsAreRead invariant = "AddedPartitionsAreRead"
	// A table has each record of its topic once, also if the records or the topic are deleted.
	tablesAreWhole invariant = "TablesAreWhole"
	// The trash, the backup and the undo of a reset give back what was there: records, offsets, configs and positions.
	undoIsExact invariant = "UndoIsExact"
	// No directory and no object of a deleted topic outlasts the windows of the trash and the backup.
	nothingLeaks invariant = "NothingLeaks"
	// The set-up succeeds, and so does what a history does to the files.
	rigWorks invariant = "RigWorks"
)

// noticeWithin is the time that an undisturbed cluster has to notice a missing object.
const noticeWithin = 2 * time.Minute

// health runs `ottla cluster health`, and reports whether all is well.
func (h *history) health() bool {
	ctx, cancel := context.WithTimeout(context.Background(), commandTimeout)
	defer cancel()
	findings, err := clusteradmin.CheckHealth(ctx, h.seeds())
	if err != nil {
		findings = append(findings, finding.Finding{Kind: finding.Unreachable, Message: err.Error()})
	}
	h.findings = findings
	isIntended := func(f finding.Finding) bool { return f.Kind == finding.BackupOff }
	well := finding.Problems(slices.DeleteFunc(slices.Clone(findings), isIntended)) == 0
	if well && time.Since(h.disturbedAt) > noticeWithin {
		h.journalLost = false
	}
	return well
}

// awaitReplicas waits as the manual asks before a disk is replaced, and reports whether all nodes are up
// and in sync. Problems of the store do not count.
func (h *history) awaitReplicas() bool {
	kinds := []finding.Kind{
		finding.NoQuorum, finding.Isolated, finding.VoterDown, finding.VotersChanging, finding.Joining,
		finding.Unavailable, finding.Down, finding.Unreachable, finding.CatchingUp, finding.Copying,
		finding.Growing, finding.Waiting,
	}
	for range 20 {
		h.health()
		if !slices.ContainsFunc(h.findings, func(f finding.Finding) bool {
			return !f.Notice && slices.Contains(kinds, f.Kind)
		}) {
			return true
		}
		time.Sleep(time.Second)
	}
	return false
}

// audit reads every topic, and checks the first three invariants. It reports whether all is well.
func (h *history) audit() bool {
	h.say("ottla cluster health; ottla consume  # every topic")
	h.awaitBackgroundCheck()
	h.checkAgreement()
	var unreadable string
	for deadline := time.Now().Add(noticeWithin); ; time.Sleep(3 * time.Second) {
		wasWell := h.health()
		unreadable = ""
		for _, t := range h.topics {
			if problem := h.compare(t, h.read(t)); problem != "" {
				unreadable = problem
			}
		}
		if unreadable == "" {
			return wasWell
		}
		if !h.health() {
			h.note("%s", unreadable)
			return false
		}
		if time.Now().After(deadline) {
			h.fail(reportsAreTrue, "health is well, but %s", unreadable)
		}
	}
}

// awaitBackgroundCheck requires health to report a record that has no copy left. No consumer may read
// before that, because a failed read would tell the broker.
func (h *history) awaitBackgroundCheck() {
	for h.objectsLost && h.health() {
		r := h.listedWithoutCopy()
		if r == nil {
			return
		}
		if time.Since(h.disturbedAt) > noticeWithin {
			h.fail(reportsAreTrue, "health is well, but no disk and no object has %s", r)
		}
		time.Sleep(10 * time.Second)
	}
}

// listedWithoutCopy returns a record that has vanished, and that its partition still claims to have. It
// avoids ListOffsets, for which a leader reads an object.
func (h *history) listedWithoutCopy() *record {
	var partitions []storageadmin.TieredPartition
	_ = h.call(commandTimeout, func(ctx context.Context, cl *kgo.Client) error {
		status, err := storageadmin.DescribeStorage(ctx, cl, "")
		if err == nil {
			partitions = status.Partitions
		}
		return err
	})
	for _, p := range partitions {
		copies := h.copies(h.topic(p.Topic))
		for _, r := range h.topic(p.Topic).records {
			listed := p.LogStart <= r.offset && r.offset < p.HighWatermark && r.forfeited == "" && !r.superseded
			if listed && r.wounded && !copies[r.value] {
				return r
			}
		}
	}
	return nil
}

// compare fails if a consumer has passed over a record that is owed. It describes what is unreadable, and
// may yet come back.
func (h *history) compare(t *topic, v view) (unreadable string) {
	if v.err != nil {
		return fmt.Sprintf("%s is not served: %v", t.name, v.err)
	}
	t.stranded = false
	for offset, value := range v.values {
		h.claimOffset(t, offset, value)
		isSent := func(r *record) bool { return r.value == value && (r.offset == offset || r.offset < 0) }
		if h.undo && !slices.ContainsFunc(t.records, isSent) {
			h.fail(undoIsExact, "%s has %s at offset %d, from another topic, offset or time", t.name, value, offset)
		}
	}
	for _, r := range t.records {
		switch {
		case v.values[r.offset] == r.value:
			r.forfeited = ""
		case !r.owed() || v.stuck[r.offset] != nil:
		case r.offset >= v.end: // a high watermark can lag, for example below min.insync.replicas
			unreadable = fmt.Sprintf("%s is beyond the end, %d", r, v.end)
		default:
			h.fail(recordsStay, "%s is gone: the partition has the offsets from %d up to %d", r, v.start, v.end)
		}
	}
	if stuck := slices.Sorted(maps.Keys(v.stuck)); len(stuck) > 0 {
		return fmt.Sprintf("the offsets %v of %s cannot be read: %v", stuck, t.name, v.stuck[stuck[0]])
	}
	return unreadable
}

// checkGivenUp runs before the operator gives up offsets that a verification calls lost. Otherwise
// following the advice would excuse any loss.
func (h *history) checkGivenUp(t *topic, base, next int64) {
	copies := h.keptValues(t)
	for _, r := range t.owed() {
		switch {
		case r.offset < base || r.offset >= next:
		case !copies[r.value]:
			h.fail(recordsStay, "the cluster has deleted the last copy of %s", r)
		case !r.wounded:
			h.fail(recordsStay, "the advice is to give up %s, which has never lost an object", r)
		}
	}
}

// finish repairs the cluster, and then proves that neither a cache nor one replica was hiding a loss.
func (h *history) finish() {
	h.say("# the end")
	if hasTrash(h) {
		h.restoreFromTrash(nil)
	}
	h.audit()
	h.repair()
	if len(h.machines) > 1 && (!h.undo || h.chance(30)) {
		h.restart(h.victim(h.topics[0]))
		h.repair()
	}
	for attempt := 0; !h.flush() || !h.verify(); attempt++ {
		if attempt == 3 {
			h.fail(adviceWorks, "health is well, but a flush or a verification keeps failing")
		}
		h.giveUpDamaged()
		h.repair()
	}
	h.objectsLost, h.markersLost = false, false
	h.deleteFormerStore()
	if !h.undo || h.chance(70) {
		h.checkRestorable()
	}
	if h.undo {
		h.checkErasure()
		h.checkLeaks()
	}
}

func (h *history) checkRestorable() {
	if h.undo {
		h.eventually(nothingLeaks, noticeWithin, h.leakedDirectory)
	}
	h.crash(h.machines...)
	h.restore(1, restore.Options{})
	for deadline := time.Now().Add(time.Minute); !h.allReadable(); time.Sleep(time.Second) {
		if time.Now().After(deadline) {
			h.fail(reportsAreTrue, "a flush and a verification have passed, but a restored cluster cannot be read")
		}
	}
}

func (h *history) allReadable() bool {
	return !slices.ContainsFunc(h.topics, func(t *topic) bool { return h.compare(t, h.read(t)) != "" })
}
