//go:build faults

package faults

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"ottla/log/batch"
	"ottla/log/redo"
)

// damageCases are partitions with three replicas, of which one at a time is damaged while all nodes run. It has to be found, and mended from another replica, whoever leads.
func damageCases() []fault {
	return []fault{
		{id: "corruption", name: "bytes change, segments are cut and deleted: in one replica of each partition at a time", runs: 24, run: corruption(false, nil, flipAnywhere, cutSegment, deleteSegment)},
		{id: "C13", name: "a bit of an old batch changes at a follower", runs: 1, run: corruption(false, (*cluster).followerOf, flipAnywhere)},
		{id: "C14", name: "a bit of an old batch changes at the leader", runs: 1, run: corruption(false, (*cluster).leaderOf, flipAnywhere)},
		{id: "C16-cluster", name: "a bit changes in every byte of a batch's header, in one replica of three", runs: batch.HeaderSize, run: corruption(true, nil, flipHeader)},
		{id: "C19-cluster", name: "while a node is down, folders of partitions go and segments are damaged", runs: 2, run: damagedAsleep},
		{id: "alone", name: "a bit changes in a topic with a single replica", run: damagedAlone},
		{id: "C02", name: "the disk of a follower fills up, and has room again", needs: []need{loops}, runs: 1, run: fullFollower},
		{id: "C07", name: "EIO on a read of one partition, at its leader or a follower", needs: []need{failpoints}, runs: 2, run: unreadableSegment},
		{id: "C10", name: "a disk says that it has records which it does not have, and its power is cut", needs: []need{loops, failpoints}, runs: 1, run: lyingDisk},
	}
}

// scrubbed has nodes read everything again all the time.
var scrubbed = []string{"ottla.scrub.period.ms=1000", "ottla.scrub.bytes.per.second=100000000"}

// corruption damages one replica for each run, one of each partition at a time, and waits until all are repaired.
// where chooses the replica, and nil means any. With blind, no client reads before the repair: a batch's leader epoch
// lies outside its CRC, so a fetch cannot tell that it is corrupt.
func corruption(blind bool, where func(*cluster, *load, int32) *node, ways ...func(r *rig, segment string, event int) string) func(r *rig) {
	return func(r *rig) {
		for event := 0; event < r.runs; {
			c := r.cluster(3, scrubbed...)
			l := c.loadCopies(12, durableModes[:2], c.nodes, "segment.ms", "1000")
			if blind {
				l.reader.Close()
			}
			for last := min(event+perCluster, r.runs); event < last; {
				event = c.damage(l, event, last, where, ways)
			}
			c.end()
		}
	}
}

// perCluster is how many replicas are damaged in one cluster: its logs grow by a segment a second, and all of that has to be fetched again each time.
const perCluster = 60

// damage harms a replica of each partition, but no more than up to the event last, waits until all are whole again, and gives the next event.
func (c *cluster) damage(l *load, event, last int, where func(*cluster, *load, int32) *node, ways []func(r *rig, segment string, event int) string) int {
	c.Helper()
	began, before := time.Now(), map[*node]float64{}
	for _, n := range c.nodes {
		before[n] = n.repaired()
	}
	for p := int32(0); p < l.parts && event < last; p, event = p+1, event+1 {
		n := c.any(c.nodes)
		if where != nil {
			n = where(c, l, p)
		}
		segments := n.written(l.topic, p)
		c.note("%s of node %d", ways[event%len(ways)](c.rig, segments[c.rnd.IntN(len(segments))], event), n.number)
		before[n]++
	}
	for _, n := range c.nodes {
		c.must(poll("repair", func() bool { return n.repaired() >= before[n] }), "node %d has repaired %v replicas, not %v\n%s", n.number, n.repaired(), before[n], n.tail())
	}
	c.measured("repaired_ms", time.Since(began))
	c.inSync(l)
	c.scan(l)
	return event
}

