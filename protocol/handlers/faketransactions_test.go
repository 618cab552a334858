package handlers

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol"
)

// fakeTransactions are coordinators of transactions to whom all is well.
type fakeTransactions struct{}

// transacts gives a broker coordinators of transactions, and serves their keys.
func (b *broker) transacts() {
	o := b.Options
	o.Transactions = fakeTransactions{}
	b.Handlers = New(o)
}

// newBrokerFor is a broker that serves a row of the table.
func newBrokerFor(t testing.TB, r *row) *broker {
	b := newBroker(t)
	if r.key == 78 || r.key == 79 {
		b.deliverShares(&fakeShares{})
	}
	if r.needs != nil && !r.needs(&b.Options) {
		b.transacts()
	}
	if r.key == 88 || r.key == 89 {
		b.enableStreams()
	}
	if r.key == 76 || r.key == 77 || r.key >= 90 && r.key <= 92 {
		b.enableShareGroups()
	}
	return b
}

func (fakeTransactions) Submit(_ protocol.Client, req kmsg.Request, done func(kmsg.Response)) {
	resp := req.ResponseKind()
	if l, ok := resp.(*kmsg.ListTransactionsResponse); ok {
		l.TransactionStates = []kmsg.ListTransactionsResponseTransactionState{{TransactionalID: "tx"}}
	}
	go done(resp)
}

func (fakeTransactions) AddOrVerify(e Verification, done func([]error)) {
	go done(make([]error, len(e.Partitions)))
}
