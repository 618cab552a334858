package group

// This file makes a group read from its start a partition that was added to a topic while the group read that topic.
// See "Added partitions" in DESIGN.md.

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/group/kind"
	"ottla/group/offsets"
	"ottla/group/runtime"
	"ottla/internal/base/async"
	"ottla/log/timeline"
	"ottla/protocol"
)

const (
	// partitionCountKey is ottla's record type for the number of partitions that a group knows a topic to have. The
	// key has the group and the topic id as text, and the value an int32.
	partitionCountKey = 10_000
	// partitionCountLevel is the level of ottla.metadata from which every coordinator maintains these records.
	partitionCountLevel = 10
	// maxRecounts bounds the groups that one turn recounts.
	maxRecounts = 256
	// startTimeout bounds how long an OffsetFetch waits for the log start offsets of added partitions.
	startTimeout = time.Second
)

type countsByTopic = timeline.Map[protocol.TopicID, int32]

// partitionCounts has a count for each topic that a group reads. Partitions from the count on are added ones.
type partitionCounts struct {
	timeline *timeline.Timeline
	groups   *timeline.Map[string, *countsByTopic]
	due      map[string]bool // the groups whose counts may be out of date
	running  map[string]*groupRun
	// findEmpty starts Coordinator.findEmpty.
	findEmpty func(group string, partitions []protocol.TopicPartition)
}

// groupRun is a time in which this shard has seen a group with members, without a pause.
type groupRun struct {
	since        time.Time
	hasCommitted bool // also before the run
	// withoutEpoch has the topics in which the group has committed without a leader epoch, by their names.
	withoutEpoch map[string]protocol.TopicID
}

func newPartitionCounts(t *timeline.Timeline) partitionCounts {
	return partitionCounts{
		timeline: t, groups: timeline.NewMap[string, *countsByTopic](t),
		due: map[string]bool{}, running: map[string]*groupRun{},
		findEmpty: func(string, []protocol.TopicPartition) {},
	}
}

// partitionCountRecord returns a tombstone for a count of 0.
func partitionCountRecord(group string, id protocol.TopicID, count int32) runtime.Record {
	if count == 0 {
		return kind.Record(partitionCountKey, nil, group, id.String())
	}
	value := kind.NewValue()
	value.Int32(count)
	value.Tags()
	return kind.Record(partitionCountKey, value.Bytes, group, id.String())
}

// keyReader reads the names in a record's key, of which the first is the group.
func keyReader(r runtime.Record) *kind.Reader {
	var key kind.Reader
	key.Src = r.Key[2:]
	return &key
}

func (p *partitionCounts) apply(r runtime.Record) error {
	key := keyReader(r)
	group := key.String()
	id, err := protocol.ParseID(key.String())
	if err != nil {
		return err
	}
	count, err := kind.DecodeValue(r.Value, func(r *kind.Reader) int32 { return r.Int32() })
	if err != nil {
		return err
	}
	counts, exists := p.groups.Get(group)
	if !exists {
		counts = timeline.NewMap[protocol.TopicID, int32](p.timeline)
		p.groups.Set(group, counts)
	}
	if count != nil {
		counts.Set(id, *count)
		return nil
	}
	counts.Delete(id)
	if counts.Len() == 0 {
		p.groups.Delete(group)
	}
	return nil
}

func (p *partitionCounts) get(group string, id protocol.TopicID) (count int32, ok bool) {
	counts, ok := p.groups.Get(group)
	if !ok {
		return 0, false
	}
	return counts.Get(id)
}

func (s *Shard) keepsCounts() bool {
	return !s.loadedAt.IsZero() && s.shares.Cluster().Feature(protocol.MetadataFeature) >= partitionCountLevel
}

// scheduleRecount is called when a group may have begun or ceased to read a topic. The group may alias a lent key.
func (s *Shard) scheduleRecount(group string) {
	if !s.counts.due[group] && s.keepsCounts() {
		s.counts.due[strings.Clone(group)] = true
	}
}

// startsEpoch reports whether a record type has the generation of a classic group, or the epoch of a consumer or
// streams group. Every change of the subscribed topics writes one, unlike the many other steps of a rebalance.
func startsEpoch(recordType int16) bool {
	const consumerGroupKey, streamsGroupKey = 3, 17
	return recordType == groupKey || recordType == consumerGroupKey || recordType == streamsGroupKey
}

