package journal

import (
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ottla/controller/record"
	"ottla/internal/storage/bucket"
	"ottla/internal/storage/bucket/buckettest"
	"ottla/internal/storage/prefix"
	"ottla/log/batch"
	"ottla/log/checkpoint"
	"ottla/protocol"
	"ottla/protocol/config"
)

// newDisklessCluster also returns the log of the diskless topic "orders", and the journals of both brokers.
func newDisklessCluster(t *testing.T) (c *cluster, l *memoryLog, first, second *Journal) {
	c = newCluster(t)
	c.setDiskless(true)
	return c, c.logs[orders], c.journal(1), c.journal(2)
}

func (c *cluster) setDiskless(on bool) {
	c.apply(append(c.img.PointerRecords("orders", true), record.Of(&record.Config{
		ResourceType: int32(config.Topic), ResourceName: "orders", Name: config.DisklessEnable,
		Value: new(strconv.FormatBool(on)),
	}))...)
}

func (c *cluster) addPartition() protocol.TopicIDPartition {
	p := protocol.TopicIDPartition{ID: orders.ID, Partition: 1}
	c.apply(record.Of(&record.Partition{
		TopicId: p.ID[:], Partition: 1, Replicas: []int32{1}, Directories: make([]byte, 16), Isr: []int32{1}, Leader: 1,
	}))
	c.logs[p] = &memoryLog{}
	return p
}

// tail returns the letter of each pointer that a restore would replay from an offset on, and "." for other batches.
func (c *cluster) tail(p protocol.TopicIDPartition, from protocol.Offset) (letters string, problems []string) {
	c.t.Helper()
	v, starts := c.view(), map[protocol.TopicIDPartition]TailStart{p: {"orders", from}}
	err := v.ReplayTails(c.t.Context(), starts, func(batches TailBatches) error {
		for b := batches[p]; len(b) > 0; b = b[header(b).Size():] {
			if pointer, err := batch.ParsePointer(b); err == nil {
				letters += string(rune(pointer.Object.Serial))
			} else {
				letters += "."
			}
		}
		return nil
	})
	if err != nil {
		c.t.Fatal(err)
	}
	return letters, v.Problems
}

func (c *cluster) expectTail(from protocol.Offset, want string) {
	c.t.Helper()
	if got, problems := c.tail(orders, from); got != want || len(problems) > 0 {
		c.t.Fatalf("from offset %d a restore has %q with the problems %q, want %q", from, got, problems, want)
	}
}

func header(b []byte) *batch.Header {
	h := new(batch.Header)
	if err := batch.ParseHeader(b, h); err != nil {
		panic(err)
	}
	return h
}

// point commits a pointer for each letter.
func (l *memoryLog) point(letters string) {
	for _, letter := range letters {
		l.commit("")
		object := batch.SharedObject{Serial: uint64(letter)}
		l.batches[l.end-1] = batch.AppendPointer(nil, *header(l.batches[l.end-1]), object, 1000, 0)
	}
}

func (l *memoryLog) truncate(to protocol.Offset) {
	maps.DeleteFunc(l.batches, func(o protocol.Offset, _ []byte) bool { return o >= to })
	l.end, l.high = to, to
}

func (l *memoryLog) History() (_ protocol.Offset, epochs []checkpoint.Epoch, _ error) {
	for o := range l.end {
		epochs = append(epochs, checkpoint.Epoch{Epoch: header(l.batches[o]).LeaderEpoch, Start: o})
	}
	return l.tiered, slices.CompactFunc(epochs, func(a, b checkpoint.Epoch) bool { return a.Epoch == b.Epoch }), nil
}

func (l *memoryLog) PointerEnd() (end protocol.Offset, _ error) {
	for o, b := range l.batches {
		if header(b).Attributes.Pointer() {
			end = max(end, o+1)
		}
	}
	return end, nil
}

func (l *memoryLog) ReadUnresolved(from, limit protocol.Offset, _ []byte) (b []byte, _ error) {
	for o := from; o < min(from+2, limit); o++ {
		b = append(b, l.batches[o]...)
	}
	return b, l.readErr
}

