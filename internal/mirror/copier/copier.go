package copier

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/controller/image"
	"ottla/internal/base/retry"
	"ottla/internal/meta/mirror/state"
	"ottla/internal/mirror/link"
	"ottla/log"
	"ottla/log/batch"
	"ottla/log/producer"
	"ottla/protocol"
	"ottla/protocol/config"
)

const (
	inspectEvery = time.Second
	// defaultTombstoneMs is Kafka's default of delete.retention.ms.
	defaultTombstoneMs = 24 * 60 * 60 * 1000
)

// Log is a mirrored partition during one leadership of this broker. See replica.MirroredLeader.
type Log interface {
	logReader
	Append(batches []byte, arrival log.Arrival, catchingUp bool) error
	FollowLogStart(protocol.Offset) error
	SkipTo(protocol.Offset) error
	Diskless() bool
	AppendPointers(batches []byte, arrival log.Arrival, catchingUp bool) error
}

type logReader interface {
	Offsets() log.Offsets
	HeaderAt(protocol.Offset) (batch.Header, bool, error)
	Read(from protocol.Offset, buf []byte) ([]byte, error)
	EndsBeforeRecovery() bool
	OpenTransactions() ([]producer.Info, error)
	AwaitCopied(ctx context.Context, end protocol.Offset) error
	Pause() time.Duration
}

// Copier copies one mirror's partitions on one broker.
type Copier struct {
	link       *link.Link
	leader     func(protocol.TopicIDPartition) (Log, error)
	pacer      pacer
	uploads    uploads
	reroute    signal        // wakes the router
	turns      atomic.Uint64 // see partition.turn
	fetchBytes atomic.Int32  // see fetchSize

	mu      sync.Mutex // never held together with a partition's
	byID    map[protocol.TopicIDPartition]*partition
	ordered []*partition // by topic; replaced, never modified
	frozen  map[protocol.TopicIDPartition]protocol.Offset
	brokers map[string]*broker // by address
}

// New returns a copier that gets the partitions' logs from leader.
func New(l *link.Link, leader func(protocol.TopicIDPartition) (Log, error)) *Copier {
	return &Copier{
		link: l, leader: leader, reroute: make(signal, 1),
		pacer:   pacer{bytesPerSecond: l.Mirror.Settings.BytesPerSecond},
		byID:    map[protocol.TopicIDPartition]*partition{},
		frozen:  map[protocol.TopicIDPartition]protocol.Offset{},
		brokers: map[string]*broker{},
	}
}

// Run copies until ctx ends, and returns once nothing more is appended.
func (c *Copier) Run(ctx context.Context) {
	var running sync.WaitGroup
	defer running.Wait()
	running.Go(func() { c.recordWarnings(ctx) })
	running.Go(func() { (&router{Copier: c}).run(ctx) })
	var n notices
	for ctx.Err() == nil {
		img, changed := c.link.Image()
		c.follow(ctx, img, &n)
		now := time.Now()
		for _, p := range c.all() {
			p.inspect(&n, now)
		}
		n.flush(c.link.Logger)
		c.wake()
		retry.SleepOrWake(ctx, inspectEvery, changed)
	}
}

// Freeze returns once nothing more is appended to a partition for as long as its state.Topic has that version.
func (c *Copier) Freeze(id protocol.TopicIDPartition, version protocol.Offset) {
	c.mu.Lock()
	c.frozen[id] = max(c.frozen[id], version)
	p := c.byID[id]
	c.mu.Unlock()
	if p != nil {
		p.mu.Lock()
		p.frozenAt = max(p.frozenAt, version)
		p.mu.Unlock()
	}
}

func (c *Copier) partition(id protocol.TopicIDPartition) *partition {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.byID[id]
}

func (c *Copier) all() []*partition {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.ordered
}

func (c *Copier) wake() {
	c.reroute.raise()
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, b := range c.brokers {
		b.wake()
	}
}

// follow makes the partitions those that this broker leads in img.
func (c *Copier) follow(ctx context.Context, img *image.Image, n *notices) {
	c.closeFormer(img)
	led := make([]*partition, 0, len(c.all()))
	for _, t := range img.MirrorTopics(c.link.Mirror.Name) {
		topic := img.TopicByID(t.ID)
		if topic == nil || !t.Mirrored() {
			continue
		}
		compacted, tombstoneMs := cleanup(img.Config(config.Topic, t.Name))
		for i := range int32(len(topic.Partitions)) {
			if topic.Partitions[i].Leader != c.link.Broker || ctx.Err() != nil {
				continue
			}
			p, err := c.open(protocol.TopicIDPartition{ID: t.ID, Partition: i}, t)
			if errors.Is(err, kerr.NotLeaderForPartition) {
				continue // after a restart the image still shows the former leadership
			}
			if err != nil {
				n.add(t.Name, i, noticeOf(fmt.Errorf("cannot open the copy: %w", err)))
				continue
			}
			p.mu.Lock()
			p.topic, p.cursor.compacted, p.health.tombstoneMs = t, compacted, tombstoneMs
			p.mu.Unlock()
			led = append(led, p)
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.ordered = led
	maps.DeleteFunc(c.frozen, func(id protocol.TopicIDPartition, version protocol.Offset) bool {
		t := img.MirroredTopic(id.ID)
		return img.Offset() > version && (t == nil || t.Version > version)
	})
}

// cleanup reads how the source compacts a topic from the configs that were copied.
func cleanup(configs map[string]string) (compacted bool, tombstoneMs int64) {
	tombstoneMs = defaultTombstoneMs
	if set, err := strconv.ParseInt(configs["delete.retention.ms"], 10, 64); err == nil {
		tombstoneMs = set
	}
	return strings.Contains(configs["cleanup.policy"], "compact"), tombstoneMs
}

// closeFormer drops the partitions that are no longer mirrored, or whose leadership is over.
func (c *Copier) closeFormer(img *image.Image) {
	for _, p := range c.all() {
		current := img.Partition(p.id.ID, p.id.Partition)
		if current != nil && current.Leader == c.link.Broker && img.MirroredTopic(p.id.ID).Mirrored() &&
			p.log.Offsets().Epoch != protocol.NoLeaderEpoch {
			continue
		}
		p.mu.Lock()
		p.closed = true
		p.mu.Unlock()
		c.mu.Lock()
		delete(c.byID, p.id)
		c.mu.Unlock()
	}
}

func (c *Copier) open(id protocol.TopicIDPartition, t *state.Topic) (*partition, error) {
	if p := c.partition(id); p != nil {
		return p, nil
	}
	l, err := c.leader(id)
	if err != nil {
		return nil, err
	}
	p := newPartition(id, t, l, time.Now())
	c.mu.Lock()
	defer c.mu.Unlock()
	if version, ok := c.frozen[id]; ok {
		p.frozenAt = version
	}
	c.byID[id] = p
	return p, nil
}
