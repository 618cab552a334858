package ottla

import (
	"cmp"
	"context"
	"fmt"
	"path"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller"
	"ottla/controller/decide"
	"ottla/controller/image"
	"ottla/controller/liveness"
	"ottla/controller/observer"
	"ottla/controller/record"
	"ottla/log"
	"ottla/protocol"
)

// metadataSource is what every node has of the cluster's metadata. Who needs no more than this need not know which of the two it is.
type metadataSource interface {
	// Image is the newest committed state that the subscribers have been told of; empty until this node has caught up.
	Image() *image.Image
	// Subscribe adds one who is told of every change, in order; before Run. It must not block.
	Subscribe(func(*image.Image, *image.Delta))
	// Submit has the leader of the quorum decide a request, and calls done once, when Image has what was decided. done must not block.
	Submit(by protocol.Caller, req kmsg.Request, done func(kmsg.Response, error))
	Run(context.Context) error
}

var (
	_ metadataSource = (*controller.Controller)(nil)
	_ metadataSource = (*observer.Observer)(nil)
)

// openMetadata makes this node a member of the quorum, or, if it is a broker alone, one that follows it. Then n.controller is nil.
func (n *Node) openMetadata() error {
	if !n.has(protocol.RoleController) {
		n.metadata = observer.New(observer.Options{Connection: n.peers.connection(), Members: n.peers.members, Forward: n.peers.forward, Published: n.published, Logger: n.Logger})
		return nil
	}
	if err := n.openController(); err != nil {
		return err
	}
	n.metadata = n.controller
	return nil
}

const quorumFolder = "quorum" // raft's vote and snapshots, in the first log directory

// foundingDefaults are the cluster's defaults from its first day. Kafka sets the same one where eligible leader replicas are on (KIP-966), as they are here: tools show it.
func foundingDefaults(properties map[string]string) map[string]string {
	const name = "min.insync.replicas"
	return map[string]string{name: cmp.Or(properties[name], "1")}
}

// metadataObserver ends the node when the metadata log is lost: a node without it can decide and learn nothing.
type metadataObserver struct {
	log.NopObserver
	failed *failure
}

func (o metadataObserver) Offline(_ *log.Log, err error) {
	o.failed.report(fmt.Errorf("metadata log: %w", err))
}

func (n *Node) openController() error {
	v, logConfig := n.values(), controller.LogConfig()
	if v.IsSet("metadata.log.segment.bytes") {
		logConfig.SegmentBytes = v.Int("metadata.log.segment.bytes")
	}
	metadata, err := n.store.Open(protocol.TopicPartition{Topic: protocol.MetadataTopic}, protocol.MetadataTopicID,
		logConfig, metadataObserver{failed: &n.failed})
	if err != nil {
		return err
	}
	// A founder has its id from the first record on: who joins before it has registered gets another.
	founding := []*record.Record{record.Of(&record.NodeAssignment{NodeId: int32(n.id), DirectoryId: n.directory[:]})}
	n.controller, err = controller.Open(controller.Options{Log: metadata, FS: n.FS, Dir: path.Join(n.dirs[0], quorumFolder), NodeID: n.id, ClusterID: n.clusterID,
		Join: n.mustJoin, Govern: true, Liveness: liveness.New(n.broker.timing.own, liveness.Self{ID: n.id, Incarnation: n.broker.incarnation}),
		Features: decide.Founding(), Founding: founding, Send: n.peers.transport.Send, Forward: n.peers.forward,
		SnapshotBytes: v.Int("metadata.log.max.record.bytes.between.snapshots"),
		LeaderChanged: n.peers.leaderChanged, Published: n.published, Static: n.Properties, Defaults: foundingDefaults(n.Properties), Logger: n.Logger, Metrics: n.metrics.controller})
	return err
}

// published passes on what the image shows now: to requests that wait for what they have decided, and to this broker.
func (n *Node) published(img *image.Image, d *image.Delta) {
	n.peers.forwarder.Published(img.Offset())
	if n.controller == nil && d.Controller {
		n.peers.leaderChanged() // which a member hears of raft
	}
	n.broker.follow(d)
}

// leads tells whether this node leads the quorum.
func (n *Node) leads() bool { return n.controller != nil && n.controller.Leads() }

// unanswered notes that a node has left a heartbeat without an answer. A broker alone may follow that very node, and would not hear from it who leads now.
func (n *Node) unanswered(by protocol.BrokerID) {
	if o, follows := n.metadata.(*observer.Observer); follows {
		o.Leave(by)
	}
}
