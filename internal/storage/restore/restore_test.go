package restore

import (
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/group"
	"ottla/internal/storage/bucket"
	"ottla/internal/storage/bucket/buckettest"
	"ottla/internal/storage/catalog"
	"ottla/internal/storage/journal"
	"ottla/internal/storage/object"
	"ottla/internal/storage/prefix"
	"ottla/log/batch"
	"ottla/log/checkpoint"
	"ottla/log/vfs"
	"ottla/protocol"
	"ottla/protocol/config"
)

// withCluster runs a test in a bubble, in which watching for signs of life takes no time.
func withCluster(t *testing.T, test func(*testing.T, *lostCluster)) {
	synctest.Test(t, func(t *testing.T) { test(t, newLostCluster(t, journal.Security{})) })
}

func restore(t *testing.T, o Options) *Report {
	t.Helper()
	r, err := Run(t.Context(), o)
	check(t, err)
	return r
}

// refused expects one line of error, and that neither the store nor the disk has changed.
func (c *lostCluster) refused(o Options, want string) {
	c.t.Helper()
	claims := c.store.Keys("generations/")
	before, _ := o.FS.ReadDir(dataDir) // it need not exist
	if _, err := Run(c.t.Context(), o); err == nil || !strings.Contains(err.Error(), want) {
		c.t.Fatalf("got %v, want %q", err, want)
	}
	if after, _ := o.FS.ReadDir(dataDir); len(after) != len(before) || !slices.Equal(claims, c.store.Keys("generations/")) {
		c.t.Fatal("a refused restore has written something")
	}
}

func TestPositionsFitTheRestoredPartitions(t *testing.T) {
	withCluster(t, func(t *testing.T, c *lostCluster) {
		const none = protocol.NoProducerID
		c.commit(none, "behind", "tiered", 40)
		c.commit(none, "ahead", "tiered", 120)
		c.commit(none, "behind", "local", 10)
		c.commit(none, "ahead", "newer-than-the-metadata", 5)
		c.commit(11, "committed", "tiered", 130)
		c.flush()
		c.endTransaction(11, batch.MarkerCommit)
		c.commit(12, "behind", "tiered", 50)
		c.endTransaction(12, batch.MarkerAbort)
		c.commit(13, "behind", "tiered", 60)
		c.sharePosition("queue", "tiered", 140)
		c.sharePosition("slow-queue", "tiered", 30)
		c.flush()

		disk := vfs.NewMem()
		r := restore(t, c.options(disk))
		if want := []Move{
			{"ahead", false, "newer-than-the-metadata", 0, 5, -1}, {"ahead", false, "tiered", 0, 120, 100},
			{"behind", false, "local", 0, 10, 70}, {"committed", false, "tiered", 0, 130, 100},
			{"queue", true, "tiered", 0, 140, 100},
		}; !slices.Equal(r.Moved, want) || r.Aborted != 1 {
			t.Errorf("moved %v, aborted %d", r.Moved, r.Aborted)
		}
		for n, want := range []Partition{
			{"local", 0, false, 70, 70, 0, 70, nil, 0}, {"tiered", 0, true, 0, 100, 100, 150, nil, 0},
		} {
			if want.AsOf = r.Partitions[n].AsOf; r.Partitions[n] != want || want.AsOf == nil {
				t.Errorf("got %+v, want %+v", r.Partitions[n], want)
			}
		}

		d, offsets := readDirectory(t, disk.CrashClone(rand.New(rand.NewPCG(1, 1)), 0)), map[string]int64{}
		for _, c := range d.commits.Stored() {
			offsets[c.Group+" "+c.Key.Topic] = int64(c.Offset)
		}
		want := map[string]int64{"behind tiered": 40, "ahead tiered": 100, "behind local": 70, "committed tiered": 100}
		if !maps.Equal(offsets, want) || d.commits.Waits("behind") {
			t.Errorf("commits %v, open transaction: %v", offsets, d.commits.Waits("behind"))
		}
		for n, want := range []protocol.Offset{100, 30} {
			if _, at, _ := d.shares.Rewind(d.shares.Keys()[n], 0, time.Time{}); at != want {
				t.Errorf("%s is at %d, want %d", d.shares.Keys()[n], at, want)
			}
		}
		entries, err := d.catalog.Entries()
		if e := entries[protocol.TopicIDPartition{ID: topicIDs["tiered"]}]; err != nil || e.End != 100 ||
			d.ends["tiered"] != 0 || d.ends["local"] != 70 {
			t.Errorf("entry %+v, log ends %v: %v", e, d.ends, err)
		}
	})
}