// damagedAsleep has a node find damage when it starts, after a stop in order and after a kill.
func damagedAsleep(r *rig) {
	c := r.cluster(3, scrubbed...)
	l := c.loadCopies(12, durableModes[:2], c.nodes, "segment.ms", "1000")
	for run := range r.runs {
		elapse(c.between(time.Second, 3*time.Second)) // for some segments
		n := c.any(c.nodes)
		if run%4 == 0 {
			n = c.active() // it may be back before it is missed, and be elected again
		}
		n.down(run%2 == 0)
		for _, name := range redo.Names { // it would put back some of what changes now
			c.must(os.RemoveAll(filepath.Join(n.data, name)), "remove")
		}
		for p := range l.parts {
			segments := n.written(l.topic, p)
			switch segment := segments[c.rnd.IntN(len(segments))]; p % 4 {
			case 0:
				c.must(os.RemoveAll(filepath.Dir(segment)), "remove")
				c.did("%s goes at node %d", filepath.Base(filepath.Dir(segment)), n.number)
			case 1:
				c.note("%s of node %d", cutSegment(r, segments[0], 0), n.number)
			case 2:
				c.note("%s of node %d", flipAnywhere(r, segments[0], 0), n.number)
			}
		}
		c.start(n)
		mended := func() float64 { return n.repaired() + n.metric("ottla_log_recovery_cuts_total") } // what was not known to be durable is no damage, but a torn end
		c.must(poll("repair", func() bool { return mended() >= 9 }), "node %d has mended %v replicas of 9\n%s", n.number, mended(), n.tail())
		c.inSync(l)
		c.scan(l)
	}
	c.end()
}

// damagedAlone: there is nothing to mend it with. All but the damaged records is served on, and the cluster says so.
func damagedAlone(r *rig) {
	n := r.started(filepath.Join(r.dir, "data"), scrubbed...)
	s := n.shelf(2, 20)
	file := s.segment(0)
	info, err := os.Stat(file)
	r.must(err, "segment")
	r.flip(file, info.Size()/2, 1)
	binary, err := build("")
	r.must(err, "build")
	var said string
	r.must(poll("a word about it", func() bool {
		said, err = shell(binary, "cluster", "health", "--brokers", n.kafka)
		return err == nil && strings.Contains(said, s.topic+"-0 is corrupt on node")
	}), "%s, %v\n%s", said, err, n.tail())
	s.putAll("with damage")
	r.must(s.check(1, 0), "the other partition")
	if b, err := n.fetch(s.topic, 0, int64(s.next[0])-perBatch); err != nil || len(b) == 0 {
		r.Errorf("what is sound is not served: %d bytes, %v", len(b), err)
	}
	n.stop()
}

// fullFollower: it leaves the in-sync set when it can store nothing more, nobody else notices, and it comes back when there is room.
func fullFollower(r *rig) {
	for range r.runs {
		c := r.clusterOnVolumes(3, "", append(smallDisk(), "replica.lag.time.max.ms=1000")...)
		l := c.loadCopies(1, durableModes[:2], c.nodes)
		n := c.followerOf(l, 0)
		ballast := n.volume.fill()
		c.did("the disk of node %d is full", n.number)
		c.inSyncAre(l, 2)
		c.must(l.waitAcked(200), "by the others")
		c.must(os.Remove(ballast), "make room")
		c.inSync(l)
		c.end()
	}
}

// unreadableSegment has one read fail of one partition's records. Its node goes on with all others.
func unreadableSegment(r *rig) {
	c := r.clusterOf("failpoint", r.folders(3), scrubbed...)
	l := c.loadCopies(12, durableModes[:2], c.nodes)
	for run := range r.runs {
		p := c.rnd.Int32N(l.parts)
		n := c.leaderOf(l, p)
		if run%2 == 1 {
			n = c.followerOf(l, p)
		}
		before := n.repaired()
		c.did("node %d cannot read %s-%d once", n.number, l.topic, p)
		n.setFailpoints(fmt.Sprintf("eio:read:%s-%d/*.log:1", l.topic, p))
		c.must(poll("repair", func() bool { return n.repaired() > before }), "repair\n%s", n.tail())
		n.setFailpoints("")
		c.inSync(l)
		c.scan(l)
	}
	c.end()
}

// lyingDisk: the node's checkpoints say that it had records, and they are gone. It is not to lead with what is left.
func lyingDisk(r *rig) {
	for range r.runs {
		c := r.clusterOnVolumes(3, "failpoint")
		c.loadCopies(12, durableModes[:2], c.nodes)
		n := c.any(c.nodes)
		c.did("the disk of node %d lies", n.number)
		n.setFailpoints("lie:sync:copied*/*;lie:dirsync:copied*")
		elapse(6 * time.Second) // until the checkpoints count on it
		c.cutPower(n)
		c.heal()
		c.must(poll("repair", func() bool { return n.repaired() > 0 }), "repair\n%s", n.tail())
		c.end()
	}
}

