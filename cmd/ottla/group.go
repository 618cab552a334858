package main

import (
	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/admin/groupadmin"
)

func newGroup() *cobra.Command {
	var to connection
	c := &cobra.Command{
		Use:   "group",
		Short: "Inspect and delete consumer groups, and reset their offsets",
	}
	to.flag(c)
	c.AddCommand(newGroupList(&to), newGroupDescribe(&to), newGroupExplain(&to), newGroupDelete(&to),
		newGroupResetOffsets(&to), newGroupSkip(&to))
	return c
}

func newGroupList(to *connection) *cobra.Command {
	var states, types []string
	var out output
	c := &cobra.Command{
		Use:     "list",
		Aliases: []string{"ls"},
		Short:   "List groups of all types",
		Example: `  ottla group list
  ottla group list --state Empty
  ottla group list --type consumer`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			states, err := chooseFrom(c, "state", states, "Stable", "Empty", "PreparingRebalance", "CompletingRebalance",
				"Assigning", "Reconciling", "NotReady", "Dead")
			if err != nil {
				return err
			}
			types, err := chooseFrom(c, "type", types, "classic", "consumer", "streams", "share")
			if err != nil {
				return err
			}
			cl, err := to.client(c.Context())
			if err != nil {
				return err
			}
			defer cl.Close()
			groups, err := groupadmin.ListGroups(c.Context(), cl, states, types)
			if err != nil && !admin.Unavailable(err) {
				return err
			}
			t := table{columns: []string{"name", "state", "protocol type", "coordinator", "type"}}
			for _, g := range groups {
				t.rows = append(t.rows, []any{g.Group, g.State, g.ProtocolType, g.Coordinator, g.Type})
			}
			return out.printPart(c, t, err)
		},
	}
	c.Flags().StringSliceVar(&states, "state", nil,
		"list only groups in these `STATES`: Stable, Empty, PreparingRebalance, CompletingRebalance, Assigning, "+
			"Reconciling, NotReady, Dead")
	c.Flags().StringSliceVar(&types, "type", nil, "list only groups of these `TYPES`: classic, consumer, streams, share")
	out.flag(c)
	return c
}

func newGroupDescribe(to *connection) *cobra.Command {
	var out output
	var members bool
	c := &cobra.Command{
		Use:   "describe NAME...",
		Short: "Show the committed offsets and lag of groups, or their members",
		Long: `Show each partition's committed offset, end offset and lag, and the member that it is assigned to.
LAG is in records. LAG SECONDS is the age of the first record that the group has not consumed.
A dash means that there is no value, or that it is not known. A group that has members but no
partitions, such as Kafka Connect's workers or a schema registry, has a row for each member.`,
		Example: `  ottla group describe billing
  ottla group describe billing --members`,
		Args:              cobra.MinimumNArgs(1),
		ValidArgsFunction: to.completeGroups,
		RunE: to.withClient(func(c *cobra.Command, cl *kgo.Client, names []string) error {
			lags, err := groupLags(c.Context(), cl, names...)
			if err != nil {
				return err
			}
			if members {
				return out.print(c, membersTable(lags))
			}
			unread := map[string]groupadmin.UnreadTimes{}
			for _, l := range lags {
				if unread[l.Group], err = groupadmin.FirstUnread(c.Context(), to.client, &l); err != nil {
					return err
				}
			}
			if err := printLag(c, out, lagTable(lags, unread)); err != nil || out.json() {
				return err
			}
			noteUncommitted(c, lags)
			return nil
		}),
	}
	c.Flags().BoolVar(&members, "members", false, "show the members instead of the partitions")
	out.flag(c)
	return c
}

func membersTable(lags []kadm.DescribedGroupLag) table {
	t := table{columns: []string{"group", "member", "instance", "client", "host", "partitions"}}
	for _, l := range lags {
		owned := map[string]int{}
		for _, p := range l.Lag.Sorted() {
			if p.Member != nil {
				owned[p.Member.MemberID]++
			}
		}
		for _, m := range l.Members {
			// The assignment is unknown in other protocols, such as Kafka Connect's.
			partitions := knownIf(l.ProtocolType == "consumer" || l.ProtocolType == "streams", owned[m.MemberID])
			t.rows = append(t.rows, []any{l.Group, m.MemberID, optional(m.InstanceID), m.ClientID, m.ClientHost, partitions})
		}
	}
	return t
}

// optional is a table cell: the value, or nil.
func optional[T any](s *T) any {
	if s == nil {
		return nil
	}
	return *s
}

func newGroupDelete(to *connection) *cobra.Command {
	return &cobra.Command{
		Use:               "delete NAME...",
		Aliases:           []string{"rm"},
		Short:             "Delete groups and their committed offsets",
		Long:              `Delete groups and their committed offsets. A group with active members cannot be deleted.`,
		Example:           `  ottla group delete billing`,
		Args:              cobra.MinimumNArgs(1),
		ValidArgsFunction: to.completeGroups,
		RunE: to.withClient(func(c *cobra.Command, cl *kgo.Client, names []string) error {
			rs, err := kadm.NewClient(cl).DeleteGroups(c.Context(), names...)
			if err != nil {
				return admin.ToDelete.Group(names...).Cannot("delete group", err, "")
			}
			return joinEach(rs.Sorted(), func(r kadm.DeleteGroupResponse) error {
				return admin.ToDelete.Group(r.Group).Cannot("delete group", r.Err, r.ErrMessage)
			})
		}),
	}
}

// completeGroups offers the names of the cluster's groups to the shell.
func (f *connection) completeGroups(c *cobra.Command, _ []string, typed string) ([]string, cobra.ShellCompDirective) {
	cl, err := f.client(c.Context())
	if err != nil {
		return nil, cobra.ShellCompDirectiveError
	}
	defer cl.Close()
	groups, err := kadm.NewClient(cl).ListGroups(c.Context())
	if err != nil {
		return nil, cobra.ShellCompDirectiveError
	}
	return offer(groups.Groups(), typed)
}
