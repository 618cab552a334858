package journal

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ottla/controller/record"
	"ottla/internal/storage/bucket"
	"ottla/internal/storage/bucket/buckettest"
	"ottla/internal/storage/frame"
	"ottla/internal/storage/prefix"
	"ottla/protocol"
	"ottla/protocol/config"
)

func TestOnlyCommittedChangesAreUploaded(t *testing.T) {
	c := newCluster(t)
	j, l := c.journal(1), c.logs[catalogShard]
	if got := j.Journaled(catalogTopic, 0); got != protocol.NoOffset {
		t.Fatalf("journaled %d before any upload", got)
	}
	l.commit("a", "b")
	l.append("c")
	c.logs[orders].commit("x", "y", "z")
	c.round(j)
	c.expect(catalogShard, "a b")
	if at, known := c.view().Position(orders); !known || at.HighWatermark != 3 || j.Journaled(catalogTopic, 0) != 2 {
		t.Fatalf("position %+v, journaled %d", at, j.Journaled(catalogTopic, 0))
	}
	puts := c.store.Count(bucket.OpPut)
	if c.round(j); c.store.Count(bucket.OpPut) != puts {
		t.Fatal("a round without changes has uploaded something")
	}
	l.commit("d")
	if c.round(j); c.store.Count(bucket.OpPut) != puts+1 {
		t.Fatal("an increment is not one object")
	}
	c.expect(catalogShard, "a b c d")
}

func TestAChainThatCannotBeContinuedIsCopiedAgain(t *testing.T) {
	for name, interrupt := range map[string]func(*cluster, *memoryLog){
		"compaction may have removed a tombstone": func(c *cluster, l *memoryLog) {
			time.Sleep(c.retention)
			delete(l.batches, 0)
			delete(l.batches, 2)
		},
		"the log start has passed it": func(_ *cluster, l *memoryLog) {
			l.batches[3], l.start = nil, 3
			l.end = 3
			l.commit("b", "c")
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t)
				c.retention = time.Minute
				j, l := c.journal(1), c.logs[offsetsShard]
				l.commit("a", "b")
				c.round(j)
				l.commit("tombstone-of-a", "c")
				interrupt(c, l)
				c.round(j)
				c.expect(offsetsShard, "b c")
			})
		})
	}
}

func TestACopyIncludesWhatCompactionHasPreferredMeanwhile(t *testing.T) {
	c := newCluster(t)
	j, l := c.journal(1), c.logs[offsetsShard]
	j.writer.objectBytes = 1
	l.commit("a", "b", "c", "d")
	c.store.After(func(_ context.Context, call buckettest.Call) error {
		if strings.HasSuffix(call.Key, ".journal") && l.batches[2] != nil {
			l.commit("c")
			delete(l.batches, 2)
		}
		return nil
	})
	c.round(j)
	c.expect(offsetsShard, "a b d c")
}

func TestAnInterruptedCopyIsNotUsed(t *testing.T) {
	for _, landed := range []bool{false, true} {
		c := newCluster(t)
		first, second, l := c.journal(1), c.journal(2), c.logs[catalogShard]
		l.commit("a", "b", "c")
		c.round(first)
		c.elect(catalogShard, 2)
		l.commit("d")
		second.writer.objectBytes = 1
		fail := func(_ context.Context, call buckettest.Call) error {
			if call.Op == bucket.OpPut && strings.HasSuffix(call.Key, "2.journal") {
				return errStore
			}
			return nil
		}
		if landed {
			c.store.After(fail)
		} else {
			c.store.Before(fail)
		}
		if err := second.Flush(t.Context()); !errors.Is(err, errStore) || !errors.Is(second.Status().Err, errStore) {
			t.Fatalf("flush: %v; status: %v", err, second.Status().Err)
		}
		c.expect(catalogShard, "a b c")
		if first.Journaled(catalogTopic, 0) != protocol.NoOffset || second.Journaled(catalogTopic, 0) != protocol.NoOffset {
			t.Fatal("something counts as journaled in the new leadership")
		}
		key := second.writer.session.key(2)
		attempt := c.store.Bytes(key)
		c.store.Before(nil)
		c.store.After(nil)
		l.commit("e")
		c.round(second)
		if landed && !bytes.Equal(attempt, c.store.Bytes(key)) {
			t.Fatal("the retry has other bytes")
		}
		c.expect(catalogShard, "a b c d e")
	}
}

