package node

import (
	"fmt"

	"ottla/controller/image"
	"ottla/internal/base/task"
	"ottla/internal/feature"
	"ottla/log"
	"ottla/protocol"
)

const clusterIDKey = "ottla.cluster.id"

// warnAboutClusterID reports a configured cluster id that came too late to be the cluster's.
func (n *Node) warnAboutClusterID() {
	if configured := n.Properties[clusterIDKey]; configured != "" && configured != n.clusterID {
		n.Logger.Warn("CLUSTER_ID or ottla.cluster.id has no effect: the cluster already has another id",
			"cluster", n.clusterID)
	}
}

// sameIDGuard protects a broker-only node whose cluster id is configured. Controllers that have lost
// all their disks bootstrap an empty cluster with that same id. The broker would join it and delete its
// partitions as strays, so the guard fails the node before any subscriber sees such metadata.
type sameIDGuard struct {
	feature.Metadata
	partitionDirs []log.PartitionDir // the partitions at the start
	failure       *task.Failure

	// Only the goroutine that calls the subscribers uses these.
	checked, tripped bool
}

func (g *sameIDGuard) Subscribe(subscriber func(*image.Image, *image.Delta)) {
	g.Metadata.Subscribe(func(img *image.Image, d *image.Delta) {
		if !g.checked {
			g.checked = true
			if g.tripped = !knowsAny(img, g.partitionDirs); g.tripped {
				g.failure.Report(fmt.Errorf("cluster %s knows none of this broker's topics, so its controllers may "+
					"have been bootstrapped again with the same CLUSTER_ID: restore their disks or, to have the "+
					"partitions deleted, start once without CLUSTER_ID; nothing was deleted", img.ClusterID()))
			}
		}
		if !g.tripped {
			subscriber(img, d)
		}
	})
}

// knowsAny reports whether img has the topic of any of dirs, or dirs is empty.
func knowsAny(img *image.Image, dirs []log.PartitionDir) bool {
	none := true
	for _, f := range dirs {
		if img.TopicByID(f.ID) != nil {
			return true
		}
		none = none && (f.Topic == protocol.MetadataTopic || f.Unproven)
	}
	return none
}
