//go:build clients

package clients

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// transactionalCases are about transactions and their coordinators. They make transactional ids, and the topic that those live in.
func transactionalCases() []rawCase {
	return slices.Concat(lifeCases(), endingCases(), beginningCases(), additionCases(), markerCases(), transactionsShownCases())
}

// instance is a transactional producer as the broker knows it.
type instance struct {
	*exchange
	id       string
	producer int64
	epoch    int16
}

// passing tells whether an answer says no more than that another is still to come: Apache Kafka has clients ask again where ottla lets them wait.
func passing(code int16) bool {
	switch kerr.ErrorForCode(code) {
	case kerr.ConcurrentTransactions, kerr.CoordinatorNotAvailable, kerr.CoordinatorLoadInProgress, kerr.NotCoordinator:
		return true
	}
	return false
}

// concluded asks until the answer is about what was asked, and notes that one.
func (x *exchange) concluded(version int16, req kmsg.Request) kmsg.Response {
	var resp kmsg.Response
	var leftOver int
	var failed error
	x.patiently("an answer to "+kmsg.NameForKey(req.Key()), func() error {
		if resp, leftOver, failed = x.call(version, req); failed != nil {
			return nil // noted below
		}
		if code := firstCode(resp); passing(code) {
			time.Sleep(5 * time.Millisecond)
			return kerr.ErrorForCode(code)
		}
		return nil
	})
	x.note(fmt.Sprintf("%s v%d %s", kmsg.NameForKey(req.Key()), version, x.known.render(req)), resp, leftOver, failed)
	return resp
}

// firstCode is the error that tells whether an answer is passing.
func firstCode(resp kmsg.Response) int16 {
	switch r := resp.(type) {
	case *kmsg.InitProducerIDResponse:
		return r.ErrorCode
	case *kmsg.EndTxnResponse:
		return r.ErrorCode
	case *kmsg.AddOffsetsToTxnResponse:
		return r.ErrorCode
	case *kmsg.ListTransactionsResponse:
		return r.ErrorCode
	case *kmsg.DescribeTransactionsResponse:
		return r.TransactionStates[0].ErrorCode
	case *kmsg.AddPartitionsToTxnResponse:
		if len(r.Topics) > 0 {
			return r.Topics[0].Partitions[0].ErrorCode
		}
		if len(r.Transactions) > 0 && len(r.Transactions[0].Topics) > 0 {
			return r.Transactions[0].Topics[0].Partitions[0].ErrorCode
		}
	case *kmsg.TxnOffsetCommitResponse:
		if len(r.Topics) > 0 && len(r.Topics[0].Partitions) > 0 {
			return r.Topics[0].Partitions[0].ErrorCode
		}
	case *kmsg.ProduceResponse:
		if len(r.Topics) > 0 && len(r.Topics[0].Partitions) > 0 {
			return r.Topics[0].Partitions[0].ErrorCode
		}
	}
	return 0
}

func initOf(id string) *kmsg.InitProducerIDRequest {
	req := kmsg.NewPtrInitProducerIDRequest()
	req.TransactionalID, req.TransactionTimeoutMillis = &id, 60_000
	return req
}

// transact is a new instance of a transactional producer. Apache Kafka creates the topic of transactions when first asked for a coordinator.
func (x *exchange) transact(id string) *instance {
	find := kmsg.NewPtrFindCoordinatorRequest()
	find.CoordinatorKey, find.CoordinatorType = id, 1
	x.patiently(id+" has a coordinator", func() error {
		return kerr.ErrorForCode(must[*kmsg.FindCoordinatorResponse](x, 1, find).ErrorCode)
	})
	i := &instance{exchange: x, id: id}
	x.patiently(id+" has a producer id", func() error {
		r := must[*kmsg.InitProducerIDResponse](x, 4, initOf(id))
		i.producer, i.epoch = r.ProducerID, r.ProducerEpoch
		if passing(r.ErrorCode) {
			time.Sleep(5 * time.Millisecond)
		}
		return kerr.ErrorForCode(r.ErrorCode)
	})
	x.known.producer(i.producer, "PID("+id+")")
	return i
}