func TestATailHasWhatIsCommittedAndNotTiered(t *testing.T) {
	c, l, j, _ := newDisklessCluster(t)
	l.point("abc")
	l.append("uncommitted")
	l.tiered = 1
	c.round(j)
	c.expectTail(0, "")
	c.expectTail(1, "bc")
	puts := c.store.Count(bucket.OpPut)
	if c.round(j); c.store.Count(bucket.OpPut) != puts {
		t.Fatal("a round without changes has uploaded something")
	}
	l.point("de")
	l.tiered = 5
	c.round(j)
	c.expectTail(2, "c.de") // for a catalog that lacks the last upload
}

func TestTheTailsOfSuccessiveLeadersAreJoined(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // the time stands still, so it does not order the objects
		c, l, first, second := newDisklessCluster(t)
		for i, letters := range []string{"ab", "cd", "ef", "gh"} {
			c.elect(orders, int32(i%2+1))
			l.point(letters)
			c.round(first)
			c.round(second)
			l.tiered = l.end - 1
		}
		c.expectTail(0, "abcdefgh")
	})
}

func TestNoRestoreUsesWhatAnUncleanElectionHasLost(t *testing.T) {
	c, l, first, second := newDisklessCluster(t)
	l.point("abcd")
	c.round(first)
	l.truncate(2)
	c.elect(orders, 2)
	c.round(second)
	c.expectTail(0, "ab")

	l.point("xyz") // x and y are tiered, and never journaled
	l.tiered = 4
	c.elect(orders, 2)
	c.round(second)
	c.expectTail(0, "ab")
	c.expectTail(4, "z")
}

func TestANewGenerationKeepsTheTailThatItWasGiven(t *testing.T) {
	c, l, first, restored := newDisklessCluster(t)
	l.point("abc")
	c.round(first)
	l.truncate(2)
	c.elect(orders, 2)
	l.point("x")
	l.tiered, restored.o.Owner = 2, prefix.Fixed(2)
	c.round(restored)
	c.expectTail(0, "abx")
}

func TestSwitchingLeavesLargeBacklogsToTheUploader(t *testing.T) {
	c, l, j, _ := newDisklessCluster(t)
	large := strings.Repeat("x", maxInlineBytes)
	l.commit(large)
	l.point("a")
	c.round(j)
	c.expectTail(0, "")
	l.tiered = 1
	c.round(j)
	c.expectTail(1, "a")

	l.point("b")
	c.setDiskless(false)
	l.commit("small", large)
	c.round(j)
	c.expectTail(1, "ab.")
	l.tiered = 5
	l.commit("small")
	c.round(j)
	c.expectTail(5, "")

	c.setDiskless(true)
	l.point("c")
	c.round(j)
	c.expectTail(5, ".c")
}

func TestAnUnreadablePartitionHoldsNoOtherBack(t *testing.T) {
	c, l, j, _ := newDisklessCluster(t)
	other := c.addPartition()
	l.point("ab")
	l.readErr = errors.New("corrupt")
	c.logs[other].point("x")
	if err := j.Flush(t.Context()); !errors.Is(err, l.readErr) || !strings.Contains(err.Error(), "orders-0") {
		t.Fatal(err)
	}
	if got, problems := c.tail(other, 0); got != "x" || len(problems) > 0 {
		t.Fatalf("the other partition has %q with the problems %q", got, problems)
	}
	l.readErr = nil
	c.round(j)
	c.expectTail(0, "ab")
}

func TestATailOutlastsAnOutageInBoundedMemory(t *testing.T) {
	c, l, j, _ := newDisklessCluster(t)
	j.writer.objectBytes = 1
	c.round(j)
	c.store.Fail(errStore, bucket.OpPut)
	for _, letters := range []string{"abc", "def"} {
		l.point(letters)
		if err := j.Flush(t.Context()); !errors.Is(err, errStore) || len(j.writer.tails.batches) > 2*batch.PointerSize {
			t.Fatalf("%d bytes wait after: %v", len(j.writer.tails.batches), err)
		}
	}
	c.store.Fail(nil)
	c.round(j)
	c.expectTail(0, "abcdef")
}