func TestADeposedLeadersLateUploadIsNotChosen(t *testing.T) {
	c := newCluster(t)
	first, second, l := c.journal(1), c.journal(2), c.logs[catalogShard]
	l.commit("a")
	c.round(first)
	l.commit("b")
	c.store.Fail(errStore, bucket.OpPut)
	if err := first.Flush(t.Context()); !errors.Is(err, errStore) {
		t.Fatal(err)
	}
	c.store.Fail(nil)
	l.append("c")
	c.elect(catalogShard, 2)
	if err := second.Flush(t.Context()); !errors.Is(err, errNotReady) {
		t.Fatalf("flush before the high watermark is known: %v", err)
	}
	l.commit("d")
	c.round(second)
	c.round(first)
	c.expect(catalogShard, "a b c d")
}

func TestTheMetadataPrecedesTheCatalog(t *testing.T) {
	c := newCluster(t)
	c.elect(catalogShard, 2)
	j := c.journal(2)
	c.round(j)
	c.apply(record.Of(&record.TopicDeletion{TopicId: orders.ID[:]}))
	c.logs[catalogShard].commit("drop-orders")
	c.store.Before(func(_ context.Context, call buckettest.Call) error {
		if call.Op == bucket.OpPut && strings.HasPrefix(call.Key, imagesPrefix) {
			return errStore
		}
		return nil
	})
	if err := j.round(t.Context(), false); !errors.Is(err, errStore) {
		t.Fatal(err)
	}
	c.expect(catalogShard, "")
	c.store.Before(nil)
	c.round(j)
	c.expect(catalogShard, "drop-orders")
	if m, err := c.view().Metadata(t.Context()); err != nil || m.Image.Topic("orders") != nil {
		t.Fatalf("the image still has the deleted topic, or: %v", err)
	}
}

func TestEveryMissingOrCorruptObjectIsReported(t *testing.T) {
	for name, damage := range map[string]func(*buckettest.Memory, string){
		"missing": (*buckettest.Memory).Remove,
		"corrupt": func(m *buckettest.Memory, key string) {
			b := slices.Clone(m.Bytes(key))
			b[len(b)/2] ^= 1
			m.Set(key, b)
		},
		"truncated": func(m *buckettest.Memory, key string) { m.Set(key, m.Bytes(key)[:7]) },
	} {
		for n, want := range []string{"", "a", "a b", "a b c"} {
			c := newCluster(t)
			j := c.journal(1)
			for _, key := range []string{"a", "b", "c"} {
				c.logs[catalogShard].commit(key)
				c.apply(registration(2, 2))
				c.round(j)
			}
			j.sendHeartbeat(t.Context(), 0)
			key := append(c.objects(), imageID{1, c.img.Offset(), 1}.key())[n]
			damage(c.store, key)
			got, problems := c.restored(catalogShard)
			if text := strings.Join(problems, "\n"); got != want || !strings.Contains(text, key[:len(imagesPrefix)]) ||
				n < 3 && !strings.Contains(text, key) {
				t.Errorf("%s %s: restored %q, want %q; problems: %s", name, key, got, want, text)
			}
		}
	}
}

func TestANewerFormatIsAnError(t *testing.T) {
	c := newCluster(t)
	c.round(c.journal(1))
	key := c.objects()[0]
	e := frame.New(key)
	binary.BigEndian.PutUint16(e.B[len("OTLJ"):], 2)
	c.store.Set(key, e.Finish())
	if _, err := Open(t.Context(), c.store); !errors.Is(err, ErrNewer) {
		t.Fatal(err)
	}
}

