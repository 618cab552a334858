package node

import (
	"context"
	"errors"
	"sync"

	"ottla/controller/membership"
	"ottla/controller/recovery"
	"ottla/internal/storage"
	"ottla/log/checkpoint"
	"ottla/protocol"
	"ottla/protocol/server"
)

// guardRecovery refuses directories that a recovery has left behind or has not finished, and has the
// node stop for good if a recovered cluster has replaced its own.
func (n *Node) guardRecovery(context.Context) error {
	if err := errors.Join(recovery.CheckStart(n.FS, n.dirs, n.clusterID), storage.CheckRestored(n.host)); err != nil {
		return err
	}
	disk, dirs, gate, failure, logger := n.FS, n.dirs, n.gate, n.host.Failure, n.Logger
	var once sync.Once
	stop := func(by checkpoint.Successor) {
		once.Do(func() {
			gate.superseded.Store(true)
			reason := recovery.SupersededError(dirs, by)
			logger.Error("stopping: a recovered cluster has replaced this node's", "cluster", by.ClusterID,
				"address", by.Address)
			// The mark keeps the node from starting while the recovered cluster is out of reach.
			failure.Report(errors.Join(reason, checkpoint.WriteSuperseded(disk, dirs[0], by)))
		})
	}
	n.self.OnSuccessor(membership.SuccessorHooks{Hold: gate.superseded.Store, Stop: stop})
	return nil
}

// lookForRecovery starts the watches for clusters that were recovered from the node's, or bootstrapped
// beside it. In a recovered cluster it also starts the watch for old nodes.
func (n *Node) lookForRecovery(ctx context.Context) error {
	n.member.LookForRecovery(ctx, n.startServing)
	n.host.Run("recovered clusters", n.member.WatchSuccessors)
	n.host.Run("second clusters", n.member.WatchSplits)
	n.metrics.showSecondCluster(n.metadata.Image, n.member.Split)
	if _, recovered := protocol.ParseLineage(n.clusterID); recovered {
		n.host.Run("old nodes", n.member.WatchOldNodes)
	}
	return nil
}

// awaitSuccessors keeps a node from serving while a recovered cluster may have replaced its own.
func (n *Node) awaitSuccessors(ctx context.Context) error {
	err := n.member.AwaitSuccessors(ctx)
	if n.host.Failure.Err() != nil {
		return errors.New("the node cannot start") // Start adds the failure
	}
	return err
}

// noteIDExchange must follow each step of a Hello.
func (g *gate) noteIDExchange(c *server.Conn, clientID string) {
	if from, proved := c.Peer(); proved {
		g.self.NoteIDExchange(from, c.IP(), clientID)
	}
}
