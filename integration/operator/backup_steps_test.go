package operator

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin/storageadmin"
	"ottla/internal/base/marker"
	"ottla/internal/meta/finding"
	"ottla/internal/meta/topicrestore"
	"ottla/internal/storage/restore"
	"ottla/internal/storage/status"
	"ottla/protocol/config"
)

func hasMoment(h *history) bool {
	h.passTime()
	return len(h.moments) > 0 && len(h.running()) > 0 && usesOneStore(h)
}

// reaches reports whether the backup must still have a moment up to a time.
func (h *history) reaches(at time.Time) bool {
	h.passTime()
	return len(h.moments) > 0 && !h.moments[0].After(at)
}

// clock formats a time as the trace does.
func (h *history) clock(at time.Time) string { return fmt.Sprintf("%.3fs", at.Sub(h.began).Seconds()) }

// someTime returns a time between two moments that were reported, or that of one.
func (h *history) someTime() time.Time {
	first, last := h.moments[0], h.moments[len(h.moments)-1]
	between := first.Add(time.Duration(h.rng.Float64() * float64(last.Sub(first))).Truncate(time.Millisecond))
	return pick(h, between, between, pick(h, h.moments...))
}

// checkMoment requires that a command has chosen the last moment up to a time.
func (h *history) checkMoment(got, at time.Time) {
	h.note("the moment is %s", h.clock(got))
	h.passTime()
	if got.After(at) || slices.ContainsFunc(h.moments, func(m time.Time) bool { return m.After(got) && !m.After(at) }) {
		h.fail(undoIsExact, "%s is not the last moment up to %s", h.clock(got), h.clock(at))
	}
}

func (h *history) switchBackup(on bool) {
	h.setCluster(marker.BackupEnable, on)
	h.backupOn, h.flushedMoment = on, time.Time{}
	h.achieved(map[bool]string{true: "backup on", false: "backup off"}[on])
}

func (h *history) setBackupRetention(limit time.Duration) {
	if limit < time.Hour && h.backupRetention > time.Hour { // in one step, the cluster takes it for a slip
		h.setBackupRetention(time.Hour)
	}
	if limit < h.backupRetention {
		if h.backupOn && h.forecast(config.Broker, "", marker.BackupRetentionMs, limit.Milliseconds()) == "" {
			h.fail(reportsAreTrue, "the backup is shortened without a warning")
		}
		h.achieved("backup shortened")
	}
	h.setCluster(marker.BackupRetentionMs, limit.Milliseconds())
	h.passTime()
	h.backupRetention = limit
}

// noteFlushedMoment takes the moment of a successful flush that began at a time.
func (h *history) noteFlushedMoment(moment, began time.Time) {
	h.flushedAt = began
	if !h.backupOn {
		return
	}
	if moment.Before(began.Truncate(time.Millisecond)) {
		h.fail(reportsAreTrue, "the backup is on, and a flush has passed without a new moment: %v", moment)
	}
	h.moments, h.flushedMoment = append(h.moments, moment), moment
}

// readBackupStatus adds the newest moment to those that the backup owes. It returns nil if no window is reported.
func (h *history) readBackupStatus() (s *storageadmin.BackupStatus) {
	err := h.command("ottla backup status", commandTimeout, func(ctx context.Context, cl *kgo.Client) (err error) {
		s, err = storageadmin.DescribeBackup(ctx, cl)
		return err
	})
	if err != nil || s.Window == nil {
		return nil
	}
	h.note("from %s to %s %v", h.clock(s.Window.Oldest), h.clock(s.Window.Newest), s.Problems)
	if n := len(h.moments); n > 0 && s.Window.Newest.After(h.moments[n-1]) {
		h.moments = append(h.moments, s.Window.Newest)
	}
	return s
}

func (h *history) checkBackupStatus(*topic) {
	s := h.readBackupStatus()
	if s == nil || !hasMoment(h) {
		return
	}
	covers := !s.Window.Oldest.After(h.moments[0]) && !s.Window.Newest.Before(h.moments[len(h.moments)-1])
	isAsSet := s.Enabled == h.backupOn && s.RetentionMs == h.backupRetention.Milliseconds()
	if !covers || !isAsSet || (len(s.Window.Damage) > 0 && !h.momentsDamaged) {
		h.fail(reportsAreTrue, "the backup has the moments %v, and the status %+v %+v", h.moments, *s, *s.Window)
	}
	h.achieved("backup status")
	if _, intact := h.verifyBackup(h.someTime()); !intact {
		return
	}
	err := h.command("ottla backup verify --at 1d", commandTimeout, func(ctx context.Context, cl *kgo.Client) error {
		_, err := storageadmin.VerifyBackup(ctx, cl, time.Now().Add(-day), func(int64) {})
		return err
	})
	if !advises(err, h.began.UTC().Format(time.DateOnly)) {
		h.fail(reportsAreTrue, "the error for a time outside the window does not name the window: %v", err)
	}
	h.achieved("time outside the window")
}

// verifyBackup reports whether a moment is intact, which it must be unless the history has damaged the store.
func (h *history) verifyBackup(at time.Time) (moment time.Time, intact bool) {
	h.awaitController()
	var v *status.BackupVerification
	line := "ottla backup verify --at " + h.clock(at)
	err := h.command(line, time.Minute, func(ctx context.Context, cl *kgo.Client) (err error) {
		if v, err = storageadmin.VerifyBackup(ctx, cl, at, func(int64) {}); err == nil && len(v.Problems) > 0 {
			return fmt.Errorf("%q", v.Problems)
		}
		return err
	})
	if err == nil {
		h.checkMoment(v.Moment, at)
		h.achieved("backup verify")
		return v.Moment, true
	}
	if h.reaches(at) && !h.momentsDamaged && !h.markersLost && (v != nil || h.health()) {
		h.fail(undoIsExact, "a moment inside the window does not verify: %v", err)
	}
	return moment, false
}

