package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/admin/groupadmin"
	"ottla/protocol"
)

// groupLags describes groups in the order of their names. It fails if one of them does not exist.
func groupLags(ctx context.Context, cl *kgo.Client, names ...string) ([]kadm.DescribedGroupLag, error) {
	lags, err := groupadmin.GroupLags(ctx, cl, names...)
	if err != nil {
		return nil, admin.Cannot("describe groups", err, "")
	}
	return lags, joinEach(lags, func(l kadm.DescribedGroupLag) error {
		return admin.ToDescribe.Group(l.Group).Cannot("describe group", l.Error(), "")
	})
}

// lagTable has one row for each partition, and for each member of a group without assigned partitions.
// A value that is not known is nil.
func lagTable(lags []kadm.DescribedGroupLag, unread map[string]groupadmin.UnreadTimes) table {
	t := table{columns: []string{
		"group", "topic", "partition", "committed", "end", "lag", "lag seconds", "member", "client", "host",
	}}
	now := time.Now()
	for _, l := range lags {
		if len(l.Lag) == 0 || groupadmin.HasOtherProtocol(l.ProtocolType) {
			for _, m := range l.Members {
				t.rows = append(t.rows,
					[]any{l.Group, nil, nil, nil, nil, nil, nil, m.MemberID, m.ClientID, m.ClientHost})
			}
		}
		for _, p := range l.Lag.Sorted() {
			committed := knownIf(p.Commit.At >= 0, p.Commit.At)
			end := knownIf(p.End.Err == nil, p.End.Offset)
			lag := knownIf(p.Lag >= 0, p.Lag)
			var member, client, host any
			if p.Member != nil {
				member, client, host = p.Member.MemberID, p.Member.ClientID, p.Member.ClientHost
			}
			seconds := optional(unread[l.Group].LagSeconds(&p, now))
			t.rows = append(t.rows, []any{l.Group, p.Topic, p.Partition, committed, end, lag, seconds, member, client, host})
		}
	}
	return t
}

// printLag prints a lagTable. JSON has only the rows of partitions, because scripts rely on a topic in each.
func printLag(c *cobra.Command, out output, t table) error {
	if all := len(t.rows); out.json() {
		topic := slices.Index(t.columns, "topic")
		if t.rows = slices.DeleteFunc(t.rows, func(row []any) bool { return row[topic] == nil }); len(t.rows) < all {
			warnf(c, "members without partitions are left out; --members lists them")
		}
	}
	return out.print(c, t)
}

// noteUncommitted says why the metrics show less lag. It uses standard error, so that the output stays a table.
func noteUncommitted(c *cobra.Command, lags []kadm.DescribedGroupLag) {
	for _, l := range lags {
		if note := groupadmin.NewGroupReport(&l, nil, time.Now()).UncommittedNote(); note != "" {
			fmt.Fprintf(c.ErrOrStderr(), "\nGroup %s: %s\n", protocol.Printable(l.Group), note)
		}
	}
}
