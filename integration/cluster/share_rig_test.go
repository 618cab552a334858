package cluster

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/log/batch"
	"ottla/protocol"
	"ottla/protocol/sharestatus"
)

// smallShareTopics keeps the internal topics small, which saves most of a test's time.
var smallShareTopics = map[string]string{
	"offsets.topic.num.partitions": "1", "transaction.state.log.num.partitions": "1",
	"share.coordinator.state.topic.num.partitions": "1",
}

// shareRig drives the share group "g" on the topic "t" with raw requests.
type shareRig struct {
	t     *testing.T
	n     *node
	topic [16]byte
}

// rigShareGroup sets group configs, each given as "name=value". The topic must exist.
func rigShareGroup(t *testing.T, n *node, configs ...string) *shareRig {
	t.Helper()
	topics, err := n.admin(t).ListTopics(t.Context(), "t")
	if err != nil {
		t.Fatal(err)
	}
	g := &shareRig{t: t, n: n, topic: topics["t"].ID}
	g.configure(configs...)
	return g
}

func (g *shareRig) configure(configs ...string) {
	g.t.Helper()
	resource := kmsg.IncrementalAlterConfigsRequestResource{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "g",
	}
	for _, c := range configs {
		name, value, _ := strings.Cut(c, "=")
		resource.Configs = append(resource.Configs,
			kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Value: &value})
	}
	req := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{resource}}
	if r := g.n.ask(g.t, req, 1).(*kmsg.IncrementalAlterConfigsResponse).Resources[0]; r.ErrorCode != 0 {
		g.t.Fatalf("set %v: %s", configs, *r.ErrorMessage)
	}
}

// resetTo gives the first partitions their start offsets, and creates the group if necessary.
func (g *shareRig) resetTo(offsets ...int64) {
	g.t.Helper()
	topic := kmsg.AlterShareGroupOffsetsRequestTopic{Topic: "t"}
	for i, o := range offsets {
		topic.Partitions = append(topic.Partitions,
			kmsg.AlterShareGroupOffsetsRequestTopicPartition{Partition: int32(i), StartOffset: o})
	}
	req := &kmsg.AlterShareGroupOffsetsRequest{GroupID: "g", Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{topic}}
	// franz-go does not repeat this request, so the broker must wait for a coordinator that is loading.
	resp, err := req.RequestWith(g.t.Context(), g.n.client(g.t))
	if err != nil || resp.ErrorCode != 0 || resp.Topics[0].Partitions[0].ErrorCode != 0 {
		g.t.Fatalf("reset the offsets: %+v, %v", resp, err)
	}
}

// status asks about the first partition.
func (g *shareRig) status(q sharestatus.Query) sharestatus.Partition {
	g.t.Helper()
	req := sharestatus.NewRequest("g", map[protocol.TopicID][]int32{g.topic: {0}}, q)
	results, err := sharestatus.ParseResponse(g.n.ask(g.t, req, 2).(*kmsg.ShareAcknowledgeResponse))
	if err != nil || len(results) != 1 || results[0].Err != nil {
		g.t.Fatalf("status: %+v, %v", results, err)
	}
	return results[0].Status
}

// shareMember is one share session, on a connection of its own.
type shareMember struct {
	*shareRig
	id         string
	client     *kgo.Client
	epoch      int32
	partitions int32 // how many of the topic's partitions it fetches from
	last       *kmsg.ShareFetchResponse
}

func (g *shareRig) member(id string) *shareMember {
	return &shareMember{shareRig: g, id: id, client: g.n.client(g.t, kgo.ClientID(id)), partitions: 1}
}

type shareFetchOption func(*kmsg.ShareFetchRequest)

func atMostRecords(n int32) shareFetchOption {
	return func(r *kmsg.ShareFetchRequest) { r.MaxRecords, r.ShareAcquireMode = n, 1 }
}

func waitingFor(d time.Duration) shareFetchOption {
	return func(r *kmsg.ShareFetchRequest) { r.MaxWaitMillis = int32(d.Milliseconds()) }
}

func acknowledging(first, last int64, how kgo.AckStatus) shareFetchOption {
	return func(r *kmsg.ShareFetchRequest) {
		p := &r.Topics[0].Partitions[0]
		p.AcknowledgementBatches = []kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch{
			{FirstOffset: first, LastOffset: last, AcknowledgeTypes: []int8{int8(how)}},
		}
	}
}

