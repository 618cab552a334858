//go:build clients

package clients

import (
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The acknowledgement types.
const (
	ackGap int8 = iota
	ackAccept
	ackRelease
	ackReject
	ackRenew
)

const (
	fromEarliest = "share.auto.offset.reset=earliest"
	// shareSessionClose is the share session epoch of a request that ends the session.
	shareSessionClose = -1
)

type (
	shareFetch = kmsg.ShareFetchRequest
	shareAck   = kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch
)

func ack(first, last int64, types ...int8) shareAck {
	return shareAck{FirstOffset: first, LastOffset: last, AcknowledgeTypes: types}
}

func shareBeat(group, member string, epoch int32, topics ...string) *kmsg.ShareGroupHeartbeatRequest {
	return &kmsg.ShareGroupHeartbeatRequest{
		GroupID: group, MemberID: member, MemberEpoch: epoch, SubscribedTopicNames: topics,
	}
}

func shareDescribe(groups ...string) *kmsg.ShareGroupDescribeRequest {
	return &kmsg.ShareGroupDescribeRequest{GroupIDs: groups, IncludeAuthorizedOperations: true}
}

// shareOffsets asks for some partitions of a topic or, without a topic, for all that the group has.
func shareOffsets(group, topic string, partitions ...int32) *kmsg.DescribeShareGroupOffsetsRequest {
	g := kmsg.DescribeShareGroupOffsetsRequestGroup{GroupID: group}
	if topic != "" {
		g.Topics = []kmsg.DescribeShareGroupOffsetsRequestGroupTopic{{Topic: topic, Partitions: partitions}}
	}
	return &kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{g}}
}

func alterShareOffset(group, topic string, partition int32, offset int64) *kmsg.AlterShareGroupOffsetsRequest {
	return &kmsg.AlterShareGroupOffsetsRequest{GroupID: group, Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{{
		Topic:      topic,
		Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{Partition: partition, StartOffset: offset}},
	}}}
}

func deleteShareOffsets(group string, topics ...string) *kmsg.DeleteShareGroupOffsetsRequest {
	req := &kmsg.DeleteShareGroupOffsetsRequest{GroupID: group}
	for _, topic := range topics {
		req.Topics = append(req.Topics, kmsg.DeleteShareGroupOffsetsRequestTopic{Topic: topic})
	}
	return req
}

// eventually is patiently for what can take Apache Kafka several seconds, such as the creation of
// __share_group_state.
func eventually(what string, try func() error) {
	var err error
	for deadline, look := time.Now().Add(settleWithin), time.Tick(10*time.Millisecond); ; <-look {
		if err = try(); err == nil {
			return
		}
		if time.Now().After(deadline) {
			panic(setupError{fmt.Errorf("%s: %w", what, err)})
		}
	}
}

// prepareShare configures a share group, and creates a topic with the group's name.
func (x *exchange) prepareShare(group string, partitions int32, configs ...string) [16]byte {
	configs = append([]string{"share.assignment.interval.ms=0"}, configs...)
	altered := must[*kmsg.IncrementalAlterConfigsResponse](x, 1, alter(ofGroup, group, configs...))
	mustCode("alter "+group, altered.Resources[0].ErrorCode)
	x.coordinated(group)
	id := x.topic(group, partitions, "retention.ms=-1") // the records are years old
	x.published(group + "-prepared")
	return id
}

// initialized waits until a share group has state for so many partitions.
func (x *exchange) initialized(group string, partitions int) {
	eventually("the state of "+group, func() error {
		got := 0
		for _, t := range must[*kmsg.DescribeShareGroupOffsetsResponse](x, 1, shareOffsets(group, "")).Groups[0].Topics {
			got += len(t.Partitions)
		}
		if got != partitions {
			return fmt.Errorf("%d of %d partitions", got, partitions)
		}
		return nil
	})
}

