// Package retention ties the retention of topics to their queues. Expiry makes retention.ms wait for unfinished jobs.
//
// The Trimmer deletes the records that every queue has finished, on topics with
// ottla.retention=until-finished. A partition's leader moves the log start offset as DeleteRecords does, and
// the followers and tiered storage follow it.
//
// Whatever is not known means keep. A round of the Trimmer takes these steps:
//
//  1. It asks every partition of __consumer_offsets for the share groups of the topics (groups.go). The share
//     coordinators' keys would not do: a group coordinator lists a topic before any state is created, and
//     keeps it while a queue has yet to take up an added partition or a recreated topic. It adds the queues
//     that only the share coordinators know, because __consumer_offsets can lose records.
//  2. It asks the share coordinators for each group's durable position, and finds the first offset that
//     something needs (hold.go).
//  3. It repeats both for the partitions that can lose records, because the first pass may have waited long
//     for a coordinator that is away.
//  4. It brings its metadata up to date, and deletes if no coordinator that answered had been replaced.
//
// Nothing fences a queue that is created or reset during the last two steps, which checkTimeout bounds. It
// finds the log as if it had come just after them, and counts the deleted records as lost to retention.
package retention

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"ottla/controller/image"
	"ottla/group"
	"ottla/group/share/state"
	"ottla/internal/base/retry"
	"ottla/log"
	"ottla/protocol"
	"ottla/protocol/config"
	"ottla/protocol/sharestatus"
)

const (
	roundInterval = 15 * time.Second
	// checkTimeout bounds one pass over at most maxPartitions, and so the age of what a deletion rests on.
	checkTimeout  = 5 * time.Second
	maxPartitions = 1000
	// loadWait is how much of a pass may go to waiting for the object store.
	loadWait = time.Second
)

// Log is a partition that this broker leads. *replica.Partition documents the methods.
type Log interface {
	Offsets() log.Offsets
	EpochEnd(current, wanted protocol.LeaderEpoch) (protocol.LeaderEpoch, protocol.Offset, error)
	OffsetForArrival(ms int64) (protocol.Offset, error)
	HeldFrom() protocol.Offset
	DeleteRecords(before protocol.Offset) (protocol.Offset, error)
}

// Options connects a Trimmer or an Expiry to the rest of the broker.
type Options struct {
	Broker protocol.BrokerID
	Image  func() *image.Image
	// Refresh returns nil once Image has what the active controller had when Refresh was called.
	Refresh func(context.Context) error
	// Leader returns a partition if this broker leads it.
	Leader func(protocol.TopicIDPartition) (Log, error)
	// MayFinish is authz.Authorizer.MayFinish.
	MayFinish func(img *image.Image, group, topic string) bool
	// HasConsumer is authz.Authorizer.HasConsumer.
	HasConsumer func(group, topic string) bool
	// MayWriteLetters reports whether the ACLs let a queue write to its dead-letter topic.
	MayWriteLetters func(group, topic string) bool
	// Groups is group.Coordinator.ShareGroupsOf.
	Groups func(shard int32, topics []string, done func(map[string][]string, error))
	// Remote calls Trimmer.Serve on another broker.
	Remote    func(ctx context.Context, to protocol.BrokerID, request []byte) ([]byte, error)
	Positions func(context.Context, []state.Key) []state.Position
	// List is state.Client.List.
	List   func(ctx context.Context, shard int32, known state.Listing) (state.Listing, error)
	Logger *slog.Logger
}

// Trimmer deletes the finished records of the partitions that one broker leads.
type Trimmer struct {
	o        Options
	holds    atomic.Pointer[map[protocol.TopicIDPartition]hold] // of the last round
	listings stateListings                                      // only Run uses them
	logged   map[Blockage]bool                                  // those of the last round; only Run uses them
}

// partition is one round's view of a partition.
type partition struct {
	protocol.TopicIDPartition
	topic   string
	log     Log
	offsets log.Offsets // from before any coordinator was asked
	hold    hold
	loading *log.PendingError // set if the hold could not be found without the object store
}

