package operator

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin/storageadmin"
	"ottla/internal/admin/trashadmin"
	"ottla/internal/base/marker"
	"ottla/internal/meta/trash"
	"ottla/protocol"
	"ottla/protocol/config"
)

func hasTrash(h *history) bool { return len(h.running()) > 0 && len(h.trashed()) > 0 }

func (h *history) newName() string {
	h.namesGiven++
	return fmt.Sprint("t", h.namesGiven)
}

func (h *history) isTaken(name string) bool {
	return slices.ContainsFunc(h.topics, func(t *topic) bool { return t.name == name })
}

// addTopic requires that a new topic inherits nothing from an earlier one of its name.
func (h *history) addTopic(name string) {
	t := &topic{name: name, kind: pick(h, plain, tiered, compacted, diskless)}
	h.eventually(adviceWorks, noticeWithin, func() error {
		err := h.create(t)
		if err != nil {
			h.repairMachines()
		}
		return err
	})
	time.Sleep(propagation)
	h.checkPositions(t, 0)
	h.produce(t)
	h.commitPosition(t)
}

func (h *history) deleteByMistake(t *topic) {
	h.awaitController()
	if h.chance(50) {
		h.produce(t)
	}
	h.remember()
	name := t.name
	h.deleteTopic(t, h.chance(15))
	if len(h.topics) == 0 || h.chance(45) {
		h.addTopic(name)
		h.achieved("name used again")
	}
	h.checkNames()
}

func (h *history) deleteTopic(t *topic, purge bool) {
	var d storageadmin.Deletion
	t.deletedAt = time.Now()
	line := fmt.Sprintf("ottla topic delete %s --purge=%t  # %x", t.name, purge, t.id[:])
	h.succeed(line, func(ctx context.Context, cl *kgo.Client) error {
		results, err := storageadmin.DeleteTopics(ctx, cl, storageadmin.DeleteOptions{Purge: purge}, t.name)
		d = results[t.name]
		return cmp.Or(err, d.Err)
	})
	switch {
	case d.InTrash != (!purge && h.trashTime > 0):
		h.fail(undoIsExact, "the trash keeps topics for %s, and has taken %s: %t", h.trashTime, t.name, d.InTrash)
	case d.InTrash:
		h.rename(t, trash.HiddenName(t.id))
		h.achieved("deleted into the trash")
	case purge:
		h.rename(t, "")
		h.achieved("deleted with --purge")
	default:
		h.rename(t, "")
		h.achieved("deleted with the trash off")
	}
}

// listTrash requires that the trash has exactly the deleted topics, apart from those whose time is over.
func (h *history) listTrash() map[protocol.TopicID]trash.Entry {
	entries := map[protocol.TopicID]trash.Entry{}
	h.insist(func(ctx context.Context, cl *kgo.Client) error {
		listed, err := trashadmin.ListCurrent(ctx, cl)
		for _, e := range listed.Topics {
			entries[e.ID] = e
		}
		return err
	})
	h.passTime()
	for _, t := range h.trashed() {
		if _, isListed := entries[t.id]; isListed {
			continue
		}
		if !t.mayBePurged {
			h.fail(undoIsExact, "%s has left the trash after %s", t.name, time.Since(t.deletedAt))
		}
		h.note("%s has expired", t.name)
		h.rename(t, "")
		h.achieved("trash expired")
	}
	if len(entries) != len(h.trashed()) {
		h.fail(reportsAreTrue, "the trash should have %d topics, and lists %v", len(h.trashed()), entries)
	}
	return entries
}

// checkNames compares the lists of the topics and of the trash with the model.
func (h *history) checkNames() {
	time.Sleep(propagation)
	h.listTrash()
	got, want := map[string]protocol.TopicID{}, map[string]protocol.TopicID{}
	for _, t := range h.topics {
		want[t.name] = t.id
	}
	h.insist(func(ctx context.Context, cl *kgo.Client) error {
		listed, err := kadm.NewClient(cl).ListTopics(ctx)
		for name, t := range listed {
			got[name] = protocol.TopicID(t.ID)
		}
		return err
	})
	if !maps.Equal(got, want) {
		h.fail(undoIsExact, "the cluster has the topics %v instead of %v", got, want)
	}
}

// someTrashed returns a topic that is not about to expire, or nil.
func (h *history) someTrashed() (*topic, trash.Entry) {
	h.awaitController()
	entries := h.listTrash()
	safe := slices.DeleteFunc(h.trashed(), func(t *topic) bool {
		return t.mayBePurged || time.Since(t.deletedAt) > h.trashTime-time.Second
	})
	if len(safe) == 0 {
		return nil, trash.Entry{}
	}
	t := pick(h, safe...)
	return t, entries[t.id]
}

func (h *history) restoreFromTrash(*topic) {
	t, entry := h.someTrashed()
	if t == nil {
		return
	}
	if !t.hasHadName(entry.Name) {
		h.fail(reportsAreTrue, "the trash lists the topic %s as %s", t.name, entry.Name)
	}
	name, outcome := entry.Name, "trash restore"
	restore := func(ctx context.Context, cl *kgo.Client) error {
		_, err := trashadmin.Restore(ctx, cl, entry, trash.Request{As: name})
		return err
	}
	if h.isTaken(name) {
		if h.command("ottla topic restore "+name, commandTimeout, restore) == nil {
			h.fail(undoIsExact, "a topic from the trash has replaced %s", name)
		}
		h.achieved("trash restore refused")
	}
	if h.isTaken(name) || h.chance(20) {
		name, outcome = h.newName(), "trash restore --as"
	}
	h.rename(t, name)
	h.succeed(fmt.Sprintf("ottla topic restore %s --as %s  # %x", entry.Name, name, t.id[:]), restore)
	h.checkNames()
	h.checkReturned(t, t.past.at(t.deletedAt).configs)
	h.achieved(outcome)
}

func (h *history) purgeFromTrash(*topic) {
	t, entry := h.someTrashed()
	if t == nil {
		return
	}
	h.succeed("ottla trash purge "+entry.Name, func(ctx context.Context, cl *kgo.Client) error {
		return trashadmin.Purge(ctx, cl, entry)
	})
	h.rename(t, "")
	h.checkNames()
	h.achieved("trash purge")
}

// setTrashTime requires a warning if the change erases a topic.
func (h *history) setTrashTime(limit time.Duration) {
	h.passTime()
	doomed := slices.DeleteFunc(h.trashed(), func(t *topic) bool { return t.mayBePurged || limit > 0 })
	warning := h.forecast(config.Broker, "", marker.TrashMs, limit.Milliseconds())
	h.passTime()
	unwarned := slices.DeleteFunc(doomed, func(t *topic) bool { return t.mayBePurged || warning != "" })
	if strings.Contains(warning, "the change erases") {
		h.achieved("trash warning")
	}
	h.setCluster(marker.TrashMs, limit.Milliseconds())
	h.passTime()
	h.trashTime = limit
	for _, t := range unwarned { // a recovery's notice must be holding it
		time.Sleep(propagation)
		if !h.listTrash()[t.id].Held {
			h.fail(reportsAreTrue, "switching the trash off erases topics without a warning")
		}
	}
}
