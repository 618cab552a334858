package node

import (
	"fmt"
	"path"

	"ottla/controller"
	"ottla/controller/decide"
	"ottla/controller/image"
	"ottla/controller/liveness"
	"ottla/controller/observer"
	"ottla/controller/record"
	"ottla/internal/base/task"
	"ottla/log"
	"ottla/protocol"
)

// QuorumDir is the subdirectory of the first log directory that holds raft's vote and snapshots.
const QuorumDir = "quorum"

func (n *Node) openMetadata() error {
	if n.has(protocol.RoleController) {
		return n.openController()
	}
	o := observer.New(observer.Options{
		Connection: n.self.Connection(), Members: n.member.Peers.Controllers, Forward: n.member.Peers.Submit,
		Published: n.member.Published, Logger: n.clusterLogger(), Metrics: n.metrics.controller, Sealer: n.sealer,
	})
	n.metadata = o
	if n.Properties[clusterIDKey] == n.clusterID {
		n.metadata = &sameIDGuard{Metadata: o, partitionDirs: n.store.PartitionDirs(), failure: n.host.Failure}
	}
	n.member.AttachObserver(o)
	return nil
}

func (n *Node) openController() error {
	v, logConfig := n.static(), controller.LogConfig()
	if v.IsSet("metadata.log.segment.bytes") {
		logConfig.SegmentBytes = v.Int("metadata.log.segment.bytes")
	}
	metadataLog, err := n.store.Open(protocol.TopicPartition{Topic: protocol.MetadataTopic}, protocol.MetadataTopicID,
		logConfig, metadataLogObserver{failure: n.host.Failure})
	if err != nil {
		return err
	}
	// The first records reserve the id of the bootstrapping node, so that no node that joins before
	// it has registered gets the same one.
	assignment := record.Of(&record.NodeAssignment{NodeId: int32(n.id), DirectoryId: n.directory[:]})
	users, err := decide.InitialUsers(n.Properties)
	if err != nil {
		return err
	}
	n.controller, err = controller.Open(controller.Options{
		Log: metadataLog, FS: n.FS, Dir: path.Join(n.dirs[0], QuorumDir), NodeID: n.id, ClusterID: n.clusterID,
		Join: n.discovery.MustJoin(), AutoManage: true, Joining: n.member.Peers.Joining,
		Liveness: liveness.New(n.member.SessionTimeout(), liveness.Self{ID: n.id, Incarnation: n.self.Incarnation()}),
		Features: decide.Founding(), Founding: append(users, assignment, image.TrashMark()),
		Send: n.member.Peers.SendRaft, Forward: n.member.Peers.Submit,
		LeaderChanged: n.member.LeaderChanged, Published: n.member.Published, Sealer: n.sealer,
		SnapshotBytes: v.Int("metadata.log.max.record.bytes.between.snapshots"),
		Static:        n.Properties, Logger: n.clusterLogger(), Metrics: n.metrics.controller,
	})
	if err != nil {
		return err
	}
	n.metadata = n.controller
	n.member.AttachQuorum(n.controller)
	return nil
}

// metadataLogObserver fails the node when the metadata log goes offline: without it the node can
// neither decide nor learn anything.
type metadataLogObserver struct {
	log.NopObserver
	failure *task.Failure
}

func (o metadataLogObserver) Offline(_ *log.Log, err error) {
	o.failure.Report(fmt.Errorf("metadata log: %w", err))
}
