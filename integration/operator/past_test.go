package operator

// This file has the model's past, to which restores and recoveries go back.

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin"
	"ottla/internal/admin/trashadmin"
	"ottla/internal/base/marker"
	"ottla/internal/meta/trash"
	"ottla/protocol"
	"ottla/protocol/config"
)

// timeline is the values that something has had, oldest first. Going back adds the old value again.
type timeline[T any] []dated[T]

type dated[T any] struct {
	since time.Time
	value T
}

func (l *timeline[T]) set(value T) { *l = append(*l, dated[T]{time.Now(), value}) }

// around returns the value at a time, and the next one. Each is zero if there is none.
func (l timeline[T]) around(at time.Time) (value, next T) {
	for _, d := range l {
		if d.since.Truncate(time.Millisecond).After(at) { // the cluster reports milliseconds
			return value, d.value
		}
		value = d.value
	}
	return value, next
}

func (l timeline[T]) at(at time.Time) T {
	value, _ := l.around(at)
	return value
}

// snapshot is a topic between two steps.
type snapshot struct {
	records []record
	configs map[string]string // nil if the cluster has not answered
}

// rename gives a topic a name, its hidden name in the trash, or "" if it no longer exists.
func (h *history) rename(t *topic, name string) {
	t.name = name
	t.names.set(name)
	if !slices.Contains(h.everyTopic, t) {
		h.everyTopic = append(h.everyTopic, t)
	}
	h.topics = h.topicsWhere(isLive)
}

func isLive(name string) bool { return name != "" && !trash.IsHiddenName(name) }

func (h *history) topicsWhere(wanted func(name string) bool) []*topic {
	return slices.DeleteFunc(slices.Clone(h.everyTopic), func(t *topic) bool { return !wanted(t.name) })
}

func (h *history) trashed() []*topic { return h.topicsWhere(trash.IsHiddenName) }

// keptTopics returns those whose records the cluster has to keep.
func (h *history) keptTopics() []*topic { return slices.Concat(h.topics, h.trashed()) }

// ownConfigs returns the configs that are set on each topic, as far as the cluster answers.
func (h *history) ownConfigs() map[string]map[string]string {
	all := map[string]map[string]string{}
	var names []string
	for _, t := range h.topics {
		names = append(names, t.name)
	}
	_ = h.call(time.Second, func(ctx context.Context, cl *kgo.Client) error {
		resources, err := kadm.NewClient(cl).DescribeTopicConfigs(ctx, names...)
		for _, r := range resources {
			if r.Err == nil {
				all[r.Name] = map[string]string{}
			}
			for _, c := range r.Configs {
				if c.Source == kmsg.ConfigSourceDynamicTopicConfig {
					all[r.Name][c.Key] = c.MaybeValue()
				}
			}
		}
		return err
	})
	return all
}

// remember takes a snapshot of each topic.
func (h *history) remember() {
	if !h.undo {
		return
	}
	time.Sleep(7 * time.Millisecond) // so that steps and moments have different times
	configs := h.ownConfigs()
	for _, t := range h.everyTopic {
		s := snapshot{configs: configs[t.name]}
		for _, r := range t.records {
			s.records = append(s.records, *r)
		}
		t.past.set(s)
	}
}

// recordsAt returns copies of the records that a moment may have, for the topic that it is restored to. It owes those
// that were acknowledged before it, and that the step in which it was taken has not given up.
func (t *topic) recordsAt(moment time.Time, to *topic) (records []*record) {
	_, after := t.past.around(moment)
	for _, r := range after.records {
		if r.sentAt.Truncate(time.Millisecond).After(moment) {
			continue
		}
		r.topic, r.flushed, r.missed = to, false, nil
		if !r.trimmedAt.Before(moment) {
			r.trimmedAt = time.Time{}
		}
		if !r.ackedAt.Before(moment) {
			r.forfeit("it was under way at the moment")
		}
		records = append(records, &r)
	}
	return records
}

// configsAt returns nil for a moment in a step that has changed the configs.
func (t *topic) configsAt(moment time.Time) map[string]string {
	before, after := t.past.around(moment)
	if after.configs == nil || !maps.Equal(before.configs, after.configs) {
		return nil
	}
	return maps.Clone(before.configs)
}

// rewindNames is for a recovery or a restore of the journal, which have the metadata of a time. Neither promises
// the positions of that time.
func (h *history) rewindNames(nameThen func(*topic) string) {
	h.passTime()
	for _, t := range h.everyTopic {
		if t.name == "" || t.mayBePurged {
			t.mayBePurged = true
			for _, r := range t.records {
				r.forfeit("its topic was purged")
			}
		}
		h.rename(t, nameThen(t))
		t.forgetProgress()
	}
}

// acceptInherited is for a recovery from a stale node, which takes some later changes of topics from the journal. So
// a topic may have any of its names. It may be gone only if it was purged.
func (h *history) acceptInherited() {
	h.awaitController()
	names := map[protocol.TopicID]string{}
	h.insist(func(ctx context.Context, cl *kgo.Client) error {
		live, liveErr := kadm.NewClient(cl).ListTopics(ctx)
		for name, t := range live {
			names[protocol.TopicID(t.ID)] = name
		}
		deleted, err := trashadmin.ListCurrent(ctx, cl)
		for _, e := range deleted.Topics {
			names[e.ID] = trash.HiddenName(e.ID)
		}
		return cmp.Or(liveErr, err)
	})
	for _, t := range h.everyTopic {
		name := names[t.id]
		if name != t.name && ((name == "" && t.mayBePurged) || (name != "" && t.hasHadName(name))) {
			t.deletedAt = t.names[len(t.names)-1].since // the recovery
			h.rename(t, name)
		}
	}
}

func (t *topic) hasHadName(name string) bool {
	return slices.ContainsFunc(t.names, func(d dated[string]) bool { return d.value == name })
}

// resume checks which topics a recovered or restored cluster has, and repeats the deletions that it has missed.
func (h *history) resume() {
	h.awaitController()
	h.insist(func(ctx context.Context, cl *kgo.Client) error {
		id := admin.JoinIDs([]int32{h.running()[0].id}, "")
		described, err := admin.ReadLiveConfigs(ctx, cl, config.Broker, id)
		if err == nil {
			v := described[id].Layers
			h.backupOn = v.Bool(marker.BackupEnable)
			h.backupRetention = time.Duration(v.Int(marker.BackupRetentionMs)) * time.Millisecond
			h.trashTime = time.Duration(v.Int(marker.TrashMs)) * time.Millisecond
		}
		return err
	})
	h.flushedMoment = time.Time{}
	h.checkNames()
	configs := h.ownConfigs()
	for _, t := range h.topics {
		if t.mayBePurged {
			h.deleteTopic(t, true)
		} else if configs[t.name]["retention.ms"] == wrongRetention {
			h.correctRetention(t)
		}
	}
	if len(h.topics) == 0 {
		h.addTopic(h.newName())
	}
}

// passTime gives up what has outlived the trash's or the backup's present limit.
func (h *history) passTime() {
	for _, t := range h.trashed() {
		t.mayBePurged = t.mayBePurged || time.Since(t.deletedAt) >= h.trashTime
	}
	h.moments = slices.DeleteFunc(h.moments, func(m time.Time) bool { return time.Since(m) >= h.backupRetention })
}
