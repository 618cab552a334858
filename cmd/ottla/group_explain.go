package main

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/admin/clusteradmin"
	"ottla/internal/admin/groupadmin"
	"ottla/internal/admin/mirroradmin"
	"ottla/protocol"
	"ottla/protocol/handlers"
)

type explainFlags struct {
	to  *connection
	out output
}

func newGroupExplain(to *connection) *cobra.Command {
	f := explainFlags{to: to}
	c := &cobra.Command{
		Use:   "explain NAME",
		Short: "Explain a group's state, members, last rebalance and lag",
		Long: `Explain a consumer group: its state and members, which members a rebalance is waiting for, the
reason for the last rebalance, and its lag. For consumer and streams groups it also shows which
member has not yet revoked which partitions or tasks. It names an open transaction that blocks
the group or holds its offsets, and each partition that has been stuck at one offset for a minute,
with the dry run of a skip of the record there. --brokers may name any node of the cluster.

Apache Kafka does not report the details of members and rebalances, so against it the command
prints a warning, the state and the lag.`,
		Example: `  ottla group explain billing
  ottla group explain billing --output json`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: to.completeGroups,
		RunE:              to.withClient(f.run),
	}
	f.out.flag(c)
	return c
}

func (f *explainFlags) run(c *cobra.Command, cl *kgo.Client, args []string) error {
	ctx, group := c.Context(), args[0]
	lags, err := groupLags(ctx, cl, group)
	if err != nil {
		return err
	}
	unread, err := groupadmin.FirstUnread(ctx, f.to.client, &lags[0])
	if err != nil {
		return err
	}
	r := groupadmin.NewGroupReport(&lags[0], unread, time.Now())
	if r.Coordinator, err = groupadmin.ExplainGroup(ctx, cl, lags[0].Coordinator.NodeID, group); err != nil {
		warnf(c, "the details of members and rebalances are missing: %v", err)
	}
	r.Mirrored = mirroradmin.MirroredAmong(ctx, cl, slices.Sorted(maps.Keys(lags[0].Lag)))
	if r.Blocking, err = clusteradmin.BlockingTxns(ctx, cl, lags[0].Lag); err != nil {
		warnf(c, "open transactions that block the group may be missing: %v", err)
	}
	if r.OffsetTxns, err = clusteradmin.OffsetTxns(ctx, cl, r.Coordinator); err != nil {
		warnf(c, "the ids of the transactions that hold the group's offsets may be missing: %v", err)
	}
	if r.Stuck, err = r.FindStuck(ctx, cl, &lags[0], unread, time.Now()); err != nil {
		warnf(c, "stuck partitions may be missing: %v", err)
	}
	addSkipCommands(c, cl, r)
	if f.out.json() {
		return f.out.value(c, r)
	}
	_, err = io.WriteString(c.OutOrStdout(), formatGroup(r, time.Now()))
	return err
}

// formatGroup writes the report as text, with one paragraph for each subject.
func formatGroup(r *groupadmin.GroupReport, now time.Time) string {
	var b strings.Builder
	name, e := protocol.Printable(r.Group), r.Coordinator
	is, hasBeen, members := "is "+r.State, "has been "+r.State, ", with "+count(int64(r.Members), "member")
	if r.State == "Empty" {
		is, hasBeen, members = "has no members", "has had no members", ""
	}
	if e != nil && !e.Since.IsZero() {
		fmt.Fprintf(&b, "Group %s %s since %s", name, hasBeen, pastTime(e.Since, now))
	} else {
		fmt.Fprintf(&b, "Group %s %s", name, is)
	}
	rest := members + ". " + r.StateMeaning()
	fmt.Fprintln(&b, strings.TrimSpace(rest))
	if e != nil {
		writeMembers(&b, e, now)
		writeRebalance(&b, e.Rebalance, now)
		if refusal := e.Refusal; refusal != nil {
			fmt.Fprintf(&b, "\nAt %s the coordinator refused a request. %s\n", pastTime(refusal.At, now), refusal.Cause)
		}
	}
	writeLag(&b, r)
	writeStuck(&b, r.Stuck, now)
	writeBlocking(&b, r.Blocking, now)
	for _, t := range r.OffsetTxns {
		fmt.Fprintf(&b, "\nAn open transaction of %s holds the group's offsets in %s. Consumers cannot start to read "+
			"there until it ends.\n", txnOwner(t.ID, t.Producer), abridged(t.Partitions))
		writeTxnEnd(&b, t.ID, t.Began, t.Deadline, now)
	}
	for _, line := range mirroradmin.ExplainMirrored(r.Mirrored) {
		fmt.Fprintf(&b, "\n%s\n", line)
	}
	return b.String()
}

