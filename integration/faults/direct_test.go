//go:build faults

package faults

import (
	"fmt"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// directCases are faults while followers write large appends, with direct I/O and with its fallback.
func directCases() (cases []fault) {
	for _, kind := range []string{"ext4", "xfs", "buffered"} {
		cases = append(cases, fault{
			id: "direct-" + kind, name: "large appends on followers: power cuts, a torn write and a full disk; " + kind,
			needs: []need{loops, failpoints, tool(fileSystems[kind].mkfs[0])}, runs: 1,
			run: func(r *rig) {
				r.fileSystem = kind
				for range r.runs {
					largeAppendsSurvive(r)
				}
			},
		})
	}
	return cases
}

func largeAppendsSurvive(r *rig) {
	c := r.clusterOnVolumes(3, "failpoint", append(smallDisk(), "replica.lag.time.max.ms=1000")...)
	l := c.loadCopies(1, durableModes[1:2], c.nodes, "segment.bytes", "4194304")
	large := l.produce(c.nodes[0], mode{idempotent: true, acks: -1, promised: true, large: true},
		kgo.ProducerBatchCompression(kgo.NoCompression()))
	recovered := func(after string) {
		c.heal()
		c.inSync(l)
		c.must(l.waitAckedBy(large, 8), "after %s", after)
	}

	recovered("the start")
	direct := 0.0
	for _, n := range c.nodes {
		direct += n.metric("ottla_log_direct_write_bytes_total")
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
