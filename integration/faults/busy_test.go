//go:build faults

package faults

import (
	"cmp"
	"context"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	model "ottla/integration/volume"
)

func busyCases() []fault {
	return []fault{{
		id: "busy", name: "no node steps aside under saturating, uneven load, a rolling restart and a reassignment",
		needs: []need{loops, fuse}, run: busyIsNotSick,
	}}
}

// busySettings keep the load uneven, and delete old segments soon, because the volumes are in memory.
var busySettings = []string{
	"ottla.balance.enable=false", "log.retention.check.interval.ms=2000", "log.segment.delete.delay.ms=1000",
}

// busyIsNotSick has the rolling restart begin after a quarter of the time, and the reassignment after half of it.
// The load goes on until both have ended.
func busyIsNotSick(r *rig) {
	duration, err := time.ParseDuration(cmp.Or(os.Getenv("FAULTS_LOAD"), "20m"))
	r.must(err, "FAULTS_LOAD")
	limits, err := model.ParseLimits(cmp.Or(os.Getenv("FAULTS_VOLUME"), model.Baseline.String()))
	r.must(err, "FAULTS_VOLUME")
	c := r.clusterOnModelledVolumes(4, limits, busySettings...)
	r.Cleanup(c.showLogs)
	load := c.unevenLoad()
	strain := c.watchStrain(limits)

	began := time.Now()
	runUntil := func(elapsed time.Duration) {
		for time.Since(began) < elapsed {
			elapse(time.Second)
			c.requireNoneAside()
		}
	}
	runUntil(duration / 4)
	c.restartInTurn()
	runUntil(duration / 2)
	c.reassign(coldTopic, coldPartitions, c.nodes[2], c.nodes[3])
	runUntil(duration)

	strain.report()
	load.end()
	c.nodes[0].awaitPartitions("full ISRs", isFullyInSync)
	c.requireNoneAside()
	c.end()
}

func (c *cluster) requireNoneAside() {
	c.Helper()
	for _, n := range c.nodes {
		events := n.brokerEvents()
		if at := slices.IndexFunc(events, brokerEvent.isStepAside); at >= 0 {
			c.Fatalf("false alarm: %s", events[at].line)
		}
	}
}

// restartInTurn restarts each node when the one before it is in sync again.
func (c *cluster) restartInTurn() {
	c.Helper()
	for _, n := range c.nodes {
		began := time.Now()
		c.did("restart node %d", n.number)
		n.stop()
		c.requireNoneAside() // the next process has a new log
		c.start(n)
		c.awaitUnderLoad("full ISRs", func() bool {
			all, err := n.partitions()
			return err == nil && !slices.ContainsFunc(all, func(p partitionState) bool { return !isFullyInSync(p) })
		})
		c.measured("restart_ms", time.Since(began))
	}
}

// reassign moves all partitions of a topic to two nodes, which lead them in turns.
func (c *cluster) reassign(topic string, partitions int32, a, b *node) {
	c.Helper()
	cl := a.client()
	defer cl.Close()
	admin := kadm.NewClient(cl)
	var request kadm.AlterPartitionAssignmentsReq
	moving := kadm.TopicsSet{}
	for p := range partitions {
		request.Assign(topic, p, []int32{a.number, b.number})
		moving.Add(topic, p)
		a, b = b, a
	}
	began := time.Now()
	c.did("reassign %s", topic)
	response, err := admin.AlterPartitionAssignments(c.Context(), request)
	c.must(cmp.Or(err, response.Error()), "reassign %s", topic)
	c.awaitUnderLoad("the end of the reassignment", func() bool {
		left, err := admin.ListPartitionReassignments(c.Context(), moving)
		return err == nil && len(left) == 0
	})
	c.measured("reassignment_ms", time.Since(began))
}

// awaitUnderLoad has more patience than poll, because copying gets only the disk's time that producers leave.
func (c *cluster) awaitUnderLoad(what string, isDone func() bool) {
	c.Helper()
	const limit = 10 * time.Minute
	for began := time.Now(); !isDone(); elapse(500 * time.Millisecond) {
		c.requireNoneAside()
		if time.Since(began) > limit {
			c.Fatalf("%s: not within %v", what, limit)
		}
	}
}

// strainWatch notes how hard each node's volume works, and how close the nodes come to stepping aside.
type strainWatch struct {
	*cluster
	stop   func()
	health *healthWatch
	used   map[*node][]float64 // percent of the volume's limits, in each interval
}

func (c *cluster) watchStrain(limits model.Limits) *strainWatch {
	const pause = 3 * time.Second
	w := &strainWatch{cluster: c, health: c.nodes[3].watchHealth(pause), used: map[*node][]float64{}}
	var last time.Time
	counts := map[*node]model.Counters{}
	w.stop = c.every(pause, func(context.Context) {
		now := time.Now()
		for _, n := range c.nodes {
			count, err := model.Count(n.disk.Dir)
			if err != nil {
				c.Errorf("count the requests of node %d: %v", n.number, err)
				return
			}
			if !last.IsZero() {
				w.used[n] = append(w.used[n], 100*limits.Seconds(count.Sub(counts[n]))/now.Sub(last).Seconds())
			}
			counts[n] = count
		}
		last = now
	})
	return w
}

func (w *strainWatch) report() {
	w.stop()
	w.health.stop()
	for id, notices := range w.health.slow {
		w.outcome.Figures["slow_notices"] += float64(len(notices))
		first, _, _ := strings.Cut(notices[0], ". ")
		w.Logf("%d times health has called node %d slow, first with: %s", len(notices), id, first)
	}
	for _, n := range w.nodes {
		used := slices.Sorted(slices.Values(w.used[n]))
		if len(used) == 0 {
			continue
		}
		w.Logf("node %d: its volume was used to %.0f %% in the median, and %.0f %% at most",
			n.number, used[len(used)/2], used[len(used)-1])
	}
}