func TestPartitionsWithoutUsableObjectsContinueAtTheirEnd(t *testing.T) {
	ranges, last := []object.Range{{Next: 100}}, journal.Position{LogStart: 20, HighWatermark: 150}
	for name, c := range map[string]struct {
		entry    catalog.Entry
		want     Partition
		logStart protocol.Offset
	}{
		"nothing uploaded": {catalog.Entry{}, Partition{Start: 150, End: 150, LostFrom: 20, LostTo: 150}, 150},
		"an unfinished initial upload": {catalog.Entry{End: 100, InitialEnd: 160, Ranges: ranges},
			Partition{Start: 20, End: 100, LostFrom: 100, LostTo: 160}, 20},
		"records deleted since the last trim": {catalog.Entry{End: 100, Ranges: ranges},
			Partition{Start: 20, End: 100, LostFrom: 100, LostTo: 150}, 20},
	} {
		c.want.Tiered = true
		if got, logStart := place(true, c.entry, last); got != c.want || logStart != c.logStart {
			t.Errorf("%s: got %+v and the log start %d", name, got, logStart)
		}
	}
}

func TestEachRestoreRaisesEpochsAndLosesNothingMore(t *testing.T) {
	withCluster(t, func(t *testing.T, c *lostCluster) {
		c.flush()
		before, owners := c.img, map[string]bool{oldCluster: true}
		for generation := prefix.Generation(2); generation <= 3; generation++ {
			disk := vfs.NewMem()
			r := restore(t, c.options(disk))
			img := readDirectory(t, disk).img
			latest, owner, err := prefix.Latest(t.Context(), c.store)
			if err != nil || latest != generation || owner != img.ClusterID() || owners[owner] ||
				r.Partitions[1].End != 100 {
				t.Fatalf("generation %d of %s, report %+v: %v", latest, owner, r, err)
			}
			p, was := img.Partition(topicIDs["local"], 0), before.Partition(topicIDs["local"], 0)
			if p.LeaderEpoch < was.LeaderEpoch+image.EpochGap ||
				img.NextProducerID() < before.NextProducerID()+producerIDGap ||
				img.Offset() < before.Offset()+image.OffsetGap {
				t.Errorf("epoch %d, producer id %d, offset %d", p.LeaderEpoch, img.NextProducerID(), img.Offset())
			}
			configs := img.Config(config.Broker, "")
			if !slices.Equal(p.Replicas, []protocol.BrokerID{1, 3, 4}) || p.Directories[1] != image.Copying ||
				p.MinISR(2) != 1 || configs[config.LostNodes] != "3@,4@" || configs["ottla.drained"] != "" {
				t.Errorf("partition %+v, configs %v", p, configs)
			}
			before, owners[owner] = img, true
		}
	})
}

func TestADryRunWritesNothing(t *testing.T) {
	withCluster(t, func(t *testing.T, c *lostCluster) {
		c.commit(protocol.NoProducerID, "ahead", "tiered", 120)
		c.flush()
		o := c.options(vfs.NewMem())
		o.DryRun = true
		c.store.Fail(errors.New("read only"), bucket.OpPut, bucket.OpDelete)
		r := restore(t, o)
		if _, err := o.FS.Stat(dataDir); err == nil || r.Done || len(r.Moved) != 1 || len(r.Partitions) != 2 {
			t.Fatalf("%+v: %v", r, err)
		}
	})
}

