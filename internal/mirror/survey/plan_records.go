package survey

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/mirror/source"
	"ottla/log/batch"
	"ottla/protocol"
)

const (
	// sampleBudget is what each leader of the source sends for the dry run, besides one batch of any size.
	sampleBudget   = 4 << 20
	maxSampleBytes = 64 << 10
	minSampleBytes = 256

	// conversionBytes is about what an uncompressed message of format 0 or 1 grows by when it becomes a batch.
	conversionBytes = 45
)

// sample is the oldest records of a partition.
type sample struct {
	partition protocol.TopicPartition
	records   []byte
}

// checkRecords reads the start of the partitions that are not mirrored yet. Old formats are found there.
// It returns the fraction by which the conversion enlarges each sample.
func (p *planner) checkRecords(ctx context.Context, starts source.Offsets) map[protocol.TopicPartition]float64 {
	growth := map[protocol.TopicPartition]float64{}
	requests, names := p.sampleRequests(starts), map[protocol.TopicID]string{}
	for _, t := range p.topics {
		names[t.ID] = t.Name
	}
	remarks, refused := map[string][]string{}, map[string]bool{}
	for _, leader := range slices.Sorted(maps.Keys(requests)) {
		samples, err := readSamples(ctx, p.client.Broker(int(leader)), requests[leader], names)
		if err != nil {
			p.warnings.addf("", "the records on broker %d are not checked: %v", leader, source.Explain(err))
		}
		for _, s := range samples {
			topic := s.partition.Topic
			old, grows, err := checkSample(s.records)
			if old {
				growth[s.partition] = grows
				remarks[topic] = []string{"it has messages of format 0 or 1, which are converted at their offsets; " +
					"uncompressed ones then need about 45 bytes more each, which the size assumes of every record " +
					"in a partition that begins with such"}
			}
			if err != nil && !refused[topic] {
				refused[topic] = true
				p.refused.addf(topic, "partition %s cannot be copied: %v. Delete those records at the source, or "+
					"leave the topic out with --exclude-topics", s.partition, err)
			}
		}
	}
	p.warnings.addRemarks(remarks)
	return growth
}

func (p *planner) sampleRequests(starts source.Offsets) map[int32]*kmsg.FetchRequest {
	size := int32(min(max(sampleBudget*len(p.brokers)/max(len(starts), 1), minSampleBytes), maxSampleBytes))
	requests := map[int32]*kmsg.FetchRequest{}
	for _, t := range p.topics {
		for _, partition := range t.Partitions {
			start, told := starts[protocol.TopicPartition{Topic: t.Name, Partition: partition.Partition}]
			if !told || p.own[t.Name] != nil {
				continue
			}
			req := requests[partition.Leader]
			if req == nil {
				req = kmsg.NewPtrFetchRequest()
				req.ReplicaID, req.SessionEpoch, req.MaxBytes = -1, -1, sampleBudget
				requests[partition.Leader] = req
			}
			if n := len(req.Topics); n == 0 || req.Topics[n-1].Topic != t.Name {
				req.Topics = append(req.Topics, kmsg.FetchRequestTopic{Topic: t.Name, TopicID: t.ID})
			}
			wanted, last := kmsg.NewFetchRequestTopicPartition(), &req.Topics[len(req.Topics)-1]
			wanted.Partition, wanted.FetchOffset, wanted.PartitionMaxBytes = partition.Partition, int64(start), size
			last.Partitions = append(last.Partitions, wanted)
		}
	}
	return requests
}

// readSamples gives no records for a partition with an error: checkTopics reports a missing permission.
func readSamples(
	ctx context.Context, leader kmsg.Requestor, req *kmsg.FetchRequest, names map[protocol.TopicID]string,
) (samples []sample, err error) {
	resp, err := req.RequestWith(ctx, leader)
	if err != nil {
		return nil, err
	}
	for _, t := range resp.Topics {
		t.Topic = cmp.Or(t.Topic, names[t.TopicID])
		for _, p := range t.Partitions {
			samples = append(samples, sample{protocol.TopicPartition{Topic: t.Topic, Partition: p.Partition}, p.RecordBatches})
		}
	}
	return samples, nil
}

// checkSample reports whether records begin in an old format, by what fraction the conversion enlarges them, and why
// the log here would refuse them.
func checkSample(records []byte) (old bool, growth float64, err error) {
	const magicAt = 16
	old = len(records) > magicAt && records[magicAt] < 2
	batches, err := source.Convert(records)
	var size, added int
	for err == nil && len(batches) >= batch.HeaderSize {
		var h batch.Header
		if err = batch.ParseHeader(batches, &h); err != nil || h.Size() > len(batches) {
			break
		}
		switch {
		case !batch.CheckCRC(batches):
			err = fmt.Errorf("the batch at offset %d has a wrong CRC", h.BaseOffset)
		case h.Attributes.Pointer():
			err = errors.New("a batch sets an attribute that is reserved for diskless topics")
		}
		if old && source.Converted(&h) && h.Attributes.Codec() == batch.None {
			added += conversionBytes
		}
		size, batches = size+h.Size(), batches[h.Size():]
	}
	return old, float64(added) / float64(max(size-added, 1)), err
}