func (i *instance) end(version int16, epoch int16, commit bool) *kmsg.EndTxnResponse {
	req := kmsg.NewPtrEndTxnRequest()
	req.TransactionalID, req.ProducerID, req.ProducerEpoch, req.Commit = i.id, i.producer, epoch, commit
	resp, _ := i.concluded(version, req).(*kmsg.EndTxnResponse)
	return resp
}

func (i *instance) additionOf(epoch int16, topic string, partitions ...int32) *kmsg.AddPartitionsToTxnRequest {
	req := kmsg.NewPtrAddPartitionsToTxnRequest()
	req.TransactionalID, req.ProducerID, req.ProducerEpoch = i.id, i.producer, epoch
	req.Topics = []kmsg.AddPartitionsToTxnRequestTopic{{Topic: topic, Partitions: partitions}}
	return req
}

func (i *instance) produce(version int16, topic string, id [16]byte, partition int32, epoch int16, sequence int32) {
	req := produceOf(topic, id, partition, batchOf("v").from(i.producer, epoch, sequence).with(func(b *batch) { b.attributes |= 0x10 }).bytes())
	req.TransactionID = &i.id
	i.concluded(version, req)
}

// seen is what consumers of either kind find, when the partition has as many records as it will have, markers included.
func (x *exchange) seen(topic string, id [16]byte, end int64) {
	x.patiently("the end of "+topic, func() error {
		r := must[*kmsg.ListOffsetsResponse](x, 5, listOf(topic, -1))
		if got := r.Topics[0].Partitions[0].Offset; got < end {
			time.Sleep(5 * time.Millisecond)
			return fmt.Errorf("%d of %d", got, end)
		}
		return nil
	})
	for _, isolation := range []int8{0, 1} {
		x.ask(11, fetching(topic, id, func(r *kmsg.FetchRequest, _ *kmsg.FetchRequestTopicPartition) { r.IsolationLevel = isolation }))
		list := listOf(topic, -1)
		list.IsolationLevel = isolation
		x.ask(5, list)
	}
}

// lifeCases are whole transactions, in every version of EndTxn.
func lifeCases() []rawCase {
	return each(26, 0, "transaction: life", func(x *exchange, v int16) {
		topic := fmt.Sprint("tx-life-", v)
		id := x.topic(topic, 1, oneSegment)
		i := x.transact(topic)
		epoch, end := i.epoch, int64(0)
		for n, commit := range []bool{true, false, false, true} {
			produce := int16(12)
			if v < 5 {
				i.concluded(min(v, 3), i.additionOf(epoch, topic, 0))
				produce = 9
			}
			sequence := int32(0)
			if v < 5 {
				sequence = int32(n)
			}
			i.produce(produce, topic, id, 0, epoch, sequence)
			x.seen(topic, id, end+1)
			if r := i.end(v, epoch, commit); r != nil && v >= 5 {
				epoch = r.ProducerEpoch
			}
			end += 2
			x.seen(topic, id, end)
		}
	})
}

// endingCases end transactions that are in every state, with the epoch of now and the one before.
func endingCases() []rawCase {
	var cases []rawCase
	for _, v := range []int16{3, 5} {
		for _, state := range []string{"Empty", "CompleteCommit", "CompleteAbort"} {
			for _, commit := range []bool{true, false} {
				for back := range int16(3) {
					cases = append(cases, rawCase{fmt.Sprintf("end a transaction: %s, commit %v, %d epochs ago, as of version %d", state, commit, back, v), func(x *exchange) {
						topic := fmt.Sprintf("tx-end-%s-%v-%d-%d", state, commit, back, v)
						x.topic(topic, 1)
						i := x.transact(topic)
						epoch := i.epoch
						if state != "Empty" {
							i.concluded(3, i.additionOf(epoch, topic, 0))
							if r := i.end(v, epoch, state == "CompleteCommit"); r != nil && v >= 5 {
								epoch = r.ProducerEpoch
							}
							i.awaitState(state)
						}
						i.end(v, epoch-back, commit)
						i.end(v, epoch+1, commit)
					}})
				}
			}
		}
	}
	return cases
}

