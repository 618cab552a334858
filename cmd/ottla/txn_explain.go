package main

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/admin/clusteradmin"
	"ottla/protocol"
)

func newTxnExplain(to *connection) *cobra.Command {
	var out output
	c := &cobra.Command{
		Use:   "explain ID",
		Short: "Explain a transaction's state, timeout and effect on consumers",
		Long: `Explain the transaction of a transactional id: how long it has been open, when it times out, and
how many records it holds back from read_committed consumers.`,
		Example: "  ottla txn explain checkout-1",
		Args:    cobra.ExactArgs(1),
		RunE: to.withClient(func(c *cobra.Command, cl *kgo.Client, args []string) error {
			r, missing := clusteradmin.ExplainTxn(c.Context(), kadm.NewClient(cl), args[0])
			if missing = admin.ToDescribe.Txn(args[0]).Cannot("describe transactional id", missing, ""); r == nil {
				return missing
			}
			if out.json() {
				return errors.Join(out.value(c, r), missing)
			}
			_, err := io.WriteString(c.OutOrStdout(), formatTxn(r, time.Now()))
			return errors.Join(err, missing)
		}),
	}
	out.flag(c)
	return c
}

// formatTxn writes the report as text.
func formatTxn(r *clusteradmin.TxnReport, now time.Time) string {
	var b strings.Builder
	fmt.Fprintf(&b, "Transactional id %s has producer id %d and epoch %d. Its coordinator is broker %d.\n",
		protocol.Printable(r.ID), r.Producer, r.Epoch, r.Coordinator)
	switch r.State {
	case "Empty":
		b.WriteString("Its producer has not started a transaction yet.\n")
	case "CompleteCommit":
		b.WriteString("No transaction is open. The last one was committed.\n")
	case "CompleteAbort":
		b.WriteString("No transaction is open. The last one was aborted.\n")
	case "Ongoing":
		fmt.Fprintf(&b, "A transaction has been open since %s. ", pastTime(*r.Began, now))
		if left := r.Deadline.Sub(now); left > 0 {
			fmt.Fprintf(&b, "It times out and is aborted in %s unless its producer ends it.\n", length(left))
		} else {
			b.WriteString("It has timed out and is about to be aborted.\n")
		}
	case "PrepareCommit", "PrepareAbort":
		outcome := map[string]string{"PrepareCommit": "committed", "PrepareAbort": "aborted"}[r.State]
		fmt.Fprintf(&b, "The transaction that started at %s is being %s. The partitions below are waiting for "+
			"its marker.\n", pastTime(*r.Began, now), outcome)
	default:
		fmt.Fprintf(&b, "Its state is %s.\n", protocol.Printable(r.State))
	}
	writeTxnPartitions(&b, r, now)
	return b.String()
}

func writeTxnPartitions(b *strings.Builder, r *clusteradmin.TxnReport, now time.Time) {
	if len(r.Partitions) == 0 {
		return
	}
	b.WriteString("\nPartitions:\n")
	for _, p := range r.Partitions {
		fmt.Fprintf(b, "  %s-%d: ", p.Topic, p.Partition)
		if p.Error != "" {
			fmt.Fprintf(b, "unknown, because %s\n", p.Error)
			continue
		}
		if p.FirstOffset == nil {
			b.WriteString("no uncommitted records of this transaction\n")
			continue
		}
		fmt.Fprintf(b, "first offset %d, last write %s; %s held back from read_committed consumers\n",
			*p.FirstOffset, ago(now.Sub(*p.LastWritten)), count(p.HeldBack, "record"))
	}
	holdsBack := slices.ContainsFunc(r.Partitions, func(p clusteradmin.TxnPartition) bool { return p.HeldBack > 0 })
	if holdsBack && r.State == "Ongoing" {
		fmt.Fprintf(b, "\nTo abort it now and fence its producer, run: ottla txn abort %s\n",
			admin.ShellName(r.ID))
	}
}
