//go:build faults

package faults

import (
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/integration/faults/history"
	"ottla/log/batch"
	"ottla/protocol"
)

// A share consumer is the suite's own binary in a process of its own, so that it can be killed and
// paused. It sends raw requests, because the checker needs to know when each one was sent and what
// exactly was confirmed.

// consumerVariable holds the consumerSpec of such a process.
const consumerVariable = "FAULTS_SHARE_CONSUMER"

type consumerSpec struct {
	Brokers    []string
	Topic      string
	Partitions int32
	Groups     []string
}

// consumerEvent is one line of a consumer's output. The deliveries of one fetch are reported before
// their acknowledgement is sent, and again, under the same Fetch, when it is answered.
type consumerEvent struct {
	Group      string
	Partition  int32
	Fetch      string
	Deliveries []history.Delivery // none: the fetch was interrupted
}

// The value of a job starts with what consumers do with it.
const (
	plainJob    = "plain"
	flakyJob    = "flaky" // released at its first delivery
	poisonJob   = "poison"
	rejectedJob = "rejected"
)

func ackFor(d history.Delivery) history.Ack {
	switch kind, _, _ := strings.Cut(d.Value, " "); {
	case kind == poisonJob, kind == flakyJob && d.Count == 1:
		return history.Release
	case kind == rejectedJob:
		return history.Reject
	}
	return history.Accept
}

// runShareConsumer consumes every partition for every group until the process is killed.
func runShareConsumer(encodedSpec string) {
	var spec consumerSpec
	if err := json.Unmarshal([]byte(encodedSpec), &spec); err != nil {
		panic(err)
	}
	var mu sync.Mutex
	out := json.NewEncoder(os.Stdout)
	report := func(e consumerEvent) {
		mu.Lock()
		defer mu.Unlock()
		if err := out.Encode(e); err != nil {
			panic(err)
		}
	}
	var sessions sync.WaitGroup
	for _, group := range spec.Groups {
		for partition := range spec.Partitions {
			sessions.Go(func() {
				for ; ; elapse(50 * time.Millisecond) {
					s := shareSession{
						group: group, partition: partition, member: protocol.NewID().String(), report: report,
					}
					fmt.Fprintln(os.Stderr, time.Now().Format(time.StampMilli), group, partition, s.run(spec))
				}
			})
		}
	}
	sessions.Wait()
}

// shareSession consumes one partition on one connection.
type shareSession struct {
	group, member string
	topic         [16]byte
	partition     int32
	conn          *rawConn
	epoch         int32
	report        func(consumerEvent)
}

// run returns the error that ended the session.
func (s *shareSession) run(spec consumerSpec) error {
	if err := s.connect(spec); err != nil {
		return err
	}
	defer s.conn.close()
	for {
		e := consumerEvent{Group: s.group, Partition: s.partition, Fetch: fmt.Sprint(s.member, s.epoch)}
		var err error
		if e.Deliveries, err = s.fetch(); err != nil {
			var refused *kerr.Error
			if !errors.As(err, &refused) {
				s.report(e)
			}
			return err
		}
		if len(e.Deliveries) > 0 {
			s.report(e)
			elapse(rand.N(20 * time.Millisecond)) // so that faults find records acquired
			if err := s.acknowledge(e); err != nil {
				return err
			}
		}
	}
}

func (s *shareSession) connect(spec consumerSpec) error {
	seed, err := dialRaw(spec.Brokers[rand.N(len(spec.Brokers))])
	if err != nil {
		return err
	}
	defer seed.close()
	leaders, err := seed.leaders(spec.Topic)
	if err != nil {
		return err
	}
	i := slices.IndexFunc(leaders, func(l leadership) bool { return slices.Contains(l.partitions, s.partition) })
	if i < 0 {
		return kerr.LeaderNotAvailable
	}
	metadata, err := seed.metadata(spec.Topic)
	if err != nil {
		return err
	}
	s.topic = metadata.Topics[0].TopicID
	s.conn, err = dialRaw(leaders[i].address)
	return err
}

func (s *shareSession) fetch() (deliveries []history.Delivery, err error) {
	req, resp := kmsg.NewPtrShareFetchRequest(), kmsg.NewPtrShareFetchResponse()
	req.Version, req.GroupID, req.MemberID, req.ShareSessionEpoch = 2, &s.group, &s.member, s.epoch
	req.MaxWaitMillis, req.MinBytes, req.MaxBytes, req.MaxRecords, req.BatchSize = 200, 1, 1<<20, 50, 50
	req.Topics = []kmsg.ShareFetchRequestTopic{{
		TopicID: s.topic, Partitions: []kmsg.ShareFetchRequestTopicPartition{{Partition: s.partition}},
	}}
	s.epoch++
	asked := time.Now().UnixNano()
	if err := s.conn.call(req, resp); err != nil {
		return nil, err
	}
	received := time.Now().UnixNano()
	if resp.ErrorCode != 0 || len(resp.Topics) == 0 || len(resp.Topics[0].Partitions) == 0 {
		return nil, kerr.ErrorForCode(resp.ErrorCode)
	}
	p := resp.Topics[0].Partitions[0]
	values := map[int64]string{}
	var h batch.Header
	for b := p.Records; batch.ParseHeader(b, &h) == nil; b = b[h.Size():] {
		if err := batch.Visit(b, 1<<24, func(r *batch.Record) bool {
			values[int64(r.Offset)] = string(r.Value)
			return true
		}); err != nil {
			panic(err)
		}
	}
	for _, r := range p.AcquiredRecords {
		for offset := r.FirstOffset; offset <= r.LastOffset; offset++ {
			deliveries = append(deliveries, history.Delivery{
				Partition: s.partition, Offset: offset, Value: values[offset], Count: r.DeliveryCount,
				Asked: asked, Received: received,
			})
		}
	}
	return deliveries, kerr.ErrorForCode(p.ErrorCode)
}

func (s *shareSession) acknowledge(e consumerEvent) error {
	p, sent := kmsg.ShareAcknowledgeRequestTopicPartition{Partition: s.partition}, time.Now().UnixNano()
	for i, d := range e.Deliveries {
		e.Deliveries[i].Ack, e.Deliveries[i].Sent = ackFor(d), sent
		p.AcknowledgementBatches = append(p.AcknowledgementBatches,
			kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch{
				FirstOffset: d.Offset, LastOffset: d.Offset, AcknowledgeTypes: []int8{int8(ackFor(d))},
			})
	}
	req, resp := kmsg.NewPtrShareAcknowledgeRequest(), kmsg.NewPtrShareAcknowledgeResponse()
	req.Version, req.GroupID, req.MemberID, req.ShareSessionEpoch = 2, &s.group, &s.member, s.epoch
	req.Topics = []kmsg.ShareAcknowledgeRequestTopic{{
		TopicID: s.topic, Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{p},
	}}
	s.epoch++
	s.report(e)
	if err := s.conn.call(req, resp); err != nil {
		return err
	}
	if resp.ErrorCode != 0 {
		return kerr.ErrorForCode(resp.ErrorCode)
	}
	outcome, err := history.OK, kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
	if errors.Is(err, kerr.InvalidRecordState) { // the lock had expired
		outcome = history.Fail
	} else if err != nil {
		return err
	}
	answered := time.Now().UnixNano()
	for i := range e.Deliveries {
		e.Deliveries[i].Outcome, e.Deliveries[i].Answered = outcome, answered
	}
	s.report(e)
	return nil
}