func writeMembers(b *strings.Builder, e *handlers.GroupExplanation, now time.Time) {
	awaited := slices.DeleteFunc(slices.Clone(e.Members), func(m handlers.ExplainedMember) bool { return !m.Awaited })
	deadline := ""
	if r := e.Rebalance; r != nil && !r.Deadline.IsZero() {
		deadline = fmt.Sprintf("%s (in %s)", clock(r.Deadline), length(r.Deadline.Sub(now)))
	}
	switch {
	case len(awaited) > 0:
		fmt.Fprintf(b, "\nThe rebalance is waiting for %d of %s:\n", len(awaited), count(int64(len(e.Members)), "member"))
		for _, m := range awaited {
			writeMember(b, &m, now)
		}
		if deadline == "" {
			return
		}
		fmt.Fprintf(b, "Members that have not responded by %s are removed from the group.\n", deadline)
		static := func(m handlers.ExplainedMember) bool { return m.InstanceID != nil }
		if (e.Type == "" || e.Type == "classic") && slices.ContainsFunc(awaited, static) {
			b.WriteString("A static member stays until its session times out.\n") // KIP-345
		}
	case len(e.Members) > 0:
		if e.Type == "" || e.Type == "classic" {
			fmt.Fprintf(b, "\nMembers in generation %d:\n", e.Generation)
		} else {
			fmt.Fprintf(b, "\nMembers of this %s group in epoch %d:\n", e.Type, e.Generation)
		}
		for _, m := range e.Members {
			writeMember(b, &m, now)
		}
		if deadline != "" && e.State == "PreparingRebalance" {
			fmt.Fprintf(b, "All have joined. The coordinator waits for more members until at least %s.\n", deadline)
		}
	}
}

func writeMember(b *strings.Builder, m *handlers.ExplainedMember, now time.Time) {
	fmt.Fprintf(b, "  %s, client %q at %s", protocol.Printable(m.ID), m.ClientID, strings.TrimPrefix(m.Host, "/"))
	if m.InstanceID != nil {
		fmt.Fprintf(b, ", instance %q", *m.InstanceID)
	}
	if !m.Joined.IsZero() {
		fmt.Fprintf(b, ", joined %s", pastTime(m.Joined, now))
	}
	b.WriteString("\n")
	p := m.Pending
	if p == nil {
		return
	}
	if len(p.Revoking) > 0 {
		fmt.Fprintf(b, "    has not yet revoked %s", abridged(p.Revoking))
		if !p.Since.IsZero() {
			fmt.Fprintf(b, ", since %s", pastTime(p.Since, now))
		}
		b.WriteString("\n")
	}
	if len(p.Awaiting) > 0 {
		fmt.Fprintf(b, "    is waiting for %s\n", abridged(p.Awaiting))
	}
}

// abridged lists the first ten names. The JSON output has all.
func abridged(names []string) string {
	const most = 10
	text := protocol.Printable(strings.Join(names[:min(len(names), most)], ", "))
	if len(names) > most {
		text += fmt.Sprintf(" and %d more", len(names)-most)
	}
	return text
}

