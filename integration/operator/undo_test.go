package operator

// This file plays the histories that add the trash, the backup and resets to the steps of the store.

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin/groupadmin"
	"ottla/internal/admin/loss"
	"ottla/internal/admin/storageadmin"
	"ottla/internal/base/marker"
	"ottla/protocol/config"
)

const (
	day = 24 * time.Hour
	// maxTopics bounds the cost of a history.
	maxTopics = 6
	// propagation is the time in which a change of the metadata reaches every running node's disk.
	propagation = 300 * time.Millisecond
)

var undoSteps = []step{
	{name: "topic delete", weight: 7, then: []string{"restart", "restart all", "wipe", "recover", "replace node"},
		run: (*history).deleteByMistake},
	{name: "trash restore", weight: 12, when: hasTrash, run: (*history).restoreFromTrash},
	{name: "trash purge", weight: 2, when: hasTrash, then: []string{"topic restore"}, run: (*history).purgeFromTrash},
	{name: "trash time", weight: 2, run: func(h *history, _ *topic) { h.setTrashTime(pick(h, 0, 10*time.Second, day)) }},
	{name: "backup switch", weight: 2, then: []string{"flush"},
		run: func(h *history, _ *topic) { h.switchBackup(!h.backupOn) }},
	{name: "backup retention", weight: 2, then: []string{"wait"},
		run: func(h *history, _ *topic) { h.setBackupRetention(pick(h, 8*time.Second, 30*time.Second, 7*day)) }},
	{name: "backup status", weight: 2, when: hasMoment, run: (*history).checkBackupStatus},
	{name: "topic restore", weight: 5, when: hasMoment, run: (*history).restoreTopic},
	{name: "restore --at", weight: 2, when: hasMoment, run: (*history).restoreEarlierMoment},
	{name: "wrong retention", weight: 2, then: []string{"topic restore"}, run: (*history).setWrongRetention},
	{name: "reset", weight: 3, run: (*history).resetPosition},
}

// undoOutcomes must each be counted in any run of coverageSeeds. A step counts one after its checks have passed.
var undoOutcomes = []string{
	"deleted into the trash", "deleted with --purge", "deleted with the trash off", "name used again",
	"trash restore", "trash restore --as", "trash restore refused", "trash purge", "trash expired", "trash warning",
	"backup on", "backup off", "backup shortened", "backup status", "backup verify", "time outside the window",
	"topic restore", "topic restore of a deleted topic", "cluster restore of the newest moment", "cluster restore --at",
	"loss warning", "expiry", "reset undone: " + readers, "reset undone: " + workers,
	"records compared", "configs compared", "positions compared", "erasure checked", "no leak",
}

const coverageSeeds = 300

func (h *history) achieved(outcome string) { h.trace.count("undo: " + outcome) }

// playUndo is like play.
func playUndo(p plan, tr *trace) *violation {
	p.undo = true
	p.steps = slices.DeleteFunc(slices.Concat(p.steps, undoSteps), func(s step) bool {
		return slices.Contains(p.without, s.name)
	})
	return play(p, tr)
}

func (h *history) setUpUndo() {
	h.rng = rand.New(rand.NewPCG(h.seed, 400))
	h.trashTime, h.backupRetention = day, 7*day
	h.createQueuePosition(h.topics[0])
	for _, t := range h.topics {
		h.commitPosition(t)
	}
	h.remember()
	if h.chance(80) {
		h.switchBackup(true)
	}
}

// insist repeats a command that is safe to repeat. If it keeps failing, the operator starts the nodes that are down.
func (h *history) insist(f func(context.Context, *kgo.Client) error) {
	began := time.Now()
	h.eventually(adviceWorks, noticeWithin, func() error {
		if time.Since(began) > patience {
			h.repairMachines()
		}
		return h.call(commandTimeout, f)
	})
}

func (h *history) setCluster(name string, value any) {
	h.say("ottla config set cluster %s=%v", name, value)
	h.insist(func(ctx context.Context, cl *kgo.Client) error {
		edits := loss.Edits{name: new(fmt.Sprint(value))}
		return groupadmin.AlterConfigs(ctx, cl, kmsg.ConfigResourceTypeBroker, "", edits, false)
	})
	time.Sleep(propagation)
}

// awaitController commits a harmless change, so that the next command has no reason to time out.
func (h *history) awaitController() {
	if len(h.stopped()) > 0 {
		time.Sleep(time.Until(h.disturbedAt.Add(5 * time.Second))) // until they are fenced
	}
	h.setCluster("message.max.bytes", 1<<20+time.Since(h.began).Milliseconds())
}