func TestSecretsAreEncryptedOrLeftOut(t *testing.T) {
	const secret = "a secret of enough characters"
	for _, clusterSecret := range []string{secret, ""} {
		c := newCluster(t)
		c.apply(
			record.Of(&record.ScramCredential{User: "alice", Mechanism: 1, Iterations: 4096, StoredKey: []byte("hidden")}),
			record.Of(&record.DelegationToken{Id: "hidden"}),
			record.Of(&record.AccessKey{Id: "key", User: "alice", Secret: "hidden"}),
			record.Of(&record.Config{ResourceType: int32(config.Broker), Name: "ssl.key.password", Value: new("hidden")}))
		j := c.journal(1)
		j.writer.images.secret = clusterSecret
		c.round(j)
		if stored := c.store.Bytes(c.store.Keys(imagesPrefix)[0]); bytes.Contains(stored, []byte("hidden")) {
			t.Fatal("the store has a secret in the clear")
		}
		m, err := c.view().Metadata(t.Context())
		if err != nil || m.Secrets != 4 || m.Sealed() != (clusterSecret != "") {
			t.Fatalf("metadata %+v: %v", m, err)
		}
		if clusterSecret == "" {
			if got := j.Status().OmittedSecrets; got != 4 {
				t.Fatalf("the status has %d omitted secrets", got)
			}
			continue
		}
		if _, err := m.Unseal(secret + "?"); !errors.Is(err, errWrongSecret) {
			t.Fatal(err)
		}
		if img, err := m.Unseal(secret); err != nil || img.Hash() != c.img.Hash() {
			t.Fatalf("the image differs, or: %v", err)
		}
	}
}

func TestSupersededObjectsAreDeletedAndNoOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		first, second, l := c.journal(1), c.journal(2), c.logs[catalogShard]
		c.elect(offsetsShard, 2)
		c.logs[offsetsShard].commit("kept")
		c.round(second)
		c.apply(registration(2, 3)) // its session is over, and the partition has no other copy
		var keys []string
		for range 4 * copyInterval / pruneInterval {
			keys = append(keys, string(rune('a'+len(keys))))
			l.commit(keys[len(keys)-1])
			c.apply(registration(2, 3))
			c.round(first)
			first.prune(t.Context())
			c.expect(catalogShard, strings.Join(keys, " "))
			c.expect(offsetsShard, "kept")
			time.Sleep(pruneInterval)
		}
		c.elect(offsetsShard, 1)
		time.Sleep(copyInterval)
		c.round(first)
		first.o.Owner = foreignOwner{}
		before := c.store.Keys("")
		first.prune(t.Context())
		first.prune(t.Context())
		if after := c.store.Keys(""); len(after) < len(before) || !errors.Is(first.Status().Err, prefix.ErrForeign) {
			t.Fatalf("a fenced cluster has deleted objects, or has not said why not: %v", first.Status().Err)
		}
		first.o.Owner = prefix.Fixed(1)
		first.prune(t.Context())
		first.prune(t.Context())
		if len(c.objects()) != 1 || len(c.store.Keys(imagesPrefix)) != keptImages {
			t.Fatalf("left: %q", c.store.Keys(""))
		}
		c.expect(catalogShard, strings.Join(keys, " "))
		c.expect(offsetsShard, "kept")
	})
}

// pruneOnce returns the failure that the journal's status would report.
func pruneOnce(t *testing.T, j *Journal) error {
	j.prune(t.Context())
	return j.pruneErr
}

