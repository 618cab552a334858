package survey

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/base/async"
	"ottla/internal/meta/mirror/api"
	"ottla/internal/mirror/source"
	"ottla/protocol"
)

// measure lists the topics with their sizes, and samples their records.
func (p *planner) measure(ctx context.Context) {
	records, starts := p.countRecords(ctx)
	sizes := p.readSizes(ctx)
	growth := p.checkRecords(ctx, starts)
	for _, t := range p.topics {
		planned := api.PlannedTopic{Name: t.Name, Partitions: int32(len(t.Partitions)), Records: records[t.Name]}
		room := conversionBytes * planned.Records // the later records may be larger than those of the sample
		for _, partition := range t.Partitions {
			tp := protocol.TopicPartition{Topic: t.Name, Partition: partition.Partition}
			size, told := sizes[tp]
			if !told {
				planned.Bytes = api.Unknown
				break
			}
			added := min(int64(float64(size)*growth[tp]), room)
			planned.Bytes, room = planned.Bytes+size+added, room-added
		}
		p.plan.Topics = append(p.plan.Topics, planned)
	}
}

func (p *planner) countRecords(ctx context.Context) (records map[string]int64, starts source.Offsets) {
	starts, startErrs := source.ListOffsets(ctx, p.client, p.topics, source.Earliest)
	ends, endErrs := source.ListOffsets(ctx, p.client, p.topics, source.Latest)
	if errs := append(startErrs, endErrs...); len(errs) > 0 {
		p.warnings.addf("", "not all records are counted: %v", errs[0])
	}
	records = map[string]int64{}
	for tp, end := range ends {
		if start, told := starts[tp]; told {
			records[tp.Topic] += int64(max(end-start, 0))
		}
	}
	return records, starts
}

// readSizes returns the size on disk of each partition's largest replica. Managed services do not tell it.
func (p *planner) readSizes(ctx context.Context) map[protocol.TopicPartition]int64 {
	dirs := async.Map(p.brokers, func(b *kgo.Broker) []kmsg.DescribeLogDirsResponseDir {
		resp, err := kmsg.NewPtrDescribeLogDirsRequest().RequestWith(ctx, b)
		if err != nil {
			return nil
		}
		return resp.Dirs
	})
	sizes := map[protocol.TopicPartition]int64{}
	for _, dir := range slices.Concat(dirs...) {
		for _, t := range dir.Topics {
			for _, replica := range t.Partitions {
				tp := protocol.TopicPartition{Topic: t.Topic, Partition: replica.Partition}
				sizes[tp] = max(sizes[tp], replica.Size)
			}
		}
	}
	return sizes
}

// checkSpace compares an even share of the new topics with this broker's free space.
func (p *planner) checkSpace(free int64) {
	var bytes int64
	for _, t := range p.plan.Topics {
		if p.own[t.Name] == nil {
			bytes += max(t.Bytes, 0)
		}
	}
	share := bytes * int64(p.replicationFactor()) / int64(max(len(p.img.Brokers()), 1))
	if free >= 0 && share > free {
		p.warnings.addf("", "the topics may not fit: each broker needs about %.1f GB, and this one has %.1f GB free; "+
			"add disks, tier the topics here, or select fewer", float64(share)/1e9, float64(free)/1e9)
	}
}
