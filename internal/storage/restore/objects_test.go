package restore

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ottla/internal/storage/prefix"
	"ottla/log/vfs"
	"ottla/protocol"
)

func TestAMissingOrTruncatedRangeObjectIsDamage(t *testing.T) {
	for _, truncated := range []bool{false, true} {
		withCluster(t, func(t *testing.T, c *lostCluster) {
			c.flush()
			if c.store.Remove(rangeKey); truncated {
				c.store.Set(rangeKey, []byte("."))
			}
			o := c.options(vfs.NewMem())
			c.refused(o, "(objects: 1, offsets: 100, partitions: 1)")
			for _, rangeObjects := range []bool{false, true} {
				damage, err := Inspect(t.Context(), c.store, o.URL, 1, rangeObjects)
				if err != nil || (len(damage) > 0) != rangeObjects {
					t.Errorf("an inspection finds %q: %v", damage, err)
				}
			}
			o.DryRun = true
			r := restore(t, o)
			if r.Partitions[1].MissingOffsets != 100 || !strings.Contains(r.Objections[0].Problem, rangeKey) {
				t.Errorf("%+v", r)
			}
		})
	}
}

func TestAForcedRestoreHasWhatWasCommittedUntilTheFence(t *testing.T) {
	withCluster(t, func(t *testing.T, c *lostCluster) {
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		go c.journal.Run(ctx)
		synctest.Wait()
		o := c.options(vfs.NewMem())
		o.Force = true
		o.Fencing = func(time.Duration) {
			time.Sleep(prefix.DefaultMaxAge + time.Second/2) // the broker has just noticed the claim
			synctest.Wait()
			c.commit(protocol.NoProducerID, "late", "tiered", 1)
			c.journal.Status() // its lock orders the commit before the next round
		}
		if r := restore(t, o); r.Groups != 1 || len(r.Warnings) > 0 {
			t.Errorf("%+v", r)
		}
		keys := len(c.store.Keys(""))
		c.commit(protocol.NoProducerID, "too late", "tiered", 1)
		c.journal.Status()
		time.Sleep(time.Minute)
		if len(c.store.Keys("")) != keys {
			t.Error("the old cluster goes on writing")
		}
	})
}

func TestAForcedRestoreWaitsOnlyForBrokersThatMayRun(t *testing.T) {
	for _, stopped := range []bool{false, true} {
		withCluster(t, func(t *testing.T, c *lostCluster) {
			ctx, stop := context.WithCancel(t.Context())
			stop()
			if c.flush(); stopped {
				check(t, c.journal.Run(ctx))
			}
			o, began := c.options(vfs.NewMem()), time.Now()
			o.Force = true
			r := restore(t, o)
			if waited := time.Since(began) >= prefix.FenceTime; waited == stopped || len(r.Warnings) > 0 == stopped {
				t.Errorf("stopped: %t, waited: %t, warnings %q", stopped, waited, r.Warnings)
			}
		})
	}
}
