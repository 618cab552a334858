package journal

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"ottla/controller/record"
	"ottla/internal/storage/bucket"
	"ottla/internal/storage/bucket/buckettest"
	"ottla/protocol"
)

var damages = map[string]func(*buckettest.Memory, string){
	"missing": (*buckettest.Memory).Remove,
	"flipped": func(m *buckettest.Memory, key string) {
		b := m.Bytes(key)
		b[len(b)-6] ^= 1
		m.Set(key, b)
	},
	"truncated": func(m *buckettest.Memory, key string) { m.Set(key, m.Bytes(key)[:7]) },
}

// run runs a journal until the test ends.
func (c *cluster) run(j *Journal) {
	ctx, stop := context.WithCancel(c.t.Context())
	done := make(chan error)
	go func() { done <- j.Run(ctx) }()
	c.t.Cleanup(func() {
		stop()
		<-done
	})
	synctest.Wait()
}

func TestAnyLostObjectIsWrittenAgainInTheBackground(t *testing.T) {
	for name, damage := range damages {
		for n, more := 0, true; more; n++ {
			synctest.Test(t, func(t *testing.T) {
				c, l, j, _ := newDisklessCluster(t)
				for _, key := range []string{"a", "b", "c"} {
					c.logs[catalogShard].commit(key)
					l.point(key)
					c.round(j)
				}
				c.run(j)
				keys := c.store.Keys("journal/")
				more = n+1 < len(keys)
				t.Logf("%s: %s", name, keys[n])
				damage(c.store, keys[n])
				time.Sleep(maxCheckPause + 2*time.Second)
				synctest.Wait()
				c.expect(catalogShard, "a b c")
				c.expectTail(0, "abc")
				puts := c.store.Count(bucket.OpPut)
				if err := j.Verify(t.Context()); err != nil || c.store.Count(bucket.OpPut) != puts+1 {
					t.Fatalf("a repaired journal needs more than a heartbeat, or: %v", err)
				}
			})
		}
	}
}

func TestADamagedJournalReleasesNoDeletion(t *testing.T) {
	c := newCluster(t)
	j := c.journal(1)
	c.logs[catalogShard].commit("a")
	c.round(j)
	c.store.Remove(c.objects()[0])
	c.store.Fail(errStore, bucket.OpPut)
	if err := j.Flush(t.Context()); !errors.Is(err, errStore) {
		t.Fatal(err)
	}
	if got := j.Journaled(catalogTopic, 0); got != protocol.NoOffset || j.Status().Damage == nil {
		t.Fatalf("journaled %d, status %+v", got, j.Status())
	}
	c.store.Fail(nil)
	c.round(j)
	if s := j.Status(); j.Journaled(catalogTopic, 0) != 1 || s.Damage != nil || s.Repaired == nil {
		t.Fatalf("status %+v", s)
	}
	c.expect(catalogShard, "a")
}

func TestWhatThePrunerDeletesIsNoDamage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, l, j, _ := newDisklessCluster(t)
		for range 10 {
			l.point("a")
			l.tiered = l.end - 1
			c.round(j)
			c.round(j)
			j.sendHeartbeat(t.Context(), time.Second)
			j.prune(t.Context())
			time.Sleep(pruneInterval)
		}
		c.logs[catalogShard].commit("a") // its chain now spans deleted objects
		c.round(j)
		if err := j.Verify(t.Context()); err != nil || j.Status().Repaired != nil || len(c.objects()) > 6 {
			t.Fatalf("status %+v, objects %q: %v", j.Status(), c.objects(), err)
		}
	})
}

func TestAnEndedSessionsDamageCountsUntilItsPartitionsAreJournaledAgain(t *testing.T) {
	for name, damage := range damages {
		c := newCluster(t)
		first, second := c.journal(1), c.journal(2)
		c.round(second)
		for _, p := range []protocol.TopicIDPartition{catalogShard, offsetsShard, orders} {
			c.elect(p, 2)
			c.elect(p, 1)
		}
		c.logs[catalogShard].commit("a")
		c.round(first)
		first.sendHeartbeat(t.Context(), 0)
		damage(c.store, first.writer.session.key(1))
		c.apply(registration(1, 9))
		c.elect(catalogShard, 2)
		c.elect(orders, 2)
		c.round(second)
		c.apply(record.Of(&record.BrokerFencing{Id: 1, Epoch: int64(c.img.Broker(1).Epoch), Fenced: true}))
		_, problems := c.restored(catalogShard)
		if len(problems) == 0 || !errors.Is(pruneOnce(t, second), errDamaged) ||
			second.Status().Damage == nil {
			t.Fatalf("%s: the only copy of a partition is lost unnoticed: %q", name, problems)
		}
		c.elect(offsetsShard, 2)
		c.round(second)
		c.expect(catalogShard, "a")
		err := errors.Join(pruneOnce(t, second), pruneOnce(t, second), second.Status().Damage)
		if err != nil || len(c.store.Keys(first.writer.session.directory())) > 0 {
			t.Fatalf("%s: left %q: %v", name, c.store.Keys(sessionsPrefix), err)
		}
	}
}

func TestSettingsAreJournaledFromTheirLevelOn(t *testing.T) {
	c := newCluster(t)
	j := c.journal(2) // it leads nothing
	j.o.Settings = map[string]string{"log.retention.ms": "-1", "log.cleanup.policy": ""}
	c.round(c.journal(1))
	for n, want := range []int{0, 2} {
		level := int32(record.LevelOfCustody) - 1 + int32(n)
		c.apply(record.Of(&record.FeatureLevel{Name: record.Feature, Level: level}))
		c.round(j)
		v := c.view()
		m, err := v.Metadata(t.Context())
		if err != nil || len(v.Settings(m)[2]) != want {
			t.Fatalf("the settings are %v: %v", v.Settings(m), err)
		}
	}
}
