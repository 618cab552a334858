package restore

import (
	"context"
	"errors"
	"strings"
	"testing"

	"ottla/controller/record"
	"ottla/internal/storage/bucket"
	"ottla/internal/storage/bucket/buckettest"
	"ottla/internal/storage/prefix"
	"ottla/log/vfs"
	"ottla/protocol"
	"ottla/protocol/config"
)

func TestADamagedJournalCausesNoDeletion(t *testing.T) {
	withCluster(t, func(t *testing.T, c *lostCluster) {
		c.apply(setting(config.Topic, "tiered", "remote.storage.enable", "false"))
		c.flush()
		older := c.store.Keys("journal/images/")[0]
		c.apply(setting(config.Topic, "tiered", "remote.storage.enable", "true"))
		c.logs[topicIDs["tiered"]].end++
		c.flush()
		for _, key := range c.store.Keys("journal/images/") {
			if key != older {
				c.store.Remove(key)
			}
		}
		o := c.options(vfs.NewMem())
		o.Force = true
		c.refused(o, "--accept-damage restores all the same")
		o.AcceptDamage = true
		restore(t, o)
		if g, err := prefix.SparedBefore(t.Context(), c.store); g != 2 || err != nil {
			t.Errorf("objects are spared before generation %d: %v", g, err)
		}
		if entries, err := readDirectory(t, o.FS).catalog.Entries(); len(entries) > 0 || err != nil {
			t.Errorf("the new cluster would drop the objects of %+v: %v", entries, err)
		}
	})
}

func TestAStoreThatHasLostItsMarkersCanBeRestored(t *testing.T) {
	withCluster(t, func(t *testing.T, c *lostCluster) {
		c.flush()
		id, err := prefix.ReadID(t.Context(), c.store)
		check(t, err)
		check(t, c.store.Delete(t.Context(), append(c.store.Keys("id/"), c.store.Keys("generations/")...)))
		o := c.options(vfs.NewMem())
		o.Force = true
		c.refused(o, "has lost its key id/")
		o.AcceptDamage = true
		restore(t, o)
		if g, owner, err := prefix.Latest(t.Context(), c.store); g != 2 || owner == "" || err != nil {
			t.Errorf("generation %d belongs to %q: %v", g, owner, err)
		}
		if got, err := prefix.ReadID(t.Context(), c.store); got != id || err != nil {
			t.Errorf("the store has the id %v, want %v: %v", got, id, err)
		}
	})
}

func TestTheSecondOfTwoRestoresIsToldOfTheFirst(t *testing.T) {
	withCluster(t, func(t *testing.T, c *lostCluster) {
		c.flush()
		c.store.Before(func(_ context.Context, call buckettest.Call) error {
			if call.Op == bucket.OpPut {
				c.store.Before(nil)
				if r := restore(t, c.options(vfs.NewMem())); len(r.Warnings) > 0 {
					t.Error(r.Warnings)
				}
			}
			return nil
		})
		o := c.options(vfs.NewMem())
		if _, err := Run(t.Context(), o); !errors.Is(err, errOvertaken) || strings.Contains(err.Error(), "again") {
			t.Fatal(err)
		}
		if r := restore(t, o); len(r.Warnings) != 2 || !strings.Contains(r.Warnings[0], "an earlier restore") ||
			!strings.Contains(r.Warnings[1], "have not confirmed") {
			t.Error(r.Warnings)
		}
		if keys := c.store.Keys(prefix.SpareDir); len(keys) > 0 {
			t.Errorf("an intact journal has left %q", keys)
		}
	})
}

func TestALostChangelogIsAWarning(t *testing.T) {
	withCluster(t, func(t *testing.T, c *lostCluster) {
		id := protocol.TopicID{9}
		c.apply(record.Of(&record.Topic{Name: "app-totals-changelog", Id: id[:]}), record.Of(&record.Partition{
			TopicId: id[:], Replicas: []int32{2}, Directories: make([]byte, 16), Isr: []int32{2}, Leader: 2,
		}))
		c.logs[id] = &memoryLog{end: 5}
		c.flush()
		warnings := restore(t, c.options(vfs.NewMem())).Warnings
		if len(warnings) != 1 || !strings.Contains(warnings[0], "empty state: app-totals-changelog.") {
			t.Errorf("the warnings are %q", warnings)
		}
	})
}