func TestADamagedTailObjectIsReportedIfItIsNeeded(t *testing.T) {
	flip := func(fromEnd int) func(*buckettest.Memory, string) {
		return func(m *buckettest.Memory, key string) {
			b := slices.Clone(m.Bytes(key))
			b[len(b)-fromEnd] ^= 1
			m.Set(key, b)
		}
	}
	for name, damage := range map[string]func(*buckettest.Memory, string){
		"missing": (*buckettest.Memory).Remove, "offset": flip(batch.PointerSize - 7), "index": flip(batch.PointerSize + 9),
		"truncated": func(m *buckettest.Memory, key string) { m.Set(key, m.Bytes(key)[:7]) },
	} {
		for n := range 3 {
			c, l, j, _ := newDisklessCluster(t)
			for _, letter := range []string{"a", "b", "c"} {
				l.point(letter)
				c.round(j)
			}
			damage(c.store, c.store.Keys(tailsPrefix)[n])
			if got, problems := c.tail(orders, 0); got != "abc"[:n] || len(problems) == 0 {
				t.Errorf("%s, object %d: restored %q with the problems %q", name, n, got, problems)
			}
			c.expectTail(protocol.Offset(n+1), "abc"[n+1:])
		}
	}
}

func TestTailObjectsStayUntilTheJournaledCatalogHasTheirBatches(t *testing.T) {
	c, l, j, catalogLeader := newDisklessCluster(t)
	c.elect(catalogShard, 2)
	prune := func(want int, working ...*Journal) {
		t.Helper()
		for range 3 {
			for _, w := range working {
				w.sendHeartbeat(t.Context(), time.Second)
				c.round(w)
			}
			catalogLeader.sendHeartbeat(t.Context(), time.Second)
			j.prune(t.Context())
		}
		if left := c.store.Keys(tailsPrefix); len(left) != want || j.Status().Err != nil {
			t.Fatalf("%q are left, want %d: %v", left, want, j.Status().Err)
		}
	}
	for _, letters := range []string{"ab", "cd", "ef", "gh"} {
		l.point(letters)
		c.round(j)
	}
	prune(4, j, catalogLeader)
	l.tiered = 3
	prune(4, j)
	prune(3, j, catalogLeader)
	c.expectTail(3, "defgh")
	l.start = 4
	prune(2, j, catalogLeader)
	l.truncate(6)
	c.elect(orders, 1)
	prune(2, j, catalogLeader) // "ef" by both leaders
	c.apply(record.Of(&record.TopicDeletion{TopicId: orders.ID[:]}))
	prune(0, j, catalogLeader)
}

func TestTailObjectsAreDeletedWhileTheCatalogKeepsChangingItsLeader(t *testing.T) {
	c, l, first, second := newDisklessCluster(t)
	work := func(j *Journal) {
		j.sendHeartbeat(t.Context(), time.Second)
		c.round(j)
		j.sendHeartbeat(t.Context(), time.Second)
	}
	prune := func(want int) {
		t.Helper()
		err := pruneOnce(t, first)
		if left := c.store.Keys(tailsPrefix); len(left) != want || err != nil {
			t.Fatalf("%q are left, want %d: %v", left, want, err)
		}
	}
	l.point("ab")
	work(first)
	l.tiered = 2
	work(first)
	prune(1)

	// The store has only the chain of this broker's earlier leadership, though it has completed a round since.
	c.elect(catalogShard, 2)
	work(first)
	c.elect(catalogShard, 1)
	prune(1)

	// After an unclean election, the partitions' leaders get the time of one run to list their objects again.
	c.apply(c.Image().CatalogLossRecords(c.Image().Offset() + 1)...)
	c.elect(catalogShard, 2)
	work(second)
	prune(1)

	c.elect(catalogShard, 1)
	work(first)
	prune(0)
}
