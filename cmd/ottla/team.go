package main

import (
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin/accessadmin"
	"ottla/internal/base/phrase"
	"ottla/internal/meta/team"
)

func newTeam() *cobra.Command {
	var to connection
	c := &cobra.Command{
		Use:   "team",
		Short: "Give teams a prefix that they manage themselves, within limits and rules",
		Long: `A team has all topics, groups, transactional ids, schema subjects and users whose names begin with
its prefix. Its owners manage those and their ACLs, and nothing else.`,
	}
	to.flag(c)
	c.AddCommand(newTeamList(&to), newTeamDescribe(&to), newTeamCreate(&to), newTeamAlter(&to), newTeamDelete(&to))
	return c
}

// byteCount is a number in JSON, and has a unit in a table.
type byteCount int64

func (n byteCount) String() string { return phrase.Size(int64(n)) }

// limitCell is nil for a limit that is not set.
func limitCell(bytes int64) any {
	if bytes == 0 {
		return nil
	}
	return byteCount(bytes)
}

// wordList is a list in JSON, and separated by commas in a table.
type wordList []string

func (l wordList) String() string { return strings.Join(l, ", ") }

func newTeamList(to *connection) *cobra.Command {
	var out output
	c := &cobra.Command{
		Use:     "list",
		Short:   "List the teams that you own, or all if you may describe the cluster",
		Example: "  ottla team list",
		Args:    cobra.NoArgs,
		RunE: to.withClient(func(c *cobra.Command, cl *kgo.Client, _ []string) error {
			answer, err := accessadmin.ListTeams(c.Context(), cl)
			if err != nil {
				return err
			}
			t := table{columns: []string{"team", "prefix", "owners", "topics", "partitions", "max partitions", "stored", "max bytes"}}
			for _, s := range answer.Teams {
				t.rows = append(t.rows, []any{s.Name, s.Prefix, append(wordList{}, s.Owners...), s.TopicCount,
					s.Partitions, s.PartitionLimit(), byteCount(s.Bytes), limitCell(s.MaxBytes)})
			}
			return out.print(c, t)
		}),
	}
	out.flag(c)
	return c
}

func newTeamDescribe(to *connection) *cobra.Command {
	var out output
	c := &cobra.Command{
		Use:     "describe TEAM",
		Short:   "Show a team's limits and rules, and when each of its topics was last used",
		Example: "  ottla team describe payments",
		Args:    cobra.ExactArgs(1),
		RunE: to.withClient(func(c *cobra.Command, cl *kgo.Client, args []string) error {
			s, err := accessadmin.DescribeTeam(c.Context(), cl, args[0])
			if err != nil {
				return err
			}
			if out.json() {
				return out.value(c, s)
			}
			_, err = fmt.Fprint(c.OutOrStdout(), describeTeam(s))
			return err
		}),
	}
	out.flag(c)
	return c
}

func describeTeam(s *team.Status) string {
	var text strings.Builder
	line := func(label string, value any) { fmt.Fprintf(&text, "%-14s%s\n", label, cell(value)) }
	line("team", s.Name)
	line("prefix", s.Prefix)
	if len(s.SubjectPrefixes) > 0 {
		line("subjects", wordList(s.SubjectPrefixes))
	}
	line("owners", wordList(s.Owners))
	line("partitions", fmt.Sprintf("%d of %d", s.Partitions, s.PartitionLimit()))
	stored := byteCount(s.Bytes).String()
	if s.MaxBytes > 0 {
		stored += " of " + byteCount(s.MaxBytes).String()
	}
	if s.IsFull(s.Bytes) {
		stored += ", so its topics refuse records"
	}
	line("stored", stored)
	rate := func(label string, bytes int64) {
		if bytes > 0 {
			line(label, byteCount(bytes).String()+"/s on each broker")
		}
	}
	rate("produce rate", s.ProduceRate)
	rate("fetch rate", s.FetchRate)
	for _, rule := range s.RulesInForce {
		line("rule", rule)
	}
	topics := table{columns: []string{"topic", "partitions", "last written", "last read"}}
	for _, t := range s.Topics {
		topics.rows = append(topics.rows, []any{t.Name, t.Partitions, lastUseCell(t.WrittenMs), lastUseCell(t.ReadMs)})
	}
	if len(topics.rows) > 0 {
		text.WriteString("\n" + topics.String())
	}
	return text.String()
}

func lastUseCell(ms int64) any {
	if ms == 0 {
		return nil
	}
	return time.UnixMilli(ms).UTC().Format("2006-01-02T15:04Z")
}

func newTeamDelete(to *connection) *cobra.Command {
	return &cobra.Command{
		Use:   "delete TEAM",
		Short: "Delete a team, and keep its topics, users and ACLs",
		Long: `Delete a team. Its owners lose their rights, and its limits and rules end. Its topics, users and
ACLs stay.`,
		Example: "  ottla team delete payments",
		Args:    cobra.ExactArgs(1),
		RunE: to.withClient(func(c *cobra.Command, cl *kgo.Client, args []string) error {
			s, err := accessadmin.DescribeTeam(c.Context(), cl, args[0])
			if err != nil {
				return err
			}
			if err := accessadmin.ChangeTeam(c.Context(), cl, team.TeamChange{From: &s.Team}); err != nil {
				return err
			}
			_, err = fmt.Fprintf(c.OutOrStdout(), "deleted team %s, and kept its %s\n", s.Name, phrase.Quantity(s.TopicCount, "topic"))
			return err
		}),
	}
}