// New returns a Trimmer that answers other brokers. It deletes nothing without Run.
func New(o Options) *Trimmer { return &Trimmer{o: o, listings: stateListings{}} }

// Applies reports whether a topic keeps its records until they are finished. A mirrored topic keeps
// them as long as its source does.
func Applies(img *image.Image, topic string) bool {
	if !config.UntilFinished(img.Config(config.Topic, topic)) {
		return false
	}
	t := img.Topic(topic)
	return t == nil || !img.MirroredTopic(t.ID).Mirrored()
}

// Run makes rounds until ctx ends.
func (t *Trimmer) Run(ctx context.Context) error {
	for retry.Sleep(ctx, roundInterval) {
		t.round(ctx)
	}
	return nil
}

func (t *Trimmer) round(ctx context.Context) {
	holds := map[protocol.TopicIDPartition]hold{}
	for partitions := range slices.Chunk(t.withRecords(), maxPartitions) {
		if err := t.trim(ctx, partitions); err != nil {
			// The cluster's health reports an unavailable coordinator, and Explain what it means here.
			t.o.Logger.Debug("finished records are kept until the next check", slog.Any("error", err))
		}
		for _, p := range partitions {
			if start := p.log.Offsets().LogStart; p.hold.from > start {
				p.hold = hold{reason: sharestatus.KeptUnavailable}
			}
			if p.hold.reason == sharestatus.KeptNotStarted && !t.o.HasConsumer(p.hold.group, p.topic) {
				p.hold.reason = sharestatus.KeptWithoutConsumer
			}
			holds[p.TopicIDPartition] = p.hold
		}
	}
	t.holds.Store(&holds)
	t.logBlockages()
}

// logBlockages warns of each blockage when it begins. An upgrade or a change of ACLs can cause one unasked.
func (t *Trimmer) logBlockages() {
	now := map[Blockage]bool{}
	for _, b := range t.Blockages() {
		if now[b] = true; !t.logged[b] {
			t.o.Logger.Warn("a share group keeps a topic from deleting finished records; run `ottla cluster health`",
				"topic", b.Topic, "group", b.Group, "reason", b.Reason)
		}
	}
	t.logged = now
}

// withRecords returns the partitions to check.
func (t *Trimmer) withRecords() (partitions []*partition) {
	img := t.o.Image()
	for topic := range img.Topics() {
		if !Applies(img, topic.Name) {
			continue
		}
		for index := range topic.Partitions {
			id := protocol.TopicIDPartition{ID: topic.ID, Partition: int32(index)}
			l, err := t.o.Leader(id)
			if err != nil {
				continue // another broker leads it
			}
			if o := l.Offsets(); o.LogStart < o.HighWatermark {
				unknown := hold{reason: sharestatus.KeptUnavailable}
				partitions = append(partitions, &partition{id, topic.Name, l, o, unknown, nil})
			}
		}
	}
	return partitions
}

func (t *Trimmer) trim(ctx context.Context, partitions []*partition) error {
	first, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	due, err := t.survey(first, t.o.Image(), partitions)
	if len(due) == 0 {
		return err
	}
	second, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	before := t.o.Image()
	if due, err = t.survey(second, before, due); len(due) == 0 {
		return err
	}
	if err := errors.Join(t.o.Refresh(second), second.Err()); err != nil {
		return err
	}
	after := t.o.Image()
	if !sameLeaders(before, after, group.Topic) || !sameLeaders(before, after, state.Topic) {
		return errors.New("a coordinator has changed")
	}
	for _, p := range due {
		if Applies(after, p.topic) && p.log.Offsets().Epoch == p.offsets.Epoch {
			_, failed := p.log.DeleteRecords(min(p.hold.from, p.log.HeldFrom())) // the table may be new
			err = errors.Join(err, failed)
		}
	}
	return err
}

