package loss

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"ottla/internal/admin"
	"ottla/internal/admin/groupadmin"
	"ottla/internal/admin/storageadmin"
	"ottla/protocol"
)

// firstKept returns the lowest offset that is not at risk in a partition which holds the offsets [start, end).
type firstKept func(p protocol.TopicPartition, start, end int64) int64

func keepsNothing(_ protocol.TopicPartition, _, end int64) int64 { return end }

// report counts offsets, which include transaction markers and compacted records. Retention deletes only whole
// segments, so some of the counted records may stay for longer.
func (f *forecast) report(ctx context.Context, c cause, topics []string) {
	slices.Sort(topics)
	topics = slices.Compact(topics)
	if err := admin.CheckNotRestoring(ctx, f.client, topics...); err != nil {
		f.sayf("the change may delete records of %s: %s; %v", nameTopics(topics), c.explain(), err)
		return
	}
	starts, startErr := f.adm.ListStartOffsets(ctx, topics...)
	ends, endErr := f.adm.ListEndOffsets(ctx, topics...)
	if err := cmp.Or(startErr, endErr, starts.Error(), ends.Error()); err != nil {
		f.sayf("the change may delete records of %s: %s; %v", nameTopics(topics), c.explain(),
			admin.ToDescribe.Topic(topics...).Cannot("list the offsets of topic", err, ""))
		return
	}
	precision, caveat := "up to", ""
	keeps, err := f.locate(ctx, c, topics, ends)
	if err != nil {
		keeps, caveat = keepsNothing, fmt.Sprintf("; a closer count failed: %v", admin.Plain(err))
	} else if c.selects == beyondSizeLimit || c.selects == onlyInStore {
		precision = "about"
	}
	var losing []string
	var allLost, allHeld int64
	for _, topic := range topics {
		var lost, held int64
		for index, first := range starts[topic] {
			start, end := first.Offset, ends[topic][index].Offset
			kept := keeps(protocol.TopicPartition{Topic: topic, Partition: index}, start, end)
			lost += max(min(kept, end)-start, 0)
			held += end - start
		}
		if lost > 0 {
			losing = append(losing, topic)
			allLost += lost
			allHeld += held
		}
	}
	if allLost > 0 {
		f.sayf("the change deletes %s %d of %s in %s: %s%s", precision, allLost,
			admin.Quantity(int(allHeld), "record"), nameTopics(losing), c.explain(), caveat)
	}
}

// explain shows the limit with its unit, because a missing unit is the usual mistake.
func (c cause) explain() string {
	switch c.selects {
	case olderThanLimit:
		return fmt.Sprintf("%s (%s)", c.reason, admin.FormatMillis(c.limit))
	case beyondSizeLimit:
		return fmt.Sprintf("%s (%s of each partition)", c.reason, admin.RoundedSize(c.limit))
	default:
		return c.reason
	}
}

func nameTopics(topics []string) string {
	if len(topics) == 1 {
		return "topic " + topics[0]
	}
	return "topics " + admin.Abbreviate(topics)
}

func (f *forecast) locate(ctx context.Context, c cause, topics []string, ends kadm.ListedOffsets) (firstKept, error) {
	switch c.selects {
	case olderThanLimit:
		kept, err := groupadmin.ArrivedBy(ctx, f.client, time.Now().UnixMilli()-c.limit, ends)
		return func(p protocol.TopicPartition, _, _ int64) int64 { return kept[p] }, err
	case onlyInStore:
		return keepsFrom(f.adm.ListLocalLogStartOffsets(ctx, topics...))
	case beyondSizeLimit:
		sizes, err := f.readSizes(ctx, topics)
		return func(p protocol.TopicPartition, start, end int64) int64 {
			keptShare := min(float64(c.limit)/float64(max(sizes[p], 1)), 1)
			return end - int64(keptShare*float64(end-start))
		}, err
	case finishedByQueues:
		unfinished, err := groupadmin.FirstUnfinished(ctx, f.client)
		return func(p protocol.TopicPartition, _, _ int64) int64 { return unfinished[p] }, err
	default:
		return keepsNothing, nil
	}
}

func keepsFrom(listed kadm.ListedOffsets, err error) (firstKept, error) {
	keeps := func(p protocol.TopicPartition, _, _ int64) int64 { return listed[p.Topic][p.Partition].Offset }
	return keeps, cmp.Or(err, listed.Error())
}

// readSizes returns the bytes of each partition that count toward retention.bytes.
func (f *forecast) readSizes(ctx context.Context, topics []string) (map[protocol.TopicPartition]int64, error) {
	brokers, err := f.adm.DescribeAllLogDirs(ctx, nil)
	if err != nil {
		return nil, admin.Cannot("describe the log directories", err, "")
	}
	sizes := map[protocol.TopicPartition]int64{}
	for _, dirs := range brokers {
		dirs.EachPartition(func(replica kadm.DescribedLogDirPartition) {
			p := protocol.TopicPartition{Topic: replica.Topic, Partition: replica.Partition}
			sizes[p] = max(sizes[p], replica.Size)
		})
	}
	if !slices.ContainsFunc(topics, func(topic string) bool { return f.isTiered[topic] }) {
		return sizes, nil
	}
	stored, err := storageadmin.DescribeStorage(ctx, f.client, "")
	if err != nil {
		return nil, err
	}
	for i := range stored.Partitions {
		p := &stored.Partitions[i]
		sizes[p.Name()] = max(sizes[p.Name()], p.RemoteBytes+p.LagBytes)
	}
	return sizes, nil
}