func TestAMissedRunOfThePrunerIsMadeUpSoon(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		setFenced := func(fenced bool) {
			c.apply(record.Of(&record.BrokerFencing{Id: 1, Epoch: int64(c.img.Broker(1).Epoch), Fenced: fenced}))
		}
		j := c.journal(1)
		for range keptImages + 1 {
			c.apply(registration(2, 2)) // for a new image
			c.round(j)
		}
		oldest := slices.Min(c.store.Keys(imagesPrefix))
		go j.keepPruning(t.Context())
		isKeptAfter := func(pause time.Duration) bool {
			time.Sleep(pause)
			synctest.Wait()
			return slices.Contains(c.store.Keys(imagesPrefix), oldest)
		}
		setFenced(true)
		if !isKeptAfter(pruneInterval+time.Second) || j.pruner.superseded != nil {
			t.Fatal("a broker that is not designated has pruned")
		}
		setFenced(false)
		if !isKeptAfter(j.checkPause() + pruneInterval - 2*time.Second) {
			t.Fatal("two runs were less than an interval apart")
		}
		if isKeptAfter(2 * time.Second) {
			t.Fatal("the missed run has waited for a whole interval")
		}
	})
}

// foreignOwner has not noticed yet that another cluster has claimed the store.
type foreignOwner struct{}

func (foreignOwner) Generation(context.Context) (prefix.Generation, error) { return 1, nil }
func (foreignOwner) Confirm(context.Context) (prefix.Generation, error)    { return 0, prefix.ErrForeign }

func TestACopyUnderWayIsNotPruned(t *testing.T) {
	c := newCluster(t)
	first, second := c.journal(1), c.journal(2)
	c.round(first)
	c.elect(catalogShard, 2)
	c.logs[catalogShard].commit("a", "b", "c", "d")
	second.writer.objectBytes = 1
	c.store.After(func(ctx context.Context, call buckettest.Call) error {
		if call.Op == bucket.OpPut && strings.HasSuffix(call.Key, ".journal") {
			first.prune(ctx)
			first.prune(ctx)
		}
		return nil
	})
	c.round(second)
	c.expect(catalogShard, "a b c d")
}

func TestWatchTellsARunningClusterFromADeadOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		ctx, stop := context.WithCancel(t.Context())
		j := c.journal(1)
		go j.Run(ctx)
		watch := func(wantAlive, wantWait bool) {
			t.Helper()
			synctest.Wait()
			waited := false
			broker, alive, err := Watch(t.Context(), c.store, 1, func(time.Duration) { waited = true })
			if err != nil || alive != wantAlive || alive && broker != 1 || waited != wantWait {
				t.Fatalf("broker %d, alive %t, waited %t: %v", broker, alive, waited, err)
			}
		}
		watch(true, true)
		c.store.Fail(errStore, bucket.OpPut)
		watch(false, true)
		c.store.Fail(nil)
		stop()
		watch(false, false)
	})
}

func FuzzObjects(f *testing.F) {
	var e frame.Encoder
	(&manifest{chains: map[protocol.TopicIDPartition]chain{orders: {id: 1}}}).encode(&e)
	chunk{chain: 1, next: 1, batches: []byte("batch")}.encode(&e)
	f.Add(e.B)
	f.Fuzz(func(t *testing.T, body []byte) {
		d := &frame.Decoder{B: body}
		m, chunks := decodeManifest(d), decodeChunks(d)
		if len(m.chains)+len(m.marks)+len(chunks) > len(body)+2 {
			t.Fatal("more entries than bytes")
		}
		index, err := decodeTailIndex(&frame.Decoder{B: body}, 100)
		if slices.ContainsFunc(index.runs, func(r run) bool { return r.position+r.size > 100 }) {
			t.Fatalf("a run lies beyond its object: %v", err)
		}
		if _, err := decodeMetadata(imageID{}, &frame.Decoder{B: body}); err != nil && !errors.Is(err, ErrCorrupt) &&
			!errors.Is(err, ErrNewer) {
			t.Fatal(err)
		}
	})
}

func TestTheMetadataPrecedesCommitsAndMarks(t *testing.T) {
	for _, p := range []protocol.TopicIDPartition{offsetsShard, orders} {
		c := newCluster(t)
		c.round(c.journal(1)) // the last upload of the broker that is responsible for the metadata
		c.elect(p, 2)
		c.logs[p].commit("a")
		c.round(c.journal(2))
		if m, err := c.view().Metadata(t.Context()); err != nil || m.Image.Offset() != c.img.Offset() {
			t.Fatalf("the store has older metadata than broker 2 has acted on, or: %v", err)
		}
	}
}

