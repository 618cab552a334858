//go:build faults

package faults

import (
	"path/filepath"
	"syscall"
	"time"

	"ottla/log/checkpoint"
	"ottla/log/vfs"
)

// burstCases cut the power while a node syncs many partitions with syncfs, on a file system that it shares.
func burstCases() (cases []fault) {
	for _, kind := range []string{"ext4", "xfs", "nojournal"} {
		cases = append(cases, fault{
			id: "burst-" + kind, name: "power cut while hundreds of partitions get their first records; " + kind,
			needs: []need{loops, tool(fileSystems[kind].mkfs[0])}, runs: 3,
			run: func(r *rig) {
				r.fileSystem = kind
				burstsSurvive(r)
			},
		})
	}
	return cases
}

func burstsSurvive(r *rig) {
	const partitions = 600
	v := r.volume(1024)
	data := filepath.Join(v.dir, "data")
	n := r.started(data)
	// A node avoids syncfs while the machine has many dirty pages, so a round may miss it.
	for round := 0; r.outcome.Faults < r.runs; round++ {
		if round == 5*r.runs {
			r.Fatalf("the node used syncfs in only %d of %d rounds", r.outcome.Faults, round)
		}
		topic := r.name("burst")
		n.topic(topic, partitions)
		syscall.Sync()
		before := n.metric("ottla_log_syncfs_total")
		l := n.load(topic, partitions, durableModes)
		r.must(l.waitAcked(300), "before the cut")
		elapse(r.between(0, time.Duration(1+round%3*100)*time.Millisecond))
		if n.metric("ottla_log_syncfs_total") > before {
			r.outcome.Faults++
		}
		v.powerCut(n)
		listed, _, err := checkpoint.ReadManifest(vfs.OS{}, data)
		r.must(err, "read the manifest")
		for _, f := range listed {
			_, err := checkpoint.ReadPartition(vfs.OS{}, filepath.Join(data, f.Partition.String()))
			r.must(err, "topic id of %s", f.Partition)
		}
		n.mustStart()
		r.must(l.waitAcked(200), "after the cut")
		l.halt()
		r.judge(l.history())
	}
	n.stop()
	n.verify()
}