// repaired is how many replicas a node has given up and has in sync again.
func (n *node) repaired() float64 { return n.metric("ottla_replicas_repaired_total") }

// written is the segments of a partition that hold anything.
func (n *node) written(topic string, p int32) (names []string) {
	n.rig.Helper()
	n.rig.must(poll("segments", func() bool {
		for _, name := range n.rig.files(n.data, fmt.Sprintf("%s-%d", topic, p), "*.log") {
			if info, err := os.Stat(name); err == nil && info.Size() > 0 {
				names = append(names, name)
			}
		}
		return len(names) > 0
	}), "%s-%d of node %d", topic, p, n.number)
	return names
}

func (c *cluster) leaderOf(l *load, p int32) *node { return c.leader(l, p) }

func (c *cluster) followerOf(l *load, p int32) *node { return c.any(c.except(c.leader(l, p))) }

func flipAnywhere(r *rig, segment string, _ int) string {
	info, err := os.Stat(segment)
	r.must(err, "segment")
	at, bit := r.rnd.Int64N(info.Size()), r.rnd.IntN(8)
	r.flip(segment, at, 1<<bit)
	return fmt.Sprintf("bit %d of byte %d changes in %s", bit, at, place(segment))
}

// flipHeader goes through the bytes of a header, in a batch that is drawn.
func flipHeader(r *rig, segment string, event int) string {
	b, err := os.ReadFile(segment)
	r.must(err, "segment")
	var starts []int
	for at := 0; at+batch.HeaderSize <= len(b); {
		var h batch.Header
		if batch.ParseHeader(b[at:], &h) != nil {
			break // it is being written
		}
		starts = append(starts, at)
		at += h.Size()
	}
	at := starts[r.rnd.IntN(len(starts))]
	r.flip(segment, int64(at+event%batch.HeaderSize), 1<<r.rnd.IntN(8))
	return fmt.Sprintf("byte %d of the header at %d changes in %s", event%batch.HeaderSize, at, place(segment))
}

// cutSegment takes more than zeros: the next append leaves a hole where those were, and the file is as it should be.
func cutSegment(r *rig, segment string, _ int) string {
	b, err := os.ReadFile(segment)
	r.must(err, "segment")
	size := r.rnd.Int64N(int64(len(bytes.TrimRight(b, "\x00"))))
	r.must(os.Truncate(segment, size), "cut")
	r.outcome.Faults++
	return fmt.Sprintf("%s is cut at %d of %d bytes", place(segment), size, len(b))
}

func deleteSegment(r *rig, segment string, _ int) string {
	r.must(os.Remove(segment), "delete")
	r.outcome.Faults++
	return place(segment) + " is deleted"
}

// place is a file's name with that of its folder.
func place(name string) string {
	return filepath.Join(filepath.Base(filepath.Dir(name)), filepath.Base(name))
}

// scan reads all partitions from their leaders and demands that every batch is sound and follows the one before. Clients throw away what has a wrong CRC, so it would hardly be noticed otherwise.
func (c *cluster) scan(l *load) {
	c.Helper()
	for p := range l.parts {
		var err error
		from := int64(0)
		c.must(poll("read", func() bool {
			n := c.leader(l, p)
			var end int64
			if end, err = n.end(l.topic, p); err != nil {
				return false
			}
			for from < end {
				var b []byte
				if b, err = n.fetch(l.topic, p, from); err != nil {
					return false
				}
				next, bad := follows(from, b)
				c.must(bad, "%s-%d: node %d serves what is damaged", l.topic, p, n.number)
				from = next
			}
			return true
		}), "%s-%d from offset %d on: %v", l.topic, p, from, err)
	}
}

// follows tells where fetched batches end that go on from an offset.
func follows(from int64, b []byte) (next int64, err error) {
	for len(b) > 0 {
		var h batch.Header
		if err := batch.ParseHeader(b, &h); err != nil {
			return from, err
		}
		switch {
		case h.Size() > len(b):
			return from, nil // the rest comes with the next fetch
		case !batch.CheckCRC(b[:h.Size()]):
			return from, fmt.Errorf("offset %d: %w", from, errBadCRC)
		case int64(h.BaseOffset) > from || int64(h.LastOffset()) < from:
			return from, fmt.Errorf("offsets %d to %d were served for %d", h.BaseOffset, h.LastOffset(), from)
		}
		from, b = int64(h.NextOffset()), b[h.Size():]
	}
	return from, nil
}
