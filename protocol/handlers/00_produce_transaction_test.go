package handlers

import (
	"reflect"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/log"
	"ottla/log/batch"
	"ottla/protocol"
)

// fakeVerifier is the way to coordinators that say err of every second partition.
type fakeVerifier struct {
	Transactions
	err   error
	asked []Verification
}

func (e *fakeVerifier) AddOrVerify(what Verification, done func([]error)) {
	with(func() { e.asked = append(e.asked, what) })
	errs := make([]error, len(what.Partitions))
	for i := range errs {
		if i%2 == 0 {
			errs[i] = e.err
		}
	}
	go done(errs)
}

func (e *fakeVerifier) told() (all []Verification) {
	with(func() { all = e.asked })
	return all
}

// inTransaction is a batch of producer id in a transaction.
func inTransaction(id protocol.ProducerID) []byte {
	b := batch.NewBuilder()
	b.Transactional, b.ProducerID, b.ProducerEpoch, b.BaseSequence = true, id, 3, 0
	b.Add(1, nil, []byte("x"))
	return b.Build(nil)
}

// Of a request's partitions the coordinator is asked about those whose transaction is not known, once; its answers are each partition's own.
func TestProduceAddsOrVerifiesPartitions(t *testing.T) {
	id := "tx"
	for _, v := range []int16{9, 11, 12, 13} {
		e := &fakeVerifier{err: kerr.TransactionAbortable}
		b := newBroker(t)
		b.Transactions = e
		b.p1.guard = 8
		c := b.dial(t)
		req := produceRequest(v, 1, "t", 0, inTransaction(7))
		req.TransactionID = &id
		addProduce(req, "t", 1, inTransaction(7))
		addProduce(req, "t", 2, inTransaction(7)) // led by nobody here
		resp := ask[*kmsg.ProduceResponse](c, v, req)
		want := []Verification{{TransactionalID: "tx", ProducerID: 7, ProducerEpoch: 3, Add: v >= 12,
			Partitions: []protocol.TopicPartition{{Topic: "t", Partition: 0}, {Topic: "t", Partition: 1}}}}
		if got := e.told(); !reflect.DeepEqual(got, want) {
			t.Errorf("v%d: asked %+v, want %+v", v, got, want)
		}
		first := kerr.TransactionAbortable.Code
		if v < 11 {
			first = kerr.InvalidTxnState.Code
		}
		if got := resp.Topics[0].Partitions[0].ErrorCode; got != first || b.p0.state().appends != 0 {
			t.Errorf("v%d: code %d, want %d", v, got, first)
		}
		if got := resp.Topics[1].Partitions[0].ErrorCode; got != 0 || b.p1.state().appends != 1 ||
			b.p1.state().proof != (log.AppendOptions{CallerFlushes: true, Guard: 8, TransactionV2: v >= 12}) {
			t.Errorf("v%d: code %d, appended with %+v", v, got, b.p1.state().proof)
		}
		if got := resp.Topics[2].Partitions[0].ErrorCode; got == 0 {
			t.Errorf("v%d: appended where nobody leads", v)
		}
	}
}

// Who leads a partition only when the coordinator has answered was not asked about it: the client tries that one again.
func TestAPartitionThatIsLedMeanwhile(t *testing.T) {
	id := "tx"
	b := newBroker(t)
	late := protocol.TopicIDPartition{ID: idOf("t"), Partition: 1}
	delete(b.partitions.led, late)
	b.Transactions = leadsMeanwhile{&fakeVerifier{}, func() { b.partitions.led[late] = b.p1 }}
	req := produceRequest(12, 1, "t", 0, inTransaction(7))
	req.TransactionID = &id
	addProduce(req, "t", 1, inTransaction(7))
	resp := ask[*kmsg.ProduceResponse](b.dial(t), 12, req)
	if got := resp.Topics[1].Partitions[0].ErrorCode; got != kerr.NotLeaderForPartition.Code || b.p0.state().appends != 1 || b.p1.state().appends != 0 {
		t.Errorf("code %d, %d and %d appends", got, b.p0.state().appends, b.p1.state().appends)
	}
}

// leadsMeanwhile has something happen while the coordinator is asked.
type leadsMeanwhile struct {
	Transactions
	happens func()
}

func (l leadsMeanwhile) AddOrVerify(e Verification, done func([]error)) {
	l.happens()
	l.Transactions.AddOrVerify(e, done)
}

func TestProduceAddsAndVerifiesNothing(t *testing.T) {
	id := "tx"
	for name, c := range map[string]struct {
		prepare func(*broker)
		second  protocol.ProducerID
		version int16
		asked   int
		kind    *kerr.Error
	}{
		"under way":            {func(b *broker) { b.p0.guard, b.p1.guard = 0, 0 }, 7, 11, 0, nil},
		"not to be verified":   {func(b *broker) { b.settings.Static["transaction.partition.verification.enable"] = "false" }, 7, 11, 0, nil},
		"but to be added":      {func(b *broker) { b.settings.Static["transaction.partition.verification.enable"] = "false" }, 7, 12, 1, nil},
		"two producers":        {func(*broker) {}, 8, 11, 0, kerr.InvalidProducerIDMapping},
		"without coordinators": {func(b *broker) { b.Transactions = nil }, 7, 11, 0, kerr.InvalidTxnState},
	} {
		t.Run(name, func(t *testing.T) {
			e := &fakeVerifier{}
			b := newBroker(t)
			b.Transactions = e
			c.prepare(b)
			req := produceRequest(c.version, 1, "t", 0, inTransaction(7))
			req.TransactionID = &id
			addProduce(req, "t", 1, inTransaction(c.second))
			resp := ask[*kmsg.ProduceResponse](b.dial(t), c.version, req)
			want := int16(0)
			if c.kind != nil {
				want = c.kind.Code
			}
			for _, topic := range resp.Topics {
				if got := topic.Partitions[0].ErrorCode; got != want {
					t.Errorf("code %d, want %d", got, want)
				}
			}
			if got := e.told(); len(got) != c.asked {
				t.Errorf("asked %+v", got)
			}
		})
	}
}

func TestProducersErrors(t *testing.T) {
	for _, c := range []struct {
		kind    *kerr.Error
		version int16
		want    *kerr.Error
	}{
		{kerr.ProducerFenced, 12, kerr.InvalidProducerEpoch}, {kerr.TransactionAbortable, 10, kerr.InvalidTxnState}, {kerr.TransactionAbortable, 11, kerr.TransactionAbortable},
		{kerr.ClusterAuthorizationFailed, 11, kerr.InvalidTxnState}, {kerr.NotCoordinator, 12, kerr.NotEnoughReplicas}, {kerr.ConcurrentTransactions, 11, kerr.NotEnoughReplicas},
		{kerr.ConcurrentTransactions, 12, kerr.ConcurrentTransactions}, {kerr.InvalidProducerIDMapping, 12, kerr.InvalidProducerIDMapping},
	} {
		if got := producersError(c.kind, c.version); protocol.ErrorCode(got) != c.want.Code {
			t.Errorf("%s in v%d is %v, want %s", c.kind.Message, c.version, got, c.want.Message)
		}
	}
	if producersError(nil, 12) != nil {
		t.Error("no error is one")
	}
}
