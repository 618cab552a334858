package node

import (
	"context"
	"errors"
	"iter"
	"log/slog"
	"net"
	"slices"
	"time"

	"ottla/controller/authz"
	"ottla/controller/image"
	"ottla/group/share/delivery"
	"ottla/group/share/state"
	"ottla/internal/meta/lease"
	"ottla/internal/queue/push"
	"ottla/internal/queue/sqs/api"
	"ottla/log/vfs"
	"ottla/protocol"
	"ottla/protocol/config"
	"ottla/protocol/sharestatus"
)

// Push requests take at most a sixteenth of the node's memory limit, and at most maxPushBytes.
const maxPushBytes = 128 << 20

const heldPushPause = 100 * time.Millisecond

// openPush opens push delivery. It must run after openSQS, and before the metadata does.
func (n *Node) openPush() {
	// Every broker records its origin, because a copy may lead other partitions than the original.
	origin, logger := n.pushOrigin, n.Logger
	n.metadata.Subscribe(func(img *image.Image, d *image.Delta) {
		for _, c := range d.Configs {
			if c.Scope == config.Group && pushes(img, c.Name) {
				if err := origin.Check(); err != nil {
					logger.Warn("this broker pushes no records", "err", err)
				}
				return
			}
		}
	})
	o := push.Options{
		Broker: n.id, Cluster: pushCluster{n.metadata, n.configs, n.authorizer, origin},
		Leases:   pushLeases{n.shares, n.sqs.receiver, n.gate},
		Network:  push.Network{Resolve: net.DefaultResolver.LookupNetIP, Dial: new(net.Dialer).DialContext},
		MaxBytes: maxPushBytes, Logger: n.Logger,
	}
	if limit := n.budgets.Memory.Limit; limit > 0 {
		o.MaxBytes = int(min(limit/16, maxPushBytes))
	}
	n.pusher = push.New(o)
	n.onClose(n.pusher.Close)
	n.metrics.registry.MustRegister(n.pusher)
}

// newPushOrigin takes the file system before the log store wraps it.
func newPushOrigin(fsys vfs.FS, dir string, logger *slog.Logger) *push.Origin {
	if _, onDisk := fsys.(vfs.OS); !onDisk {
		return nil
	}
	return push.NewOrigin(dir, logger, vfs.OS{}.BirthTime, vfs.OS{}.VolumeID)
}

func pushes(img *image.Image, group string) bool {
	return img.Config(config.Group, group)[config.PushURL] != ""
}

func hasPushQueue(img *image.Image) bool {
	return slices.ContainsFunc(img.ConfigResources(config.Group), func(group string) bool { return pushes(img, group) })
}

// assignPush picks the push queues from the share partitions that this broker leads.
func (n *Node) assignPush(led iter.Seq[state.Key]) {
	img, pushed := n.metadata.Image(), map[string][]protocol.TopicIDPartition{}
	for key := range led {
		if pushes(img, key.Group) {
			id := protocol.TopicIDPartition{ID: key.TopicID, Partition: key.Partition}
			pushed[key.Group] = append(pushed[key.Group], id)
		}
	}
	n.pusher.Assign(pushed)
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

// sharesWithPush implements handlers.Shares. It adds the state of push to that of a queue's partitions.
type sharesWithPush struct {
	*delivery.Manager
	pusher *push.Pusher
}

func (s sharesWithPush) Status(
	group string, partitions []protocol.TopicIDPartition, q sharestatus.Query, done func([]sharestatus.Result),
) {
	s.Manager.Status(group, partitions, q, func(results []sharestatus.Result) {
		byTopic := map[protocol.TopicID]*sharestatus.Push{}
		for i, r := range results {
			if _, asked := byTopic[r.Topic]; !asked && r.Err == nil {
				byTopic[r.Topic] = s.pusher.Status(group, r.Topic)
			}
			results[i].Status.Push = byTopic[r.Topic]
		}
		done(results)
	})
}
