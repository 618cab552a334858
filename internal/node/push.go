package node

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"time"

	"ottla/controller/authz"
	"ottla/internal/meta/lease"
	"ottla/internal/queue/push"
	"ottla/internal/queue/sqs/api"
	"ottla/log/vfs"
	"ottla/protocol"
	"ottla/protocol/config"
)

// Push requests take at most a sixteenth of the node's memory limit, and at most maxPushBytes.
const maxPushBytes = 128 << 20

const heldPushPause = 100 * time.Millisecond

// openQueues opens push, and adds the feature. It must run after openSQS.
func (n *Node) openQueues() {
	q := &n.queues
	o := push.Options{
		Broker: n.id, Cluster: pushCluster{n.metadata, n.configs, n.authorizer, q.Origin},
		Leases:   pushLeases{n.shares, n.sqs.receiver, n.gate},
		Network:  push.Network{Resolve: net.DefaultResolver.LookupNetIP, Dial: new(net.Dialer).DialContext},
		MaxBytes: maxPushBytes, Logger: n.Logger,
	}
	if limit := n.budgets.Memory.Limit; limit > 0 {
		o.MaxBytes = int(min(limit/16, maxPushBytes))
	}
	q.Image, q.Shares, q.DeadLetters = n.metadata.Image, n.shares, n.shareState.deadLetters
	q.Trimmer, q.Pusher, q.Logger = n.trimmer, push.New(o), n.Logger
	n.metrics.registry.MustRegister(q.Pusher)
	n.addFeature(q.Feature())
}

// newPushOrigin takes the file system before the log store wraps it.
func newPushOrigin(fsys vfs.FS, dir string, logger *slog.Logger) *push.Origin {
	if _, onDisk := fsys.(vfs.OS); !onDisk {
		return nil
	}
	return push.NewOrigin(dir, logger, vfs.OS{}.BirthTime, vfs.OS{}.VolumeID)
}

// pushCluster implements push.Cluster.
type pushCluster struct {
	images     imageSource
	configs    *liveConfigs
	authorizer *authz.Authorizer // nil without ACLs
	origin     *push.Origin
}

func (c pushCluster) GroupConfig(group string) config.Values {
	return (&groupCluster{img: c.images.Image(), configs: c.configs}).Config(group)
}

func (c pushCluster) Leaders(id protocol.TopicID) (name string, leaders []protocol.BrokerID) {
	t := c.images.Image().TopicByID(id)
	if t == nil {
		return "", nil
	}
	leaders = make([]protocol.BrokerID, len(t.Partitions))
	for i := range leaders {
		leaders[i] = t.Partitions[i].Leader
	}
	return t.Name, leaders
}

func (c pushCluster) Authorize(group, topic, url string) error {
	if err := c.origin.Check(); err != nil {
		return err
	}
	if c.authorizer == nil {
		return c.images.Image().CheckPushTopic(group, topic)
	}
	return c.authorizer.CheckPush(group, topic, url)
}

// pushLeases leases on this broker, and changes a lease at whichever broker leads its partition by then.
type pushLeases struct {
	lease.Leader
	router api.Receiver
	gate   *gate
}

// Lease takes nothing while a client could not write, so that a replaced or second cluster pushes nothing.
func (l pushLeases) Lease(ctx context.Context, d lease.Demand) ([]lease.Record, error) {
	switch err := l.gate.checkWrite(); {
	case errors.Is(err, errWritesHeld): // the node is starting, which is no failure
		time.Sleep(heldPushPause)
		return nil, nil
	case err != nil:
		return nil, err
	}
	return l.Leader.Lease(ctx, d)
}

// ChangeLeases takes the changes of one topic.
func (l pushLeases) ChangeLeases(ctx context.Context, group string, changes []lease.Change) []error {
	return l.router.Change(ctx, &api.Queue{Name: group, TopicID: changes[0].Partition.ID}, changes)
}
