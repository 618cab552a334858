package main

import (
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/admin/clusteradmin"
)

func newTxn() *cobra.Command {
	var to connection
	c := &cobra.Command{
		Use:   "txn",
		Short: "List, describe, explain and abort transactions",
	}
	to.flag(c)
	c.AddCommand(newTxnList(&to), newTxnDescribe(&to), newTxnExplain(&to), newTxnAbort(&to))
	return c
}

func newTxnList(to *connection) *cobra.Command {
	var states []string
	var longer time.Duration
	var out output
	c := &cobra.Command{
		Use:     "list",
		Aliases: []string{"ls"},
		Short:   "List transactional ids and how long their transactions have been open",
		Example: `  ottla txn list
  ottla txn list --longer 1m`,
		Args: cobra.NoArgs,
		RunE: to.withClient(func(c *cobra.Command, cl *kgo.Client, _ []string) error {
			states, err := chooseFrom(c, "state", states, "Empty", "Ongoing", "PrepareCommit", "PrepareAbort",
				"CompleteCommit", "CompleteAbort", "PrepareEpochFence", "Dead")
			if err != nil {
				return err
			}
			adm := kadm.NewClient(cl)
			listed, missing := adm.ListTransactions(c.Context(), nil, states)
			if missing = admin.Cannot("list transactions", missing, ""); missing != nil && !admin.Unavailable(missing) {
				return missing
			}
			t := table{columns: []string{"id", "state", "open for seconds", "partitions", "producer", "coordinator"}}
			if len(listed) == 0 {
				return out.printPart(c, t, missing)
			}
			all, err := adm.DescribeTransactions(c.Context(), listed.TransactionalIDs()...)
			if err != nil {
				return err
			}
			for _, d := range all.Sorted() {
				open, isOpen := clusteradmin.TxnOpenFor(&d, time.Now())
				if d.Err != nil || longer > 0 && (!isOpen || open < longer) {
					continue // it is gone since, or not asked for
				}
				seconds := knownIf(isOpen, float64(open.Milliseconds())/1000) // Seconds can give 3.8529999999999998
				t.rows = append(t.rows, []any{d.TxnID, d.State, seconds, len(d.Topics.Sorted()), d.ProducerID, d.Coordinator})
			}
			return out.printPart(c, t, missing)
		}),
	}
	c.Flags().StringSliceVar(&states, "state", nil,
		"list only ids in these `STATES`: Empty, Ongoing, PrepareCommit, PrepareAbort, CompleteCommit, "+
			"CompleteAbort")
	c.Flags().DurationVar(&longer, "longer", 0, "list only transactions that have been open for longer than this")
	out.flag(c)
	return c
}

func newTxnDescribe(to *connection) *cobra.Command {
	var out output
	c := &cobra.Command{
		Use:   "describe ID...",
		Short: "Show the partitions of open transactions",
		Long: `Show the partitions of each transactional id's open transaction. FIRST OFFSET is the transaction's
first record in the partition. HELD BACK is the number of records, of any producer, that
read_committed consumers cannot read yet.`,
		Example: `  ottla txn describe checkout-1`,
		Args:    cobra.MinimumNArgs(1),
		RunE: to.withClient(func(c *cobra.Command, cl *kgo.Client, ids []string) error {
			t := table{columns: []string{"id", "state", "topic", "partition", "first offset", "held back"}}
			var missing error
			for _, id := range ids {
				s, err := clusteradmin.ExplainTxn(c.Context(), kadm.NewClient(cl), id)
				if err = admin.ToDescribe.Txn(id).Cannot("describe transactional id", err, ""); s == nil {
					return err
				}
				missing = errors.Join(missing, err)
				if len(s.Partitions) == 0 {
					t.rows = append(t.rows, []any{id, s.State, nil, nil, nil, nil})
				}
				for _, p := range s.Partitions {
					heldBack := knownIf(p.Error == "", p.HeldBack)
					t.rows = append(t.rows, []any{id, s.State, p.Topic, p.Partition, optional(p.FirstOffset), heldBack})
				}
			}
			return out.printPart(c, t, missing)
		}),
	}
	out.flag(c)
	return c
}

func newTxnAbort(to *connection) *cobra.Command {
	return &cobra.Command{
		Use:   "abort ID...",
		Short: "Abort open transactions and fence their producers",
		Long: `Abort the open transaction of each transactional id. This fences the id's producer, as a new
instance of it would: the application has to create a new producer.`,
		Example: `  ottla txn abort checkout-1`,
		Args:    cobra.MinimumNArgs(1),
		RunE: to.withClient(func(c *cobra.Command, cl *kgo.Client, ids []string) error {
			for _, id := range ids {
				if err := clusteradmin.AbortTxn(c.Context(), cl, id); err != nil {
					return admin.ToWrite.Txn(id).Cannot("abort the transaction of", err, "")
				}
				fmt.Fprintf(c.OutOrStdout(), "aborted the transaction of %s\n", id)
			}
			return nil
		}),
	}
}
