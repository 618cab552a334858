//go:build faults

package faults

import (
	"context"
	"os"
	"path/filepath"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/integration/faults/history"
	model "ottla/integration/volume"
	"ottla/log/batch"
)

// cloudCases cut the power on a modelled cloud volume. A light load favours the redo log, and one that
// saturates the volume favours syncing the segments, so the cuts fall around the switches between them.
func cloudCases() (cases []fault) {
	for _, kind := range []string{"ext4", "xfs"} {
		cases = append(cases, fault{
			id: "cloud-" + kind, name: "power cut on a cloud volume, under light and saturating load in turns; " + kind,
			needs: []need{loops, fuse, tool(fileSystems[kind].mkfs[0])}, runs: 4,
			run: func(r *rig) { changingLoadSurvives(r, kind) },
		})
	}
	return cases
}

func fuse() string {
	f, err := os.OpenFile("/dev/fuse", os.O_RDWR, 0)
	if err != nil {
		return "needs FUSE: " + err.Error()
	}
	_ = f.Close() // it was only tried
	return ""
}

// clusterOnModelledVolumes bootstraps a cluster in which each node has a modelled volume with the given limits.
func (r *rig) clusterOnModelledVolumes(size int, limits model.Limits, set ...string) *cluster {
	r.Helper()
	var disks []*model.Volume
	var dirs []string
	for range size {
		disk, err := model.Mount(filepath.Join(r.dir, r.name("volume")), "ext4")
		r.must(err, "volume")
		r.Cleanup(func() { r.must(disk.Close(), "remove the volume") })
		r.must(disk.Limit(limits), "limit the volume")
		disks = append(disks, disk)
		dirs = append(dirs, filepath.Join(disk.Dir, "data"))
	}
	c := r.clusterOf("", dirs, set...)
	for i, n := range c.nodes {
		n.disk = disks[i]
	}
	return c
}

func changingLoadSurvives(r *rig, kind string) {
	const partitions, producers = 12, 96
	disk, err := model.Mount(filepath.Join(r.dir, "volume"), kind)
	r.must(err, "volume")
	r.Cleanup(func() { r.must(disk.Close(), "remove the volume") })
	v := &volume{rig: r, image: disk.Device, dir: disk.Dir, options: fileSystems[kind].options, modelled: true}
	limits := model.Baseline
	limits.MBPerS /= 2 // so that the volume is the limit, and not the CPUs that the node shares with its producers
	r.must(disk.Limit(limits), "limit the volume")
	n := r.started(filepath.Join(v.dir, "data"))
	for run := range r.runs {
		topic := r.name("cloud")
		n.topic(topic, partitions, "segment.bytes", "8388608")
		r.writeback(writebacks[run%len(writebacks)])
		l := n.load(topic, partitions, durableModes)
		r.must(l.waitAcked(200), "before the cut")
		// Even phases saturate the volume. The last phase is of each kind in turn.
		last := 1 + run%4
		for phase := range last + 1 {
			ctx, endPhase := context.WithCancel(l.ctx)
			if phase%2 == 0 {
				l.saturate(ctx, producers)
			}
			if phase < last {
				switched := func() bool { return (n.metric("ottla_log_redo_bypassed") == 1) == (phase%2 == 0) }
				r.must(poll("the other way of writing", switched), "phase %d", phase)
				elapse(r.between(200*time.Millisecond, time.Second))
			} else {
				elapse(r.between(0, time.Second))
				v.powerCut(n)
			}
			endPhase()
		}
		r.outcome.Faults++
		n.mustStart()
		r.must(l.waitAcked(200), "after the cut")
		l.halt()
		r.judge(l.history())
		n.purgeTopic(topic)
		r.must(disk.Trim(), "trim")
	}
	n.stop()
	n.verify()
}

// saturate starts producers that each send one batch of 16 KiB after the other to a single node, until
// ctx ends or a request fails.
func (l *load) saturate(ctx context.Context, producers int) {
	m := mode{acks: -1, promised: true}
	for range producers {
		l.mu.Lock()
		producer := uint32(len(l.heard))
		l.heard = append(l.heard, &heard{mode: m})
		l.mu.Unlock()
		to := l.route()
		if to == nil {
			l.rig.Fatalf("%s has no leader", l.topic)
		}
		c, _, err := to.leader(l.rig.rnd)
		l.rig.must(err, "connect")
		l.workers.Go(func() {
			defer to.close()
			for turn := int32(producer); ctx.Err() == nil; turn++ {
				op, value := l.send(producer, m, turn%l.parts, 16<<10)
				b := batch.NewBuilder()
				b.Add(time.Now().UnixMilli(), nil, value)
				req, resp := newProduce(l.topic, m.acks), kmsg.NewPtrProduceResponse()
				addBatch(req, op.Partition, b.Build(nil))
				err := c.call(req, resp)
				if err == nil {
					err = kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
				}
				if err != nil {
					l.failed(producer, err)
					return
				}
				l.told(op, history.OK, resp.Topics[0].Partitions[0].BaseOffset)
			}
		})
	}
}