// joinAssigned joins a group that has yet to initialize so many partitions, and notes the response that
// assigns them. Apache Kafka sends it for the next heartbeat.
func (x *exchange) joinAssigned(join *kmsg.ShareGroupHeartbeatRequest, partitions int) {
	resp := must[*kmsg.ShareGroupHeartbeatResponse](x, 1, join)
	x.initialized(join.GroupID, partitions)
	if resp.Assignment == nil || len(resp.Assignment.TopicPartitions) == 0 {
		resp = must[*kmsg.ShareGroupHeartbeatResponse](x, 1, shareBeat(join.GroupID, join.MemberID, resp.MemberEpoch))
	}
	x.note("the first assignment", resp, 0, nil)
}

// shareMember is a member of a share group with a share session on partition 0 of one topic. It has a
// connection of its own, and writes into the minutes of its case.
type shareMember struct {
	x         *exchange
	conn      *exchange
	group, id string
	topic     [16]byte
	epoch     int32 // of the session's next request
	version   int16
}

// queue makes a share group and its topic of one partition with these batches, and returns a member.
func (x *exchange) queue(group string, configs []string, batches ...batch) *shareMember {
	id := x.prepareShare(group, 1, configs...)
	x.fill(group, 0, batches...)
	return (&shareMember{x: x, group: group, topic: id, version: 2}).another("a")
}

// another joins one more member to m's group.
func (m *shareMember) another(id string) *shareMember {
	mustCode("join", must[*kmsg.ShareGroupHeartbeatResponse](m.x, 1, shareBeat(m.group, id, 0, m.group)).ErrorCode)
	m.x.initialized(m.group, 1)
	conn := &exchange{broker: m.x.broker, known: m.x.known}
	return &shareMember{x: m.x, conn: conn, group: m.group, id: id, topic: m.topic, version: m.version}
}

// leave closes m's session and connection, and leaves the group.
func (m *shareMember) leave() {
	if m.epoch > 0 {
		m.epoch = shareSessionClose
		must[*kmsg.ShareAcknowledgeResponse](m.conn, m.version, m.acknowledgement())
	}
	m.conn.hangUp()
	mustCode("leave", must[*kmsg.ShareGroupHeartbeatResponse](m.x, 1, shareBeat(m.group, m.id, -1)).ErrorCode)
}

// ask sends a request on m's connection and notes the answer. It follows the session's epoch.
func (m *shareMember) ask(req kmsg.Request) {
	resp := m.conn.ask(m.version, req)
	m.x.turns, m.conn.turns = append(m.x.turns, m.conn.turns...), nil
	switch r := resp.(type) {
	case *kmsg.ShareFetchResponse:
		if r.ErrorCode == 0 {
			m.epoch = req.(*shareFetch).ShareSessionEpoch + 1
		}
	case *kmsg.ShareAcknowledgeResponse:
		if r.ErrorCode == 0 {
			m.epoch = req.(*kmsg.ShareAcknowledgeRequest).ShareSessionEpoch + 1
		}
	}
}

// request is a ShareFetch that waits for records, with changes.
func (m *shareMember) request(changes ...func(*shareFetch)) *shareFetch {
	req := kmsg.NewPtrShareFetchRequest()
	req.GroupID, req.MemberID, req.ShareSessionEpoch = &m.group, &m.id, m.epoch
	req.MaxWaitMillis, req.MinBytes, req.MaxBytes, req.MaxRecords, req.BatchSize = 3000, 1, 1<<20, 500, 500
	req.Topics = []kmsg.ShareFetchRequestTopic{{TopicID: m.topic, Partitions: []kmsg.ShareFetchRequestTopicPartition{{}}}}
	for _, change := range changes {
		change(req)
	}
	return req
}

func (m *shareMember) fetch(changes ...func(*shareFetch)) { m.ask(m.request(changes...)) }

