package console

import (
	"cmp"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/admin"
	"ottla/internal/admin/clusteradmin"
	"ottla/protocol"
)

func transactionRoutes() []route {
	return []route{
		get("/console/transactions", listTransactions),
		get("/console/transaction", showTransaction),
		post("/console/transaction/abort", abortTransaction, nil),
		get("/console/transactions/hanging", listHanging),
		post("/console/transactions/hanging/abort", abortHanging, nil),
	}
}

func (r *request) renderTransactions(template string, data any) error {
	return r.render(page{Template: template, Section: "transactions", Title: "Transactions", Data: data, Tabs: []tab{
		{"Transactional ids", "/console/transactions", template == "transactions"},
		{"Hanging", "/console/transactions/hanging", template != "transactions"},
	}})
}

type transactionRow struct {
	kadm.ListedTransaction
	OpenFor    *time.Duration
	Partitions int
}

func listTransactions(r *request) error {
	listed, err := r.adm.ListTransactions(r.ctx, nil, r.chosen("state"))
	if err := r.tolerate(admin.Cannot("list transactions", err, "")); err != nil {
		return err
	}
	var open, others []transactionRow
	for _, l := range listed.Sorted() {
		if !r.matches(l.TxnID) {
			continue
		}
		if _, isOpen := clusteradmin.TxnOpenFor(&kadm.DescribedTransaction{State: l.State}, time.Now()); isOpen {
			open = append(open, transactionRow{ListedTransaction: l})
		} else {
			others = append(others, transactionRow{ListedTransaction: l})
		}
	}
	rows, byDetail := append(open, others...), r.sortsBy("open-for", "partitions")
	if byDetail { // only open transactions have these
		for some := range slices.Chunk(rows[:len(open)], groupsPerRequest) {
			if err := r.describeTransactions(some); err != nil {
				return err
			}
		}
	}
	shown := paged(r, sorted(r, rows, transactionColumns()))
	if !byDetail {
		if err := r.describeTransactions(shown.Rows); err != nil {
			return err
		}
	}
	return r.renderTransactions("transactions", shown)
}

func (r *request) describeTransactions(rows []transactionRow) error {
	if len(rows) == 0 { // without ids kadm describes all
		return nil
	}
	var ids []string
	for _, row := range rows {
		ids = append(ids, row.TxnID)
	}
	described, err := r.adm.DescribeTransactions(r.ctx, ids...)
	if err != nil {
		return admin.Cannot("describe transactions", err, "")
	}
	for i := range rows {
		row := &rows[i]
		d := described[row.TxnID]
		row.State = cmp.Or(d.State, row.State) // an id may have expired since it was listed
		if length, isOpen := clusteradmin.TxnOpenFor(&d, time.Now()); isOpen {
			row.OpenFor = &length
			d.Topics.Each(func(string, int32) { row.Partitions++ })
		}
	}
	return nil
}

func showTransaction(r *request) error {
	id := r.arg("id")
	report, err := clusteradmin.ExplainTxn(r.ctx, r.adm, id)
	if errors.Is(err, kerr.TransactionalIDNotFound) {
		return notFound("There is no transactional id %s.", protocol.Printable(id))
	}
	if report == nil {
		return admin.ToDescribe.Txn(id).Cannot("describe transactional id", err, "")
	}
	data := struct {
		*clusteradmin.TxnReport
		Shown         listing[clusteradmin.TxnPartition]
		HeldBack      int64
		OpenFor, Left time.Duration
	}{TxnReport: report, Shown: paged(r, sorted(r, report.Partitions, txnPartitionColumns()))}
	for _, p := range report.Partitions {
		data.HeldBack += max(p.HeldBack, 0)
	}
	if report.Began != nil {
		data.OpenFor, data.Left = time.Since(*report.Began), time.Until(*report.Deadline)
	}
	return r.render(page{Template: "transaction", Section: "transactions", Title: id, Data: data,
		Crumbs: []crumb{{"Transactions", "/console/transactions"}}})
}

func abortTransaction(r *request) error {
	id := r.arg("id")
	target := link("/console/transaction", "id", id)
	err := r.confirm(confirmation{
		Section: "transactions", Title: "Abort the transaction of " + protocol.Printable(id) + "?",
		Text: "The transaction that is open at that moment is aborted, and its producer is fenced: " +
			"the application has to create a new one.",
		Button: "Abort transaction", Cancel: target,
	})
	if err != nil {
		return err
	}
	if err := clusteradmin.AbortTxn(r.ctx, r.client, id); err != nil {
		return admin.ToWrite.Cannot("abort the transaction", refusal(err), "")
	}
	return r.done(target, "Aborted the transaction.")
}

type hangingRow struct {
	clusteradmin.HangingTxn
	LastWritten time.Time
}

func listHanging(r *request) error {
	found, unchecked, err := clusteradmin.FindHangingTxns(r.ctx, r.client, nil)
	if err := r.tolerate(err); err != nil {
		return err
	}
	var rows []hangingRow
	for _, h := range found {
		rows = append(rows, hangingRow{h, time.UnixMilli(h.LastTimestamp)})
	}
	return r.renderTransactions("transactions_hanging", struct {
		listing[hangingRow]
		Unchecked int
	}{paged(r, sorted(r, rows, hangingColumns())), unchecked})
}

// partitionArg returns the partition that the parameters "topic" and "partition" name.
func (r *request) partitionArg() (protocol.TopicPartition, error) {
	n, err := parseInt("The partition", r.arg("partition"), 0, math.MaxInt32)
	return protocol.TopicPartition{Topic: r.arg("topic"), Partition: int32(n)}, err
}

func abortHanging(r *request) error {
	const target = "/console/transactions/hanging"
	tp, err := r.partitionArg()
	if err != nil {
		return err
	}
	offset, err := parseInt("The offset", r.arg("offset"), 0, math.MaxInt64)
	if err != nil {
		return err
	}
	err = r.confirm(confirmation{
		Section: "transactions", Title: "Abort the hanging transaction in " + tp.String() + "?",
		Text:   "Consumers with read_committed skip its records, and can then read the records after it.",
		Button: "Abort transaction", Cancel: target,
	})
	if err != nil {
		return err
	}
	if err := clusteradmin.AbortHangingTxn(r.ctx, r.client, tp, offset); err != nil {
		return err
	}
	return r.done(target, "Aborted the transaction in %s.", tp)
}