func TestARunningClusterNeedsForceAndIsThenFenced(t *testing.T) {
	withCluster(t, func(t *testing.T, c *lostCluster) {
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		go c.journal.Run(ctx)
		synctest.Wait()
		o := c.options(vfs.NewMem())
		o.AcceptDamage, o.WithoutSecret = true, true
		c.refused(o, "cluster old is still running")
		o.Force = true
		restore(t, o)
		time.Sleep(2 * prefix.DefaultMaxAge)
		if err := c.journal.Status().Err; !errors.Is(err, prefix.ErrForeign) {
			t.Fatal(err)
		}
	})
}

func TestBadInputIsRefused(t *testing.T) {
	withCluster(t, func(t *testing.T, c *lostCluster) {
		o := c.options(vfs.NewMem())
		unused := o
		unused.Bucket = buckettest.NewMemory()
		c.refused(unused, "no cluster has used s3://bucket/prefix")
		c.refused(o, "has no copy of a cluster's metadata")
		c.flush()

		inside := o
		inside.URL = "file:///data"
		c.refused(inside, "is within the store")
		occupied := c.options(vfs.NewMem())
		check(t, occupied.FS.MkdirAll(dataDir+"/orders-0"))
		c.refused(occupied, "/data is not empty: it contains orders-0")

		c.commit(protocol.NoProducerID, "group", "tiered", 1)
		c.flush()
		key := c.store.Keys("journal/brokers/")[1]
		c.store.Set(key, []byte("not a journal object"))
		c.refused(o, key+" is corrupt")
		o.Force, o.AcceptDamage = true, true
		if r := restore(t, o); len(r.Objections) != 1 || r.Groups != 0 || r.Partitions[1].End != 100 {
			t.Fatalf("%+v", r)
		}
		c.refused(o, "/data is not empty")

		c = newLostCluster(t, journal.Security{})
		c.apply(record.Of(&record.FeatureLevel{Name: record.Feature, Level: int32(record.MaxLevel) + 1}))
		c.flush()
		c.refused(c.options(vfs.NewMem()), "written by a newer version of ottla")
	})
}

func TestARestoreNeverOpensAClosedCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		closed := journal.Security{Authorizer: true, Listeners: true}
		c := newLostCluster(t, closed)
		c.apply(record.Of(&record.ScramCredential{User: "alice", Mechanism: 1, Iterations: 4096}),
			record.Of(&record.AccessKey{Id: "key", User: "alice", Secret: "secret"}),
			record.Of(&record.AccessControlEntry{ResourceType: 2, PatternType: 3, ResourceName: "tiered",
				Principal: "User:alice", Host: "*", Operation: 3, Permission: 3}))
		c.flush()
		o := c.options(vfs.NewMem())
		c.refused(o, "pass the old cluster's secret")
		o.Force, o.AcceptDamage = true, true
		c.refused(o, "--without-secret restores all the same")
		o.WithoutSecret, o.Secret = true, "the secret of another cluster"
		c.refused(o, "the secret is not the one")
		o.Secret = ""
		restore(t, o)
		img := readDirectory(t, o.FS).img
		if img.ACLs().Len() != 1 || img.ScramCredentialCount() != 0 || img.AccessKeyCount() != 0 {
			t.Fatal("without the secret, the ACLs must stay and the users must go")
		}
		for want, err := range map[string]error{
			"--storage s3://bucket/prefix": CheckStart(o.FS, dataDir, "", closed, defaults),
			"enforced ACLs":                CheckStart(o.FS, dataDir, o.URL, journal.Security{Listeners: true}, defaults),
			"TLS or SASL":                  CheckStart(o.FS, dataDir, o.URL, journal.Security{Authorizer: true}, defaults),
		} {
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("got %v, want %q", err, want)
			}
		}
		check(t, CheckStart(o.FS, dataDir, o.URL, closed, defaults))

		o = c.options(vfs.NewMem())
		o.Secret = oldSecret
		restore(t, o)
		kept, err := checkpoint.ReadSecret(o.FS, dataDir)
		img = readDirectory(t, o.FS).img
		if img.ScramCredential("alice", 1) == nil || img.AccessKey("key") == nil || kept != oldSecret {
			t.Fatalf("the user or the secret is missing: %v", err)
		}
	})
}

