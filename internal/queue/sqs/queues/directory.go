// Package queues implements the SQS API's actions on queues.
//
// A queue is a share group whose configs satisfy config.IsQueue. Its attributes are read from those configs and
// its topic's, so the package stores nothing of its own. Reads use this node's metadata and check the ACLs here
// (access.go). Changes are Kafka requests of the calling user, and return once every reachable broker has them.
//
// CreateQueue makes the topic, then the group's offsets, then its configs. Each step can be repeated, and only the
// last makes the queue visible. DeleteQueue removes the configs last, so it can be repeated too.
//
//	directory.go, change.go   finding a queue; changing one as the caller
//	queue.go, access.go       a queue's configs; who may see what
//	create.go, delete.go, list.go, tags.go, forget.go
//	attributes*.go, depth.go, delay.go  reading and setting attributes
//	redrive.go, security.go   the attributes that are policies
//	move*.go                  message move tasks: the actions, the stored progress, the worker, its successor
package queues

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"reflect"
	"slices"
	"sync"

	"ottla/controller/image"
	"ottla/internal/queue/sqs/api"
	"ottla/protocol"
	"ottla/protocol/audit"
	"ottla/protocol/config"
	"ottla/protocol/sharestatus"
)

// Metadata is this node's copy of the cluster's metadata.
type Metadata interface {
	Image() *image.Image
	ConfigIn(img *image.Image, scope config.Scope, name string) config.Values
	// CatchUp returns when Image has every change that was committed before the call.
	CatchUp(context.Context) error
	// SetGroupConfigs acts as the node, and returns when Image has the change. A nil value deletes a config.
	SetGroupConfigs(ctx context.Context, group string, configs map[string]*string) error
}

// Brokers reaches this broker and the others. Topics, Readers and Status act as the node.
type Brokers interface {
	// BrokerAddresses returns those of the brokers that are not fenced.
	BrokerAddresses() []string
	// Topics returns the topics in which a share group has offsets, sorted.
	Topics(ctx context.Context, group string) ([]string, error)
	// Readers returns the groups of any type that have offsets in a topic. Every coordinator must answer.
	Readers(ctx context.Context, topic string) ([]string, error)
	// Status asks a leader about some partitions of a queue.
	Status(ctx context.Context, leader protocol.BrokerID, q *api.Queue, partitions []int32) ([]sharestatus.Result, error)
}

// Options are the dependencies of a Directory.
type Options struct {
	Broker   protocol.BrokerID
	Metadata Metadata
	Brokers  Brokers
	Sender   api.Sender
	Receiver api.Receiver
	Allowed  func(audit.Client, protocol.Operation, protocol.Resource) bool
	Audit    *audit.Log
	Logger   *slog.Logger
	// Dial opens a Kafka connection of a user, after the broker has caught up with the metadata.
	Dial func(ctx context.Context, address string, user audit.Client) (net.Conn, error)
	// DialAsNode opens a Kafka connection with the node's rights.
	DialAsNode func(ctx context.Context, address string) (net.Conn, error)
}

// Directory implements api.Directory.
type Directory struct {
	o      Options
	cache  sync.Map // name → *queue
	locks  nameLocks
	movers *movers
}

// New returns a directory. It starts no goroutine.
func New(o Options) *Directory { return &Directory{o: o, locks: newNameLocks(), movers: newMovers()} }

// Actions implements api.Directory.
func (d *Directory) Actions() map[string]api.Action {
	return map[string]api.Action{
		"CreateQueue":                api.NewAction(d.createQueue),
		"DeleteQueue":                api.NewAction(d.deleteQueue),
		"GetQueueUrl":                api.NewAction(d.getQueueURL),
		"ListQueues":                 api.NewAction(d.listQueues),
		"ListDeadLetterSourceQueues": api.NewAction(d.listDeadLetterSourceQueues),
		"GetQueueAttributes":         api.NewAction(d.getQueueAttributes),
		"SetQueueAttributes":         api.NewAction(d.setQueueAttributes),
		"ListQueueTags":              api.NewAction(d.listQueueTags),
		"TagQueue":                   api.NewAction(d.tagQueue),
		"UntagQueue":                 api.NewAction(d.untagQueue),
		"AddPermission":              refusePermission,
		"RemovePermission":           refusePermission,
		"StartMessageMoveTask":       api.NewAction(d.startMoveTask),
		"CancelMessageMoveTask":      api.NewAction(d.cancelMoveTask),
		"ListMessageMoveTasks":       api.NewAction(d.listMoveTasks),
	}
}