// noteOffset is called for every offset record. The commit is zero for a tombstone.
func (s *Shard) noteOffset(group, topic string, c offsets.Commit) {
	run := s.counts.running[group]
	if run != nil {
		run.notePosition(topic, c)
	}
	if _, counted := s.counts.get(group, c.TopicID); !counted || run != nil && !run.hasCommitted {
		s.scheduleRecount(group)
	}
}

func (s *Shard) scheduleRecounts() {
	if !s.keepsCounts() {
		return
	}
	for group := range s.groupIDs {
		s.counts.due[group] = true
	}
	for group := range s.counts.groups.All() {
		s.counts.due[group] = true
	}
	for group := range s.counts.running {
		s.counts.due[group] = true
	}
}

// PartitionsAdded says that the snapshot of the cluster has new topics or partitions. recountAll says that a topic has
// grown, or that the level of ottla.metadata has risen.
func (c *Coordinator) PartitionsAdded(recountAll bool) {
	c.tellShards(func(s *Shard, now time.Time) {
		s.scheduleShareUpkeep(now)
		if recountAll {
			s.scheduleRecounts()
			return
		}
		for group := range s.counts.running {
			if s.hasOutdatedPositions(now, group) {
				s.scheduleRecount(group)
			}
		}
	})
}

// tellShards calls tell in a turn of each shard that this broker leads. It must only schedule work that a shard's next
// load or periodic check also does.
func (c *Coordinator) tellShards(tell func(*Shard, time.Time)) {
	turn := func(s *Shard, now time.Time) runtime.Effects {
		tell(s, now)
		return runtime.Effects{}
	}
	for shard := range c.Topics.GroupPartitions() {
		c.shards.Write(shard, turn, func(error) {})
	}
}

// recount brings the counts of as many due groups up to date as fit into one turn. A group for which the memory
// budget has no room waits for the next periodic check.
func (s *Shard) recount(now time.Time) runtime.Effects {
	var records []runtime.Record
	var groups []string
	var growth usage
	var rewinds runtime.Effects
	room := kind.MaxExpireBytes
	for group := range s.counts.due {
		if room <= 0 || len(groups) == maxRecounts {
			break
		}
		groups = append(groups, group)
		s.noteRunning(now, group)
		r := groupRecount{room: room}
		r.decide(s, now, group)
		needed := s.ledger.growth(r.records).plus(usage{groupPool: r.offsetBytes}, 1)
		admitted := needed == usage{} || s.admit(now, group, growth.plus(needed, 1), kerr.GroupMaxSizeReached) == nil
		if admitted {
			records, growth, room = append(records, r.records...), growth.plus(needed, 1), r.room
		}
		if room > 0 {
			delete(s.counts.due, group)
			rewinds = runtime.Join(rewinds, s.rewindOutdated(now, group))
		}
	}
	return runtime.Join(runtime.Effects{Records: records, Failed: func(error) {
		for _, group := range groups {
			s.scheduleRecount(group)
		}
	}}, rewinds)
}

// groupRecount collects the records that bring one group's counts up to date.
type groupRecount struct {
	records     []runtime.Record
	room        int   // bytes left in the write; if none are, the recount may be incomplete
	offsetBytes int64 // the memory of the new offsets
}

func (r *groupRecount) add(records ...runtime.Record) {
	for _, record := range records {
		r.records = append(r.records, record)
		r.room -= kind.RecordSize(record)
	}
}

func (r *groupRecount) decide(s *Shard, now time.Time, group string) {
	cluster := s.shares.Cluster()
	lastCommits := s.offsets.LastCommits(group, s.topics.ID)
	s.checkUncommitted(group, lastCommits)
	for _, tombstone := range s.unusedStarts(now, group, lastCommits) {
		if r.room > 0 {
			r.add(tombstone)
		}
	}
	for _, name := range s.typeOf(group).SubscribedTopics(group) {
		if t, exists := cluster.Topic(name); exists {
			lastCommits[t.ID] = max(lastCommits[t.ID], 0)
		}
	}
	if counts, ok := s.counts.groups.Get(group); ok {
		for id := range counts.All() {
			if _, reads := lastCommits[id]; !reads && r.room > 0 {
				r.add(partitionCountRecord(group, id, 0))
			}
		}
	}
	for id, lastCommitMs := range lastCommits {
		name, partitions, _ := cluster.Locate(id)
		count, counted := s.counts.get(group, id)
		if name == "" || count == partitions || r.room <= 0 {
			continue
		}
		isBeginning := !counted && !s.awaitedTopic(now, group, name, id)
		if isBeginning || count > partitions { // the restore of a cluster can take partitions away
			count = partitions
		}
		for ; count < partitions && r.room > 0; count++ {
			// With the time of the last commit, an added partition does not revive an abandoned group.
			tp := protocol.TopicPartition{Topic: name, Partition: count}
			records, bytes := s.offsets.Start(group, tp, id, 0, cmp.Or(lastCommitMs, now.UnixMilli()))
			r.add(records...)
			r.offsetBytes += bytes
		}
		r.add(partitionCountRecord(group, id, count))
	}
}

