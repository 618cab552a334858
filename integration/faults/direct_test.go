//go:build faults

package faults

import (
	"fmt"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// directCases are faults while busy followers and leaders write direct I/O, or with its fallback.
func directCases() (cases []fault) {
	for _, kind := range []string{"ext4", "xfs", "buffered"} {
		cases = append(cases, fault{
			id: "direct-" + kind, name: "busy partitions: power cuts, a torn write and a full disk; " + kind,
			needs: []need{loops, failpoints, tool(fileSystems[kind].mkfs[0])}, runs: 1,
			run: func(r *rig) {
				r.fileSystem = kind
				for range r.runs {
					largeAppendsSurvive(r)
					busyLeaderSurvives(r, flushedBytes)
					busyLeaderSurvives(r, pieceBytes)
				}
			},
		})
	}
	return cases
}

const (
	directMetric = "ottla_log_direct_write_bytes_total"

	flushedBytes = 400_000 // a record that its flush writes directly
	pieceBytes   = 30_000  // one that goes into the redo log, and is written directly afterwards
)

func (l *load) produceBusily(n *node, recordBytes int) (producer int) {
	return l.produce(n, mode{idempotent: true, acks: -1, promised: true, busyBytes: recordBytes},
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerLinger(0))
}

// busyLeaderSurvives has one node, because a follower that catches up makes its leader use the page cache.
func busyLeaderSurvives(r *rig, recordBytes int) {
	c := r.clusterOnVolumes(1, pinnedDisk, smallDisk()...)
	n := c.nodes[0]
	l := c.loadCopies(1, durableModes[1:2], c.nodes, "segment.bytes", "8388608")
	busy := l.produceBusily(n, recordBytes)
	writesDirectly := func(after string) {
		c.heal()
		c.must(l.waitAckedBy(busy, 2<<20/recordBytes), "after %s", after)
		if before := n.metric(directMetric); r.fileSystem != "buffered" {
			c.must(poll("direct writes", func() bool { return n.metric(directMetric) > before }), "after %s", after)
		}
	}

	writesDirectly("the start")
	n.setFailpoints(fmt.Sprintf("tear:write:%s-0/*.log:%d", l.topic, 1+c.rnd.IntN(6)))
	c.must(poll("the torn write", func() bool { return !n.running() }), "node %d", n.number)
	c.cutPower(n)
	writesDirectly("a torn write")

	ballast := n.volume.fill()
	c.did("the disk is full")
	l.stuck()
	c.must(os.Remove(ballast), "make room")
	writesDirectly("a full disk")

	c.kill(n)
	writesDirectly("a kill")
	for range 2 {
		elapse(r.between(0, 100*time.Millisecond))
		c.cutPower(n)
		writesDirectly("a power cut")
	}
	c.end()
}

func largeAppendsSurvive(r *rig) {
	c := r.clusterOnVolumes(3, pinnedDisk, append(smallDisk(), "replica.lag.time.max.ms=1000")...)
	l := c.loadCopies(1, durableModes[1:2], c.nodes, "segment.bytes", "4194304")
	large := l.produceBusily(c.nodes[0], flushedBytes)
	recovered := func(after string) {
		c.heal()
		c.inSync(l)
		c.must(l.waitAckedBy(large, 8), "after %s", after)
	}

	recovered("the start")
	direct := 0.0
	for _, n := range c.nodes {
		direct += n.metric(directMetric)
	}
	if direct > 0 == (r.fileSystem == "buffered") {
		r.Errorf("the nodes have written %v bytes directly on %s", direct, r.fileSystem)
	}

	// A single node's power is cut first: a node that has been rebooted keeps the others' disks mounted.
	n := c.followerOf(l, 0)
	n.setFailpoints(fmt.Sprintf("tear:write:%s-0/*.log:%d", l.topic, 1+c.rnd.IntN(6)))
	c.must(poll("the torn write", func() bool { return !n.running() }), "node %d", n.number)
	c.cutPower(n)
	recovered("a torn write")

	n = c.followerOf(l, 0)
	ballast := n.volume.fill()
	c.did("the disk of node %d is full", n.number)
	c.inSyncAre(l, 2)
	c.must(os.Remove(ballast), "make room")
	recovered("a full disk")

	for range 3 {
		elapse(r.between(0, 100*time.Millisecond))
		c.cutPower(c.nodes...)
		recovered("a power cut of all nodes")
	}
	c.end()
}