// fetchReleased notes the first answer that has records. A broker releases those of a closed session in the background,
// and no response tells when it has. The wait is shorter than the records' locks.
func (m *shareMember) fetchReleased() {
	eventually("the released records of "+m.group, func() error {
		resp := must[*kmsg.ShareFetchResponse](m.conn, m.version, m.request(briefly))
		mustCode("fetch", resp.ErrorCode)
		m.epoch++
		if len(resp.Topics) == 0 || len(resp.Topics[0].Partitions[0].AcquiredRecords) == 0 {
			return fmt.Errorf("none in %d fetches", m.epoch)
		}
		m.x.note("the released records", resp, 0, nil)
		return nil
	})
}

// briefly is for a fetch that is expected to find nothing.
func briefly(req *shareFetch) { req.MaxWaitMillis = 100 }

func atMost(records int32) func(*shareFetch) {
	return func(req *shareFetch) { req.MaxRecords, req.BatchSize = records, records }
}

// exactly uses the acquire mode record_limit.
func exactly(records int32) func(*shareFetch) {
	return func(req *shareFetch) { req.MaxRecords, req.BatchSize, req.ShareAcquireMode = records, records, 1 }
}

func inEpoch(epoch int32) func(*shareFetch) {
	return func(req *shareFetch) { req.ShareSessionEpoch = epoch }
}

func acknowledging(acks ...shareAck) func(*shareFetch) {
	return func(req *shareFetch) {
		p := &req.Topics[0].Partitions[0]
		for _, a := range acks {
			p.AcknowledgementBatches = append(p.AcknowledgementBatches,
				kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch(a))
		}
	}
}

func (m *shareMember) acknowledgement(acks ...shareAck) *kmsg.ShareAcknowledgeRequest {
	req := &kmsg.ShareAcknowledgeRequest{GroupID: &m.group, MemberID: &m.id, ShareSessionEpoch: m.epoch}
	if len(acks) > 0 {
		req.Topics = []kmsg.ShareAcknowledgeRequestTopic{{
			TopicID: m.topic, Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{{AcknowledgementBatches: acks}},
		}}
	}
	return req
}

func (m *shareMember) acknowledge(acks ...shareAck) { m.ask(m.acknowledgement(acks...)) }

// awaitLag waits for the group's lag. The start offset is not compared, because Apache Kafka stores
// it one acknowledgement late.
func (m *shareMember) awaitLag(lag int64) {
	req := shareOffsets(m.group, m.group, 0)
	eventually("the lag of "+m.group, func() error {
		g := must[*kmsg.DescribeShareGroupOffsetsResponse](m.x, 1, req).Groups[0]
		if err := kerr.ErrorForCode(g.ErrorCode); err != nil {
			return err
		}
		if p := g.Topics[0].Partitions[0]; p.Lag != lag {
			return fmt.Errorf("%d from offset %d, want %d", p.Lag, p.StartOffset, lag)
		}
		return nil
	})
}

// drain fetches until it holds the record at an offset, and notes all that it has acquired, without
// transaction markers. Apache Kafka takes several fetches where ottla may take one.
func (m *shareMember) drain(last int64) {
	var held []int64
	eventually("the records of "+m.group, func() error {
		resp := must[*kmsg.ShareFetchResponse](m.conn, m.version, m.request(briefly))
		m.epoch++
		for _, t := range resp.Topics {
			p := &kmsg.FetchResponseTopicPartition{RecordBatches: t.Partitions[0].Records}
			fetched, _ := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{}, p, kgo.DefaultDecompressor(), nil)
			for _, r := range fetched.Records {
				for _, a := range t.Partitions[0].AcquiredRecords {
					if a.FirstOffset <= r.Offset && r.Offset <= a.LastOffset {
						held = append(held, r.Offset)
					}
				}
			}
		}
		if !slices.Contains(held, last) {
			return fmt.Errorf("acquired %v, error %d", held, resp.ErrorCode)
		}
		return nil
	})
	m.x.turns = append(m.x.turns, rawTurn{"the acquired records", fmt.Sprint(held)})
}

// numbered is a batch of so many records.
func numbered(records int) batch {
	values := make([]string, records)
	for i := range values {
		values[i] = fmt.Sprint(i)
	}
	return batchOf(values...)
}