// survey finds the hold of each partition, and returns those that have records before it.
func (t *Trimmer) survey(ctx context.Context, img *image.Image, partitions []*partition) ([]*partition, error) {
	var topics []string
	for _, p := range partitions {
		topics = append(topics, p.topic)
	}
	groups, err := t.GroupsOf(ctx, img, slices.Compact(topics))
	if err != nil {
		return nil, err
	}
	if err := t.addLostQueues(ctx, img, groups); err != nil {
		return nil, err
	}
	var keys []state.Key
	for _, p := range partitions {
		for _, name := range groups[p.topic] {
			keys = append(keys, state.Key{Group: name, TopicID: p.ID, Partition: p.Partition})
		}
	}
	var loads sync.WaitGroup
	mayFinish := func(group, topic string) bool { return t.o.MayFinish(img, group, topic) }
	positions := t.o.Positions(ctx, keys)
	for _, p := range partitions {
		var readers []reader
		for i, name := range groups[p.topic] {
			readers = append(readers, reader{name, img.Config(config.Group, name), positions[i]})
		}
		positions = positions[len(readers):]
		now := time.Now()
		find := func() { p.loading = nil; p.hold = p.firstHold(readers, mayFinish, now) }
		if find(); p.loading != nil {
			loads.Go(func() { p.whileLoading(ctx, find) })
		}
	}
	loads.Wait()
	keepsAll := func(p *partition) bool { return p.hold.from <= p.offsets.LogStart }
	return slices.DeleteFunc(slices.Clone(partitions), keepsAll), nil
}

// whileLoading repeats find after each load. The next round would look up a later time, and so need another load.
func (p *partition) whileLoading(ctx context.Context, find func()) {
	ctx, cancel := context.WithTimeout(ctx, loadWait)
	defer cancel()
	for p.loading != nil && ctx.Err() == nil {
		select {
		case <-p.loading.Ready:
			find()
		case <-ctx.Done():
		}
	}
}

func sameLeaders(before, after *image.Image, topic string) bool {
	a, b := before.Topic(topic), after.Topic(topic)
	return a != nil && b != nil && a.ID == b.ID && slices.EqualFunc(a.Partitions, b.Partitions,
		func(p, q image.Partition) bool { return p.LeaderEpoch == q.LeaderEpoch })
}

// Explain says why a partition keeps its records. It returns zero if the topic has another retention, or
// another broker leads the partition.
func (t *Trimmer) Explain(id protocol.TopicIDPartition) sharestatus.Retention {
	img := t.o.Image()
	topic := img.TopicByID(id.ID)
	l, err := t.o.Leader(id)
	if topic == nil || err != nil || !Applies(img, topic.Name) {
		return sharestatus.Retention{}
	}
	o := l.Offsets()
	kept := sharestatus.Retention{Reason: sharestatus.KeptUntilCheck, Offsets: int64(max(o.HighWatermark-o.LogStart, 0))}
	if holds := t.holds.Load(); holds != nil {
		if h, checked := (*holds)[id]; checked {
			kept.Reason, kept.Group = h.reason, h.group
		}
	}
	return kept
}

// Blockage is a group that keeps all records of a topic until an operator acts.
type Blockage struct {
	Topic, Group string
	Reason       string // sharestatus.KeptDenied or KeptWithoutConsumer
}

// Blockages returns what the last round has found, sorted by topic and group.
func (t *Trimmer) Blockages() (all []Blockage) {
	holds, img := t.holds.Load(), t.o.Image()
	if holds == nil {
		return nil
	}
	for id, h := range *holds {
		blocks := h.reason == sharestatus.KeptDenied || h.reason == sharestatus.KeptWithoutConsumer
		if topic := img.TopicByID(id.ID); blocks && topic != nil {
			all = append(all, Blockage{topic.Name, h.group, h.reason})
		}
	}
	slices.SortFunc(all, func(a, b Blockage) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Group, b.Group))
	})
	return slices.Compact(all)
}