// unusedStarts returns the tombstones for the start offsets of a group that runs and never commits. It would otherwise
// read their partitions again after each rebalance or restart.
func (s *Shard) unusedStarts(now time.Time, group string, lastCommits map[protocol.TopicID]int64) []runtime.Record {
	if run := s.counts.running[group]; run == nil || now.Sub(run.since) < newTopicTime || hasCommit(lastCommits) {
		return nil
	}
	return s.offsets.DeleteStarts(group, now.Add(-newTopicTime).UnixMilli())
}

// addedAnswer is the part of an OffsetFetch response that is to get the log start offset of an added partition.
type addedAnswer struct {
	tp     protocol.TopicPartition
	offset *int64
}

// addedAnswers also finds the partitions beyond the count, whose offsets the shard has yet to write.
func (s *Shard) addedAnswers(
	now time.Time, committed protocol.Offset, resp kmsg.OffsetFetchResponseGroup,
) (added []addedAnswer) {
	for _, t := range resp.Topics {
		count, counted := int32(0), false
		if counts, ok := s.counts.groups.GetAt(int64(committed), resp.Group); ok {
			count, counted = counts.GetAt(int64(committed), t.TopicID)
		}
		counted = counted || s.awaitedTopic(now, resp.Group, t.Topic, t.TopicID)
		for n := range t.Partitions {
			p := &t.Partitions[n]
			tp := protocol.TopicPartition{Topic: t.Topic, Partition: p.Partition}
			unwritten := counted && p.Partition >= count && p.ErrorCode == 0 && p.Offset == int64(protocol.NoOffset)
			if unwritten || (p.Offset == 0 && s.offsets.IsAtStart(committed, resp.Group, tp, t.TopicID)) {
				added = append(added, addedAnswer{tp, &p.Offset})
			}
		}
	}
	return added
}

// answerWithStarts sends a response once its added partitions have their log start offsets. If one is unknown, a
// request that names partitions is told to retry: below the start, its consumer would skip to the latest offset.
func (c *Coordinator) answerWithStarts(
	g kmsg.OffsetFetchRequestGroup, stable bool, resp kmsg.OffsetFetchResponseGroup, added []addedAnswer,
	done func(kmsg.OffsetFetchResponseGroup),
) {
	deadline := time.Now().Add(startTimeout) // it includes the time in the queue, so that no backlog builds up
	c.startJobs.add(func(ctx context.Context) {
		ctx, cancel := context.WithDeadline(ctx, deadline)
		defer cancel()
		if known := c.findStarts(ctx, added); !known && g.Topics != nil {
			resp = notYet(g, stable)
		}
		done(resp)
	})
}

// findStarts fills in the log start offsets, and reports whether it has found those of all partitions that exist.
func (c *Coordinator) findStarts(ctx context.Context, added []addedAnswer) (known bool) {
	missing := func(a addedAnswer) bool { return !c.lagPartition(lagPartitions{}, a.tp).exists }
	if slices.ContainsFunc(added, missing) {
		if async.AwaitError(ctx, c.Topics.CatchUp) != nil { // a consumer can learn of a partition before its coordinator
			return false
		}
	}
	all := lagPartitions{}
	for _, a := range added {
		c.lagPartition(all, a.tp)
	}
	c.findBounds(ctx, all)
	known = true
	for _, a := range added {
		switch p := all[a.tp]; {
		case p.start >= 0:
			*a.offset = int64(p.start)
		case p.exists:
			known = false
		}
	}
	return known
}