func (i *instance) awaitState(state string) {
	req := kmsg.NewPtrDescribeTransactionsRequest()
	req.TransactionalIDs = []string{i.id}
	i.patiently(i.id+" is "+state, func() error {
		if s := must[*kmsg.DescribeTransactionsResponse](i.exchange, 0, req).TransactionStates[0]; s.State != state {
			time.Sleep(5 * time.Millisecond)
			return errors.New(s.State)
		}
		return nil
	})
}

// beginningCases are producers that begin, and begin again.
func beginningCases() []rawCase {
	known := func(i *instance, epoch int16) *kmsg.InitProducerIDRequest {
		req := initOf(i.id)
		req.ProducerID, req.ProducerEpoch = i.producer, epoch
		return req
	}
	return append(each(22, 0, "begin a transactional id", func(x *exchange, v int16) {
		id := fmt.Sprint("tx-begin-", v)
		x.topic(id, 1)
		i := x.transact(id)
		x.concluded(v, initOf(id))
		i.concluded(min(v, 3), i.additionOf(i.epoch, id, 0)) // by one that was shut out
		i.concluded(min(v, 3), i.additionOf(i.epoch+1, id, 0))
		x.concluded(v, initOf(id))
		i.end(min(v, 4), i.epoch+1, true)
		for _, timeout := range []int32{0, -1, 900_000, 900_001} {
			req := initOf(id)
			req.TransactionTimeoutMillis = timeout
			x.concluded(v, req)
		}
	}), rawCase{"begin a transactional id: again, with what it has", func(x *exchange) {
		i := x.transact("tx-again")
		x.concluded(4, known(i, i.epoch))
		x.concluded(4, known(i, i.epoch))
		x.concluded(4, known(i, i.epoch+1))
		x.concluded(4, known(i, i.epoch))
		x.concluded(4, initOf(i.id))
		x.concluded(4, known(i, i.epoch+1))
		x.concluded(4, known(i, i.epoch+2))
		i.producer += 1000
		x.concluded(4, known(i, i.epoch+3))
		x.concluded(4, known(&instance{id: "tx-again-unknown", producer: i.producer}, 0))
	}})
}

// additionCases add partitions, or ask whether they were.
func additionCases() []rawCase {
	cases := each(24, 0, "add partitions", func(x *exchange, v int16) {
		topic := fmt.Sprint("tx-add-", v)
		x.topic(topic, 3)
		i := x.transact(topic)
		ask := func(req *kmsg.AddPartitionsToTxnRequest, verify bool) {
			t := kmsg.AddPartitionsToTxnRequestTransaction{TransactionalID: req.TransactionalID, ProducerID: req.ProducerID, ProducerEpoch: req.ProducerEpoch, VerifyOnly: verify}
			for _, topic := range req.Topics {
				t.Topics = append(t.Topics, kmsg.AddPartitionsToTxnRequestTransactionTopic{Topic: topic.Topic, Partitions: topic.Partitions})
			}
			req.Transactions = append(req.Transactions, t)
			x.concluded(v, req)
		}
		for _, verify := range []bool{true, false} {
			if verify && v < 4 {
				continue
			}
			ask(i.additionOf(i.epoch, topic, 0, 1), verify)
			ask(i.additionOf(i.epoch, topic, 1, 2), verify)
			ask(i.additionOf(i.epoch, topic, 0), true)
			ask(i.additionOf(i.epoch, topic, 3), verify)
			ask(i.additionOf(i.epoch, "never-created", 0), verify)
			ask(i.additionOf(i.epoch+1, topic, 0), verify)
			ask(i.additionOf(i.epoch-1, topic, 0), verify)
			ask((&instance{id: i.id, producer: i.producer + 999}).additionOf(0, topic, 0), verify)
			ask((&instance{id: "tx-add-unknown", producer: i.producer}).additionOf(0, topic, 0), verify)
			ask((&instance{producer: i.producer}).additionOf(0, topic, 0), verify)
		}
	})
	return append(cases, each(25, 0, "add offsets", func(x *exchange, v int16) {
		x.coordinated("tx-group")
		i := x.transact(fmt.Sprint("tx-offsets-", v))
		for _, c := range []struct {
			id    string
			epoch int16
		}{{i.id, i.epoch}, {i.id, i.epoch}, {i.id, i.epoch + 1}, {"tx-offsets-unknown", 0}, {"", 0}} {
			req := kmsg.NewPtrAddOffsetsToTxnRequest()
			req.TransactionalID, req.ProducerID, req.ProducerEpoch, req.Group = c.id, i.producer, c.epoch, "tx-group"
			x.concluded(v, req)
		}
		i.end(3, i.epoch, true)
	})...)
}