func TestTheMarksOfADeletedTopicStayForTwoRunsOfThePruner(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		c.elect(orders, 1)
		j := c.journal(1)
		c.round(j)
		c.apply(record.Of(&record.TopicDeletion{TopicId: orders.ID[:]}))
		c.round(j)
		isMarkedAfter := func(pause time.Duration) bool {
			time.Sleep(pause)
			c.logs[catalogShard].commit("a") // so that the round writes a manifest
			c.round(j)
			_, marked := c.view().Position(orders)
			return marked
		}
		if !isMarkedAfter(2*pruneInterval - time.Second) {
			t.Error("the mark is gone before the second run")
		}
		if isMarkedAfter(2 * time.Second) {
			t.Error("the mark outlasts the second run")
		}
	})
}

func TestANewInternalPartitionIsToldFromALostOne(t *testing.T) {
	c := newCluster(t)
	id := protocol.TopicID{9}
	c.apply(record.Of(&record.Topic{Name: "__share_group_state", Id: id[:]}), record.Of(&record.Partition{
		TopicId: id[:], Replicas: []int32{2, 1}, Directories: make([]byte, 32), Isr: []int32{2, 1}, Leader: 2,
	}))
	c.round(c.journal(1))
	want := func(never bool, why string) {
		t.Helper()
		v := c.view()
		m, err := v.Metadata(t.Context())
		if err != nil || v.NeverCopied(m, protocol.TopicIDPartition{ID: id}) != never || v.NeverCopied(m, offsetsShard) {
			t.Errorf("%s: NeverCopied is not %t, or: %v", why, never, err)
		}
	}
	want(false, "without the leader's session")
	c.journal(2).sendHeartbeat(t.Context(), time.Second)
	want(true, "with it")
	wrote := c.journal(2)
	wrote.beat.Sequence = 1
	wrote.sendHeartbeat(t.Context(), time.Second)
	want(false, "after the loss of its last object")
	c.journal(2).sendHeartbeat(t.Context(), time.Second)
	c.apply(record.Of(&record.PartitionChange{TopicId: id[:], Leader: new(int32(2))}))
	c.round(c.journal(1))
	want(false, "after an election")
}

func TestAnUnusedLogIsNotLoadedAndKeepsItsPosition(t *testing.T) {
	c := newCluster(t)
	l, first, second := c.logs[orders], c.journal(1), c.journal(2)
	want := func(j *Journal, start, end protocol.Offset) {
		t.Helper()
		unused := l.unused
		c.round(j)
		if l.unused != unused {
			t.Fatal("the journal has loaded the log")
		}
		if got, known := c.view().Position(orders); !known || got.LogStart != start || got.HighWatermark != end {
			t.Fatalf("the position is %+v (known: %t), want %d to %d", got, known, start, end)
		}
	}
	l.commit("a", "b", "c")
	l.start, l.unused, l.checkpoint = 1, true, 2
	want(first, 0, 2)
	l.unused = false
	want(first, 1, 3)

	l.commit("d")
	c.elect(orders, 2)
	l.unused = true
	want(second, 1, 3)
	l.checkpoint = 4
	want(second, 1, 4)
	c.elect(orders, 1)
	want(first, 1, 4)
}

func TestHeartbeatsKeepTheDistanceThatTheStoreWants(t *testing.T) {
	for interval, want := range map[time.Duration]time.Duration{
		100 * time.Millisecond: time.Second, 2 * time.Second: 2 * time.Second, time.Hour: maxHeartbeat,
	} {
		j := Journal{o: Options{Interval: func() time.Duration { return interval }, MinHeartbeat: time.Second}}
		if got := j.heartbeatPeriod(); got != want {
			t.Errorf("a period of %s with an interval of %s, want %s", got, interval, want)
		}
	}
}