// fetch returns the response in short: errors by name, and ranges as "first-last#deliveries", with
// "partition:" before those of any partition but the first.
func (m *shareMember) fetch(options ...shareFetchOption) string {
	m.t.Helper()
	req := &kmsg.ShareFetchRequest{
		GroupID: new("g"), MemberID: &m.id, ShareSessionEpoch: m.epoch, MinBytes: 1, MaxBytes: 1 << 24,
		MaxRecords: 500, BatchSize: 500, Topics: []kmsg.ShareFetchRequestTopic{{TopicID: m.topic}},
	}
	for i := range m.partitions {
		req.Topics[0].Partitions = append(req.Topics[0].Partitions, kmsg.ShareFetchRequestTopicPartition{Partition: i})
	}
	for _, o := range options {
		o(req)
	}
	resp, err := req.RequestWith(m.t.Context(), m.client.SeedBrokers()[0])
	if err != nil {
		return err.Error()
	}
	if m.last = resp; resp.ErrorCode != 0 {
		return kerr.TypedErrorForCode(resp.ErrorCode).Message
	}
	m.epoch++
	var parts []string
	for _, topic := range resp.Topics {
		for _, p := range topic.Partitions {
			parts = append(parts, m.summarize(p)...)
		}
	}
	return strings.Join(parts, " ")
}

func (m *shareMember) summarize(p kmsg.ShareFetchResponseTopicPartition) (parts []string) {
	if p.AcknowledgeErrorCode != 0 {
		parts = append(parts, "ack:"+kerr.TypedErrorForCode(p.AcknowledgeErrorCode).Message)
	}
	if p.ErrorCode != 0 {
		parts = append(parts, kerr.TypedErrorForCode(p.ErrorCode).Message)
	}
	sent, previous := m.offsetsIn(p.Records), int64(-1)
	for _, a := range p.AcquiredRecords {
		for o := a.FirstOffset; o <= a.LastOffset; o++ {
			if !sent[o] || o <= previous {
				m.t.Errorf("acquired offset %d has no record, or does not ascend: %+v", o, p.AcquiredRecords)
			}
			previous = o
		}
		part := fmt.Sprintf("%d-%d#%d", a.FirstOffset, a.LastOffset, a.DeliveryCount)
		if p.Partition > 0 {
			part = fmt.Sprint(p.Partition, ":", part)
		}
		parts = append(parts, part)
	}
	return parts
}

// offsetsIn decodes batches, which must be intact and ascend.
func (m *shareMember) offsetsIn(batches []byte) map[int64]bool {
	offsets, next := map[int64]bool{}, protocol.Offset(0)
	for h := new(batch.Header); len(batches) > 0; batches = batches[h.Size():] {
		if err := batch.ParseHeader(batches, h); err != nil || !batch.CheckCRC(batches) || h.BaseOffset < next {
			m.t.Errorf("the batch after offset %d is corrupt or out of order: %+v, %v", next, h, err)
			break
		}
		next = h.NextOffset()
		err := batch.Visit(batches, 1<<24, func(r *batch.Record) bool {
			offsets[int64(r.Offset)] = true
			return true
		})
		if err != nil {
			m.t.Error(err)
		}
	}
	return offsets
}

func (m *shareMember) expect(want string, options ...shareFetchOption) {
	m.t.Helper()
	if got := m.fetch(options...); got != want {
		m.t.Fatalf("member %s fetched %q, want %q", m.id, got, want)
	}
}

// acknowledge sends a ShareAcknowledge, and returns the partition's part of the response.
func (m *shareMember) acknowledge(first, last int64, how kgo.AckStatus) kmsg.ShareAcknowledgeResponseTopicPartition {
	m.t.Helper()
	req := &kmsg.ShareAcknowledgeRequest{
		GroupID: new("g"), MemberID: &m.id, ShareSessionEpoch: m.epoch, IsRenewAck: how == kgo.AckRenew,
		Topics: []kmsg.ShareAcknowledgeRequestTopic{{
			TopicID: m.topic, Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{{
				AcknowledgementBatches: []kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch{
					{FirstOffset: first, LastOffset: last, AcknowledgeTypes: []int8{int8(how)}},
				},
			}},
		}},
	}
	resp, err := req.RequestWith(m.t.Context(), m.client.SeedBrokers()[0])
	if err != nil || resp.ErrorCode != 0 {
		m.t.Fatalf("acknowledge: %+v, %v", resp, err)
	}
	m.epoch++
	return resp.Topics[0].Partitions[0]
}

func (m *shareMember) mustAcknowledge(first, last int64, how kgo.AckStatus) {
	m.t.Helper()
	if p := m.acknowledge(first, last, how); p.ErrorCode != 0 {
		m.t.Fatalf("acknowledge %d-%d: %v", first, last, kerr.ErrorForCode(p.ErrorCode))
	}
}

// fetchLater starts a fetch, and returns where its result arrives.
func (m *shareMember) fetchLater(options ...shareFetchOption) <-chan string {
	result := make(chan string, 1)
	go func() { result <- m.fetch(options...) }()
	return result
}