// restoreTopic may restart a node during the restore. The copy then takes part in the history.
func (h *history) restoreTopic(*topic) {
	h.readBackupStatus()
	at := h.someTime()
	moment, intact := h.verifyBackup(at)
	if !intact || len(h.topics) >= maxTopics {
		return
	}
	existed := slices.DeleteFunc(slices.Clone(h.everyTopic), func(t *topic) bool { return !isLive(t.names.at(moment)) })
	if len(existed) == 0 {
		return
	}
	original := pick(h, existed[0], pick(h, existed...))
	req := topicrestore.Request{Topic: original.names.at(moment), As: h.newName(), At: at}
	if !h.isTaken(req.Topic) {
		req.As = req.Topic
	}
	h.remember()
	var begun topicrestore.Response
	line := fmt.Sprintf("ottla topic restore %s --at %s --as %s", req.Topic, h.clock(at), req.As)
	err := h.command(line, time.Minute, func(ctx context.Context, cl *kgo.Client) (err error) {
		begun, err = storageadmin.BeginTopicRestore(ctx, cl, req)
		return err
	})
	if err != nil {
		if h.reaches(at) && h.health() {
			h.fail(undoIsExact, "the moment has verified, but a topic cannot be restored: %v", err)
		}
		return
	}
	h.checkMoment(begun.Origin.Time, at)
	t := &topic{id: begun.ID, kind: original.kind}
	t.records = original.recordsAt(moment, t)
	t.excuseBehind(req.Topic, strings.Join(begun.Origin.Changes, " "))
	if req.As == req.Topic {
		t.positions.set(original.positions.at(moment))
	} else { // a second copy
		t.positions.set(positions{readers: noPosition, workers: noPosition})
	}
	req.ID = begun.ID
	h.rename(t, req.As)
	if h.chance(25) {
		h.restart(pick(h, h.running()...))
	}
	h.awaitRestore(req)
	t.restoredAt = time.Now()
	h.checkNames()
	h.checkReturned(t, withChanges(original.configsAt(moment), begun.Origin.Changes))
	h.achieved("topic restore")
	if !isLive(original.name) {
		h.achieved("topic restore of a deleted topic")
	}
}

// awaitRestore follows the advice of health only if the catalog is offline. A tiered topic's restore then waits, and
// starting the nodes does not help if their disks are lost.
func (h *history) awaitRestore(req topicrestore.Request) {
	isCatalogOffline := func(f finding.Finding) bool { return strings.Contains(f.Message, "accept-loss __ottla_objects") }
	h.insist(func(ctx context.Context, cl *kgo.Client) error {
		_, err := storageadmin.AwaitTopicRestore(ctx, cl, req, func(topicrestore.Progress) {})
		if err != nil && !h.health() && slices.ContainsFunc(h.findings, isCatalogOffline) {
			h.followAdvice()
		}
		return err
	})
}

// withChanges applies the notes of `ottla topic restore` to configs, unless those are nil.
func withChanges(configs map[string]string, notes []string) map[string]string {
	for _, note := range notes {
		words := strings.Fields(note) // "NAME=VALUE is left out", or "NAME is VALUE instead of"
		if name, _, isLeftOut := strings.Cut(words[0], "="); isLeftOut {
			delete(configs, name)
		} else if configs != nil && strings.Contains(name, ".") { // other notes name no config
			configs[name] = words[2]
		}
	}
	return configs
}

func (h *history) restoreEarlierMoment(*topic) {
	h.readBackupStatus()
	o := restore.Options{At: h.someTime(), Force: h.chance(20)}
	if !o.Force {
		h.halt(h.machines...)
	}
	h.restore(h.nodes, o)
}

// rewind takes the model back to the moment that a cluster is restored to, and checks the report against it.
func (h *history) rewind(report *restored) {
	moment := *report.Moment
	for _, t := range h.everyTopic {
		name := report.names[t]
		if !isLive(name) {
			h.rename(t, "")
			continue
		}
		t.records, t.stranded, t.mayBePurged = t.recordsAt(moment, t), false, false
		t.positions.set(t.positions.at(moment))
		for _, o := range report.Objections {
			if o.Flag == partialFlag {
				t.excuseBehind(name, o.Problem)
				t.positions.set(nil)
			}
		}
		for _, r := range t.records {
			switch {
			case r.wounded && isDamaged(report):
				r.forfeit("its object has vanished")
				h.objectsLost = true
			case reportedRestored(report, r):
			case r.owed():
				h.fail(undoIsExact, "the moment lacks %s: %+v", r, report.Partitions)
			default:
				r.forfeit("a restore")
			}
		}
		h.rename(t, name)
	}
}

// checkRewound runs once the cluster of a moment has started.
func (h *history) checkRewound(moment time.Time, o restore.Options) {
	for _, t := range h.topics {
		h.checkReturned(t, t.configsAt(moment))
	}
	if o.At.IsZero() {
		h.achieved("cluster restore of the newest moment")
	} else {
		h.achieved("cluster restore --at")
	}
}