// succeed runs a command that must not fail.
func (h *history) succeed(line string, f func(context.Context, *kgo.Client) error) {
	if err := h.command(line, time.Minute, f); err != nil {
		h.fail(undoIsExact, "%s fails: %v", line, err)
	}
}

// checkReturned compares a topic that has come back with the model. configs is nil if they are not known.
func (h *history) checkReturned(t *topic, configs map[string]string) {
	if got := h.ownConfigs()[t.name]; configs != nil && got != nil {
		if !maps.Equal(got, configs) {
			h.fail(undoIsExact, "%s had the configs %v, and has come back with %v", t.name, configs, got)
		}
		h.achieved("configs compared")
	}
	v := h.read(t)
	for _, r := range t.records {
		if !r.trimmedAt.IsZero() && v.values[r.offset] == r.value {
			h.fail(undoIsExact, "%s had been trimmed, and has come back", r)
		}
	}
	if h.compare(t, v) == "" { // otherwise the next audit compares them
		h.achieved("records compared")
		h.checkPositions(t, v.start)
	}
}

// checkLeaks deletes every topic, lets the windows pass, and requires that nothing is left of them.
func (h *history) checkLeaks() {
	h.awaitController()
	for len(h.topics) > 0 {
		h.deleteTopic(h.topics[0], h.chance(30))
	}
	if h.maySpare {
		h.dismissRecovery()
	}
	h.setTrashTime(time.Second)
	h.setBackupRetention(2 * time.Second)
	if h.backupOn && h.chance(50) {
		h.switchBackup(false)
	}
	h.eventually(nothingLeaks, repairWithin, func() error {
		h.releaseSpared()
		return cmp.Or(h.leakedDirectory(), h.leakedObjects("backup"))
	})
	if h.chance(5) { // this takes two of the journal's passes, which are ten minutes apart
		h.eventually(nothingLeaks, 35*time.Minute, func() error {
			h.releaseSpared()
			return h.leakedObjects("journal")
		})
	}
	h.achieved("no leak")
}

// releaseSpared does what health would advise after the next hourly search for unlisted objects.
func (h *history) releaseSpared() {
	if h.maySpare {
		_ = h.command("ottla storage release --yes", commandTimeout, func(ctx context.Context, cl *kgo.Client) error {
			_, err := storageadmin.ReleaseStorage(ctx, cl, true)
			return err
		})
	}
}

// leakedDirectory finds a partition's directory that belongs to no topic.
func (h *history) leakedDirectory() error {
	h.listTrash()
	for _, m := range h.machines {
		entries, err := m.disk.ReadDir(dataDir)
		h.must(err)
		for _, e := range entries {
			name := e.Name()
			isInternal := name == "quorum" || strings.HasPrefix(name, "__") || strings.HasPrefix(name, "ottla.")
			isUsed := slices.ContainsFunc(h.keptTopics(), func(t *topic) bool { return name == t.name+"-0" })
			if e.IsDir() && !isInternal && !isUsed {
				return fmt.Errorf("node %d still has %s", m.id, path.Join(dataDir, name))
			}
		}
	}
	return nil
}

// leakedObjects is for a cluster without topics. Its other objects, those below dir, may have no record.
func (h *history) leakedObjects(dir string) error {
	if trashed := h.trashed(); len(trashed) > 0 {
		return fmt.Errorf("the trash keeps %s beyond %s", trashed[0].name, marker.TrashMs)
	}
	left := h.objects("objects", "shared")
	if !h.backupOn {
		left = append(left, h.objects("had-backup")...)
	}
	for _, name := range h.objects(dir) {
		isUnused := !h.backupOn && dir == "backup"
		if isUnused || len(valuesIn(h.stores, []string{name})) > 0 {
			left = append(left, name)
		}
	}
	if len(left) > 0 {
		return fmt.Errorf("the store still has %d objects, such as %v", len(left), left[:min(len(left), 3)])
	}
	return nil
}

// dismissRecovery follows the notice that keeps the trash from expiring after a recovery.
func (h *history) dismissRecovery() {
	h.succeed("ottla config unset cluster "+config.RecoveryIncomplete, func(ctx context.Context, cl *kgo.Client) error {
		unset := []kadm.AlterConfig{{Op: kadm.DeleteConfig, Name: config.RecoveryIncomplete}}
		responses, err := kadm.NewClient(cl).AlterBrokerConfigs(ctx, unset)
		if err != nil {
			return err
		}
		return responses[0].Err
	})
}