func TestAPowerCutAtAnySyncLeavesADirectoryThatCanBeRestoredAgain(t *testing.T) {
	withCluster(t, func(t *testing.T, c *lostCluster) {
		c.commit(protocol.NoProducerID, "ahead", "tiered", 120)
		c.flush()
		disk, dice := vfs.NewMem(), rand.New(rand.NewPCG(1, 1))
		var crashed []*vfs.Mem
		turn := make(chan struct{}, 1) // logs are synced in parallel
		restore(t, c.options(vfs.NewFaulty(disk, vfs.Rule{Ops: vfs.OpSync | vfs.OpSyncDir, Before: func() {
			turn <- struct{}{}
			crashed = append(crashed, disk.CrashClone(dice, 0.5))
			<-turn
		}})))
		if len(crashed) < 10 {
			t.Fatalf("only %d syncs", len(crashed))
		}
		for n, disk := range crashed {
			if _, err := disk.Stat(dataDir + "/" + quorumDir); err != nil {
				entries, _ := disk.ReadDir(dataDir) // it need not exist
				refusal := CheckStart(disk, dataDir, "s3://bucket/prefix", journal.Security{}, defaults)
				if len(entries) > 0 && refusal == nil {
					t.Fatalf("sync %d: a node would start on an unfinished directory", n)
				}
				restore(t, c.options(disk))
			}
			if d := readDirectory(t, disk); d.img.TopicCount() != len(topicIDs) || d.ends["local"] != 70 ||
				d.ends[group.Topic] != 2 {
				t.Fatalf("sync %d: log ends %v", n, d.ends)
			}
		}
	})
}

func TestARepeatedRestoreDeletesNoForeignFile(t *testing.T) {
	withCluster(t, func(t *testing.T, c *lostCluster) {
		c.flush()
		for _, name := range []string{
			"db.sql", "backup-2026-10-12/db.sql", "saved/db.sql", "ottla.properties", "flink-checkpoint",
		} {
			disk := vfs.NewMem()
			check(t, disk.MkdirAll(dataDir+"/"+stagingDir))
			check(t, disk.MkdirAll(path.Dir(dataDir+"/"+name)))
			check(t, vfs.WriteFile(disk, dataDir+"/"+name, nil))
			c.refused(c.options(disk), "is not empty")
		}
	})
}

func TestTheJournalIsReadAgainAfterTheClaim(t *testing.T) {
	withCluster(t, func(t *testing.T, c *lostCluster) {
		c.flush()
		o := c.options(vfs.NewMem())
		o.Force = true
		c.store.Before(func(_ context.Context, call buckettest.Call) error {
			if call.Op == bucket.OpPut && strings.HasPrefix(call.Key, "generations/") {
				c.store.Before(nil)
				c.commit(protocol.NoProducerID, "late", "tiered", 1)
				c.flush()
			}
			return nil
		})
		if r := restore(t, o); r.Groups != 1 {
			t.Fatalf("%+v", r)
		}
	})
}

func TestARestoredClusterPushesNothing(t *testing.T) {
	withCluster(t, func(t *testing.T, c *lostCluster) {
		c.apply(setting(config.Group, "hooks", config.PushURL, "http://a.test"),
			setting(config.Broker, "", config.PushAllow, "a.test"), setting(config.Broker, "2", config.PushAllow, "a.test"))
		c.flush()
		disk := vfs.NewMem()
		o := c.options(disk)
		o.Secret = oldSecret
		warnings := restore(t, o).Warnings
		if len(warnings) != 1 || !strings.Contains(warnings[0], "set cluster ottla.push.allow=a.test`") {
			t.Errorf("the warnings are %q", warnings)
		}
		img := readDirectory(t, disk).img
		v := config.Values{
			Static:         map[string]string{config.PushAllow: "b.test"},
			DynamicDefault: img.Config(config.Broker, ""), DynamicBroker: img.Config(config.Broker, "2"),
		}
		if list := v.String(config.PushAllow); list != "" {
			t.Errorf("the restored cluster allows %s", list)
		}
	})
}
