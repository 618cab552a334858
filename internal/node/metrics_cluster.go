package node

import (
	"github.com/prometheus/client_golang/prometheus"

	"ottla/controller/decide"
	"ottla/controller/image"
	"ottla/protocol"
	"ottla/replica"
)

var (
	partitionStates = prometheus.NewDesc("ottla_cluster_partitions",
		"Partitions in the cluster by state (leaderless, under_replicated, reassigning), from this node's metadata. "+
			"A count of 0 is left out while that is stale.",
		[]string{"state"}, nil)
	unfinishedWork = prometheus.NewDesc("ottla_cluster_unfinished_partitions",
		"Partitions with planned work that has not finished (growth, decommission, drain, reassignment), from this "+
			"node's metadata. A count of 0 is left out while that is stale.",
		[]string{"work"}, nil)
	metadataStale = prometheus.NewDesc("ottla_cluster_metadata_stale",
		"1 while this node's view of the cluster may be out of date: it reaches no leader of the metadata quorum, "+
			"or has not caught up since its start.",
		nil, nil)
)

// clusterCollector takes the gauges about the whole cluster from the image at each scrape. Every node
// exports them, so they survive a change of the active controller.
type clusterCollector struct {
	image     func() *image.Image
	inContact func() bool
}

// showPartitions adds the gauges about the whole cluster.
func (m *metrics) showPartitions(img func() *image.Image) {
	inContact := func() bool { return valueOf(m.controller.HasLeader()).GetGauge().GetValue() > 0 }
	m.registry.MustRegister(clusterCollector{img, inContact})
}

func (clusterCollector) Describe(to chan<- *prometheus.Desc) {
	to <- partitionStates
	to <- unfinishedWork
	to <- metadataStale
}

// Collect leaves out the zeros of stale metadata, because no failure is recorded without a quorum. The
// other counts stay, because no repair is recorded either.
func (c clusterCollector) Collect(to chan<- prometheus.Metric) {
	img, stale := c.image(), 0.0
	if img.ClusterID() == "" || !c.inContact() {
		stale = 1
	}
	to <- prometheus.MustNewConstMetric(metadataStale, prometheus.GaugeValue, stale)
	for desc, counts := range map[*prometheus.Desc]map[string]int{
		partitionStates: countPartitionStates(img), unfinishedWork: countUnfinished(img),
	} {
		for label, count := range counts {
			if count > 0 || stale == 0 {
				to <- prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, float64(count), label)
			}
		}
	}
}

func countPartitionStates(img *image.Image) map[string]int {
	var leaderless, under, reassigning int
	for t := range img.Topics() {
		for n := range t.Partitions {
			p := &t.Partitions[n]
			if p.Leader == protocol.NoBroker {
				leaderless++
			}
			if len(p.ISR) < len(p.Replicas) {
				under++
			}
			if p.Reassignment != nil {
				reassigning++
			}
		}
	}
	return map[string]int{"leaderless": leaderless, "under_replicated": under, "reassigning": reassigning}
}

// countUnfinished counts the moves of rebuilds and of balancing as reassignments.
func countUnfinished(img *image.Image) map[string]int {
	counts := map[string]int{
		protocol.WorkGrowth: 0, protocol.WorkDecommission: 0, protocol.WorkDrain: 0, protocol.WorkReassignment: 0,
	}
	for _, w := range decide.PlannedWork(decide.Env{}, img, decide.Pacing{}) {
		if _, own := counts[w.Kind]; !own {
			w.Kind = protocol.WorkReassignment
		}
		counts[w.Kind] += w.Count
	}
	return counts
}

// showCopyLag adds the gauge that falls while copies advance.
func (m *metrics) showCopyLag(broker protocol.BrokerID, img func() *image.Image, replicas *replica.Manager) {
	m.registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "ottla_replica_copy_lag_records",
		Help: "Records that new replicas have yet to copy from the partitions that this broker leads.",
	}, func() (lag float64) {
		for t := range img().Topics() {
			for n := range t.Partitions {
				lag += float64(copyLag(broker, t, int32(n), replicas))
			}
		}
		return lag
	}))
}

func copyLag(broker protocol.BrokerID, t *image.Topic, partition int32, replicas *replica.Manager) (lag int64) {
	state := &t.Partitions[partition]
	for at, id := range state.Replicas {
		if state.Leader != broker || state.Directories[at] != image.Copying {
			continue
		}
		// An error means that the leadership has moved, and the new leader counts the partition.
		if p, err := replicas.Leader(t.ID, partition); err == nil {
			lag += p.ReplicaLag(id)
		}
	}
	return lag
}