// markerCases are an administrator's: of partitions with a transaction, and without.
func markerCases() []rawCase {
	return each(27, 1, "write markers", func(x *exchange, v int16) {
		topic := fmt.Sprint("tx-markers-", v)
		id := x.topic(topic, 2, oneSegment)
		i := x.transact(topic)
		i.concluded(3, i.additionOf(i.epoch, topic, 0))
		i.produce(9, topic, id, 0, i.epoch, 0)
		write := func(topic string, partition int32, epoch int16, coordinator int32, version int8) {
			m := kmsg.NewWriteTxnMarkersRequestMarker()
			m.ProducerID, m.ProducerEpoch, m.CoordinatorEpoch, m.TransactionVersion = i.producer, epoch, coordinator, version
			m.Topics = []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: topic, Partitions: []int32{partition}}}
			req := kmsg.NewPtrWriteTxnMarkersRequest()
			req.Markers = append(req.Markers, m)
			x.ask(v, req)
		}
		write(topic, 7, i.epoch, 0, 0)
		write("never-created", 0, i.epoch, 0, 0)
		write(topic, 1, i.epoch, 0, 0) // where it has written nothing
		if v >= 2 {
			write(topic, 0, i.epoch, 0, 2)
		}
		write(topic, 0, i.epoch, 5, 0)
		x.seen(topic, id, 2)
		write(topic, 0, i.epoch, 4, 0)
		write(topic, 0, i.epoch+1, 5, 2)
		write(topic, 0, i.epoch, 5, 0)
		x.ask(v, kmsg.NewPtrWriteTxnMarkersRequest())
	})
}

// transactionsShownCases list and describe.
func transactionsShownCases() []rawCase {
	return append(each(66, 0, "list transactions", func(x *exchange, v int16) {
		id := fmt.Sprint("tx-list-", v)
		x.topic(id, 1)
		i := x.transact(id)
		ask := func(f func(*kmsg.ListTransactionsRequest)) {
			req := kmsg.NewPtrListTransactionsRequest()
			req.ProducerIDFilters = []int64{i.producer}
			f(req)
			x.concluded(v, req)
		}
		for range 2 {
			ask(func(*kmsg.ListTransactionsRequest) {})
			for _, states := range [][]string{{"Empty"}, {"Ongoing", "Empty"}, {"CompleteAbort"}, {"ongoing"}, {"Odd"}, {"Odd", "Ongoing"}, {"Dead"}, {"PrepareEpochFence"}, {""}} {
				ask(func(r *kmsg.ListTransactionsRequest) { r.StateFilters = states })
			}
			for _, duration := range []int64{0, 100_000, math.MaxInt64, -5} {
				ask(func(r *kmsg.ListTransactionsRequest) { r.DurationFilterMillis = duration })
			}
			for _, like := range []string{"", "tx-list", "tx-list.*", "list", ".*", "(", "TX.*", "tx-list-[0-9]"} {
				ask(func(r *kmsg.ListTransactionsRequest) { r.TransactionalIDPattern = &like })
			}
			i.concluded(3, i.additionOf(i.epoch, id, 0))
		}
	}), rawCase{"describe transactions", func(x *exchange) {
		x.topic("tx-shown", 3)
		i := x.transact("tx-shown")
		ask := func(ids ...string) {
			req := kmsg.NewPtrDescribeTransactionsRequest()
			req.TransactionalIDs = ids
			x.concluded(0, req)
		}
		ask(i.id, "tx-absent", "", i.id)
		i.concluded(3, i.additionOf(i.epoch, "tx-shown", 1))
		ask(i.id)
		i.end(3, i.epoch, false)
		i.awaitState("CompleteAbort")
		ask(i.id)
	}})
}

// oneSegment keeps Kafka from rolling between a record with an old timestamp and its marker, which ends a fetch there.
const oneSegment = "segment.ms=9223372036854775807"