// MetadataChanged takes changed and deleted queues out of the cache, and notices move tasks.
func (d *Directory) MetadataChanged(img *image.Image, delta *image.Delta) {
	for _, change := range delta.Configs {
		if change.Scope != config.Group {
			continue
		}
		d.cache.Delete(change.Name)
		if hasOrder(img, change.Name) {
			d.watchTask(change.Name)
		}
	}
}

// hasQueueState reports whether every node knows config.SQSEarlierDelays and config.SQSMoveOrder.
func (d *Directory) hasQueueState() bool {
	return d.o.Metadata.Image().MetadataLevel() >= protocol.QueueStateLevel
}

func (d *Directory) setConfig(ctx context.Context, group, name, value string) error {
	return d.o.Metadata.SetGroupConfigs(ctx, group, map[string]*string{name: &value})
}

// Find implements api.Directory.
func (d *Directory) Find(ctx context.Context, name string) (*api.Queue, error) {
	q, err := d.find(ctx, name)
	if err != nil {
		return nil, err
	}
	return &q.Queue, nil
}

func (d *Directory) find(ctx context.Context, name string) (*queue, error) {
	if q, err := d.lookup(ctx, name); !errors.Is(err, api.ErrNoQueue) {
		return q, err
	}
	if err := d.o.Metadata.CatchUp(ctx); err != nil {
		return nil, err
	}
	return d.lookup(ctx, name)
}

// lookup is find in the metadata that this node has.
func (d *Directory) lookup(ctx context.Context, name string) (*queue, error) {
	img := d.o.Metadata.Image()
	entry, _ := d.cache.Load(name)
	cached, _ := entry.(*queue)
	if cached != nil && cached.version == img.Offset() {
		return cached, nil
	}
	group := d.o.Metadata.ConfigIn(img, config.Group, name)
	if !config.IsQueue(group.Override) {
		return nil, api.ErrNoQueue
	}
	topic := name
	switch {
	case madeBySQS(group) && !config.LeftByDeletedQueue(group.Override):
	case cached != nil && sameMap(cached.group.Override, group.Override) && img.Topic(cached.Topic) != nil:
		topic = cached.Topic
	default: // only the group's coordinator knows
		topics, err := d.topicsOf(ctx, name)
		if err != nil {
			return nil, err
		} else if len(topics) == 0 {
			return nil, api.ErrNoQueue
		} else if !slices.Contains(topics, name) {
			topic = topics[0]
		}
	}
	if img.Topic(topic) == nil || img.IsInternal(topic) {
		return nil, api.ErrNoQueue
	}
	q := newQueue(name, img.Topic(topic), group, d.o.Metadata.ConfigIn(img, config.Topic, topic))
	q.version = img.Offset()
	d.cache.Store(name, q)
	return q, nil
}

// sameMap tells unchanged configs, which images share, from the equal ones of a queue that was created again.
func sameMap(a, b map[string]string) bool {
	return reflect.ValueOf(a).UnsafePointer() == reflect.ValueOf(b).UnsafePointer()
}

// names returns the sorted names of the groups that have a queue's configs and pass a test.
func (d *Directory) names(keep func(name string, group config.Values) bool) []string {
	img := d.o.Metadata.Image()
	return slices.DeleteFunc(img.ConfigResources(config.Group), func(name string) bool {
		group := d.o.Metadata.ConfigIn(img, config.Group, name)
		return !config.IsQueue(group.Override) || !keep(name, group)
	})
}