func writeRebalance(b *strings.Builder, r *handlers.ExplainedRebalance, now time.Time) {
	if r == nil {
		b.WriteString("\nThe group has not rebalanced since this broker became its coordinator.\n")
		return
	}
	if r.Ended.IsZero() {
		fmt.Fprintf(b, "\nThe current rebalance started at %s.", pastTime(r.Began, now))
	} else {
		fmt.Fprintf(b, "\nThe last rebalance started at %s and took %s.", pastTime(r.Began, now),
			length(r.Ended.Sub(r.Began)))
	}
	// The reason is in Kafka's wording or a client's, and some end in a period.
	fmt.Fprintf(b, " Reason: %s.\n", protocol.Printable(strings.TrimSuffix(r.Reason, ".")))
}

func writeLag(b *strings.Builder, r *groupadmin.GroupReport) {
	if r.UnknownPartitions > 0 {
		fmt.Fprintf(b, "\nThe lag is unknown in %s, for which no leader reported offsets.\n",
			count(int64(r.UnknownPartitions), "partition"))
	}
	worst := r.FurthestBehind
	if worst == nil {
		if r.UnknownPartitions == 0 {
			b.WriteString("\nThe group has no lag.\n")
		}
		return
	}
	fmt.Fprintf(b, "\nThe lag is %s", count(r.Lag, "record"))
	if r.LagSeconds != nil {
		fmt.Fprintf(b, ", or %s in time", length(time.Duration(*r.LagSeconds*float64(time.Second))))
	}
	fmt.Fprintf(b, ". Partition %s-%d is furthest behind, by %s.\n", worst.Topic, worst.Partition,
		count(worst.Lag, "record"))
	if note := r.UncommittedNote(); note != "" {
		fmt.Fprintln(b, note)
	}
}

// writeBlocking writes a paragraph for each transaction.
func writeBlocking(b *strings.Builder, blocking []groupadmin.BlockingTxn, now time.Time) {
	partitions, held := map[int64][]string{}, map[int64]int64{}
	for _, t := range blocking {
		partitions[t.Producer] = append(partitions[t.Producer], admin.PartitionName(t.Topic, t.Partition))
		held[t.Producer] += t.HeldBack
	}
	for _, t := range blocking {
		names := partitions[t.Producer]
		if names == nil {
			continue
		}
		delete(partitions, t.Producer)
		fmt.Fprintf(b, "\nAn open transaction of %s holds back %s in %s from consumers with "+
			"isolation.level=read_committed.\n", txnOwner(t.ID, t.Producer), count(held[t.Producer], "record"),
			abridged(names))
		writeTxnEnd(b, t.ID, t.Began, t.Deadline, now)
	}
}

func txnOwner(id string, producer int64) string {
	if id == "" {
		return fmt.Sprint("producer ", producer)
	}
	return protocol.Printable(id)
}

// writeTxnEnd says when a transaction ends by itself, and how to end it sooner.
func writeTxnEnd(b *strings.Builder, id string, began, deadline *time.Time, now time.Time) {
	if began == nil {
		b.WriteString("Its coordinator does not report it as open, or you may not describe its id.\n")
		return
	}
	fmt.Fprintf(b, "It began at %s, and times out in %s. To end it now, run `ottla txn abort %s`.\n",
		pastTime(*began, now), length(deadline.Sub(now)), admin.ShellName(id))
}

// pastTime is "2026-01-02T11:59:00Z (1m0s ago)".
func pastTime(t, now time.Time) string { return fmt.Sprintf("%s (%s)", clock(t), ago(now.Sub(t))) }

func clock(t time.Time) string { return t.UTC().Format(time.RFC3339) }

func ago(d time.Duration) string { return length(d) + " ago" }

// length is a duration with the two units that matter.
func length(d time.Duration) string {
	switch d = max(d, 0); {
	case d < 10*time.Second:
		return d.Round(time.Millisecond).String()
	case d < time.Hour:
		return d.Round(time.Second).String()
	case d < 48*time.Hour:
		return fmt.Sprintf("%dh%dm", int(d.Hours()), int(d.Minutes())%60)
	}
	return fmt.Sprintf("%dd%dh", int(d.Hours())/24, int(d.Hours())%24)
}
