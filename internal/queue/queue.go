// Package queue is what a broker adds to share groups to make them queues: push, retention until records are finished,
// and the findings about them. The SQS API is in package sqs.
package queue

import (
	"cmp"
	"context"
	"iter"
	"net"
	"slices"
	"sync"

	"ottla/controller/image"
	"ottla/group"
	"ottla/group/share/deadletter"
	"ottla/group/share/delivery"
	"ottla/group/share/state"
	"ottla/internal/feature"
	"ottla/internal/queue/push"
	"ottla/internal/queue/retention"
	"ottla/internal/queue/sqs"
	"ottla/internal/queue/sqs/api"
	"ottla/internal/queue/sqs/receive"
	"ottla/internal/queue/sqs/send"
	"ottla/protocol"
	"ottla/protocol/audit"
	"ottla/protocol/config"
	"ottla/protocol/handlers"
	"ottla/protocol/quota"
	"ottla/protocol/sharestatus"
)

// Queues holds a broker's components of queues.
type Queues struct {
	*feature.Host

	// The node sets these before OpenRetention.
	Groups      *group.Coordinator
	States      *state.Client
	Shares      *delivery.Manager
	DeadLetters *deadletter.Writer
	Dial        func(ctx context.Context, address string, user audit.Client) (net.Conn, error) // see queues.Options
	DialAsNode  func(ctx context.Context, address string) (net.Conn, error)

	Expiry    retention.Expiry
	Trimmer   *retention.Trimmer
	Pusher    *push.Pusher
	Origin    *push.Origin // nil unless the log directories are on disk
	Gateway   sqs.Gateway
	Sender    *send.Sender
	Receiver  *receive.Receiver
	Directory api.Directory

	quotas   *quota.Keeper // shared with the Kafka listeners
	brokers  *queueBrokers
	narrowed narrowedQueues
}

// Open opens the SQS API and push. It must follow OpenRetention. No goroutine starts until they are used.
func (q *Queues) Open() feature.Feature {
	q.openSQSReceiver()
	q.openSQSSender()
	q.openSQSQueues()
	q.openPush()
	return feature.Feature{
		Follow: q.follow, Serve: q.serve, Start: q.admitSQSClients, Findings: q.findings,
		Drain: q.drain, Stop: q.Pusher.Close,
	}
}

// Image returns the metadata without the topics in the trash.
func (q *Queues) Image() *image.Image { return q.Host.Image().Live() }

func (q *Queues) drain(ctx context.Context) error {
	var sends sync.WaitGroup
	sends.Go(func() { q.Sender.Drain(ctx) })
	defer sends.Wait()
	return q.Pusher.Close(ctx)
}

// follow records the origin of every broker, because a copy may lead other partitions than the original.
func (q *Queues) follow(img *image.Image, d *image.Delta) {
	for _, c := range d.Configs {
		if c.Scope == config.Group && pushes(img, c.Name) {
			if err := q.Origin.Check(); err != nil {
				q.Logger.Warn("this broker pushes no records", "err", err)
			}
			return
		}
	}
}

func (q *Queues) serve(o *handlers.Options) {
	q.quotas, o.GroupDeleter = o.Quotas, groupDeleter{q.brokers}
	o.Shares, o.ShareGroupsIn, o.Nodes.ShareGroups = shares{q.Shares, q}, q.Trimmer.GroupsIn, q.Trimmer.Serve
}

// Lead takes the share partitions that this broker leads, every few seconds.
func (q *Queues) Lead(led iter.Seq[state.Key]) {
	img, pushed := q.Image(), map[string][]protocol.TopicIDPartition{}
	for key := range led {
		if pushes(img, key.Group) {
			id := protocol.TopicIDPartition{ID: key.TopicID, Partition: key.Partition}
			pushed[key.Group] = append(pushed[key.Group], id)
		}
	}
	q.Pusher.Assign(pushed)
	q.narrowed.find(img, led)
}

func pushes(img *image.Image, group string) bool {
	return img.Config(config.Group, group)[config.PushURL] != ""
}

// hasPush reports whether any queue of the cluster has a push URL.
func hasPush(img *image.Image) bool {
	return slices.ContainsFunc(img.ConfigResources(config.Group), func(group string) bool { return pushes(img, group) })
}

// shares implements handlers.Shares. It adds push and retention to the status of a queue's partitions.
type shares struct {
	*delivery.Manager
	q *Queues
}

func (s shares) Status(
	group string, partitions []protocol.TopicIDPartition, query sharestatus.Query, done func([]sharestatus.Result),
) {
	s.Manager.Status(group, partitions, query, func(results []sharestatus.Result) {
		byTopic := map[protocol.TopicID]*sharestatus.Push{}
		for i, r := range results {
			if _, asked := byTopic[r.Topic]; !asked && r.Err == nil {
				byTopic[r.Topic] = s.q.Pusher.Status(group, r.Topic)
			}
			results[i].Status.Push = byTopic[r.Topic]
			results[i].Status.Retention = cmp.Or(s.q.Trimmer.Explain(partitions[i]), s.q.Expiry.Wait(partitions[i]))
		}
		done(results)
	})
}
