package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin/accessadmin"
	"ottla/internal/base/phrase"
	"ottla/internal/meta/team"
)

const ruleSyntax = `A RULE bounds name, partitions, replicas or a topic config with <=, >=, = (one of the values between
| signs) or ~ (a regular expression). It replaces the team's default rule for its subject.`

// teamFlags are the flags that "team create" and "team alter" share.
type teamFlags struct {
	owners, rules, subjectPrefixes   []string
	maxPartitions                    int64
	maxBytes, produceRate, fetchRate string
}

func (f *teamFlags) flag(c *cobra.Command) {
	c.Flags().StringArrayVar(&f.owners, "owner", nil, "add an owner, as `PRINCIPAL` User:NAME or Group:NAME; can be repeated")
	c.Flags().StringArrayVar(&f.rules, "rule", nil, "add a `RULE`, such as 'retention.ms<=7d'; can be repeated")
	c.Flags().StringArrayVar(&f.subjectPrefixes, "subject-prefix", nil,
		"add a `PREFIX` of schema subjects that are named after records, such as com.acme.pay.; can be repeated")
	c.Flags().Int64Var(&f.maxPartitions, "max-partitions", 0,
		fmt.Sprintf("the `NUMBER` of partitions that the team may have (default %d)", team.DefaultMaxPartitions))
	c.Flags().StringVar(&f.maxBytes, "max-bytes", "", "the `SIZE` that the team may store, counting one replica; 0 is no limit")
	c.Flags().StringVar(&f.produceRate, "produce-rate", "",
		"the `SIZE` a second that each broker takes for the team; 0 is no limit")
	c.Flags().StringVar(&f.fetchRate, "fetch-rate", "", "the `SIZE` a second that each broker sends for the team; 0 is no limit")
}

// applyTo changes what the flags name, and checks the result.
func (f *teamFlags) applyTo(c *cobra.Command, t *team.Team) error {
	t.Owners = slices.Concat(t.Owners, accessadmin.ParseOwners(f.owners))
	t.SubjectPrefixes = slices.Concat(t.SubjectPrefixes, f.subjectPrefixes)
	added := accessadmin.ParseRules(f.rules)
	kept := slices.DeleteFunc(slices.Clone(t.Rules), func(old string) bool {
		return slices.ContainsFunc(added, func(rule string) bool { return ruleHead(rule) == ruleHead(old) })
	})
	t.Rules = append(kept, added...)
	if c.Flags().Changed("max-partitions") {
		if f.maxPartitions < 1 {
			return usageErrorf(c, "--max-partitions must be at least 1")
		}
		t.MaxPartitions = f.maxPartitions
	}
	for flag, limit := range map[string]*int64{
		"max-bytes": &t.MaxBytes, "produce-rate": &t.ProduceRate, "fetch-rate": &t.FetchRate,
	} {
		if !c.Flags().Changed(flag) {
			continue
		}
		var err error
		if *limit, err = phrase.ParseSize(c.Flag(flag).Value.String()); err != nil {
			return usageErrorf(c, "invalid --%s: %w", flag, err)
		}
	}
	if err := t.Normalize(); err != nil {
		return usageErrorf(c, "%w", err)
	}
	return nil
}

// ruleHead returns a rule's subject and operator, such as "retention.ms<=".
func ruleHead(rule string) string {
	return strings.ReplaceAll(rule[:strings.IndexAny(rule, "=~")+1], " ", "")
}

func newTeamCreate(to *connection) *cobra.Command {
	var f teamFlags
	var prefix string
	c := &cobra.Command{
		Use:   "create TEAM",
		Short: "Create a team",
		Long: "Create a team. What already has a name with its prefix becomes the team's. By default its topics cannot\n" +
			"be less durable than the cluster's default, or leave the backup.\n\n" + ruleSyntax,
		Example: "  ottla team create payments --prefix pay. --owner Group:payments --max-partitions 500 --max-bytes 200GB",
		Args:    cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			t := team.Team{Name: args[0], Prefix: args[0] + "."}
			if prefix != "" {
				t.Prefix = prefix
			}
			if err := f.applyTo(c, &t); err != nil {
				return err
			}
			return to.use(c, func(cl *kgo.Client) error { return changeTeam(c, cl, team.TeamChange{To: &t}) })
		},
	}
	c.Flags().StringVar(&prefix, "prefix", "", "the `PREFIX` of the team's names, ending in '.', '_' or '-' (default TEAM.)")
	f.flag(c)
	return c
}

// changeTeam prints the team as it is afterwards, without its rules and topics.
func changeTeam(c *cobra.Command, cl *kgo.Client, change team.TeamChange) error {
	if err := accessadmin.ChangeTeam(c.Context(), cl, change); err != nil {
		return err
	}
	s, err := accessadmin.DescribeTeam(c.Context(), cl, change.To.Name)
	if err != nil {
		return err
	}
	s.RulesInForce, s.Topics = s.Rules, nil
	_, err = fmt.Fprint(c.OutOrStdout(), describeTeam(s))
	return err
}

func newTeamAlter(to *connection) *cobra.Command {
	var f teamFlags
	var owners, rules, subjectPrefixes []string
	c := &cobra.Command{
		Use:   "alter TEAM",
		Short: "Change a team's owners, limits or rules",
		Long:  "Change a team's owners, limits or rules. Rules bind only later changes of topics.\n\n" + ruleSyntax,
		Example: "  ottla team alter payments --max-bytes 1TB --rule 'retention.ms<=30d'\n" +
			"  ottla team alter payments --rule 'ottla.backup.exclude=true|false' --remove-owner User:bob",
		Args: cobra.ExactArgs(1),
		RunE: to.withClient(func(c *cobra.Command, cl *kgo.Client, args []string) error {
			s, err := accessadmin.DescribeTeam(c.Context(), cl, args[0])
			if err != nil {
				return err
			}
			t := s.Team
			isSame := func(have, named string) bool { return have == named }
			hasSubject := func(rule, subject string) bool { return strings.TrimRight(ruleHead(rule), "<>=~") == subject }
			for _, removal := range []struct {
				from    *[]string
				named   []string
				matches func(have, named string) bool
			}{
				{&t.Owners, accessadmin.ParseOwners(owners), isSame}, {&t.SubjectPrefixes, subjectPrefixes, isSame},
				{&t.Rules, rules, hasSubject},
			} {
				for _, named := range removal.named {
					rest := slices.DeleteFunc(slices.Clone(*removal.from), func(have string) bool { return removal.matches(have, named) })
					if len(rest) == len(*removal.from) {
						return fmt.Errorf("team %s has no %q to remove; nothing was changed", t.Name, named)
					}
					*removal.from = rest
				}
			}
			if err := f.applyTo(c, &t); err != nil {
				return err
			}
			return changeTeam(c, cl, team.TeamChange{From: &s.Team, To: &t})
		}),
	}
	f.flag(c)
	c.Flags().StringArrayVar(&owners, "remove-owner", nil, "remove an owner, as `PRINCIPAL`")
	c.Flags().StringArrayVar(&rules, "remove-rule", nil, "remove the team's rules for a `SUBJECT`, such as retention.ms")
	c.Flags().StringArrayVar(&subjectPrefixes, "remove-subject-prefix", nil, "remove a `PREFIX` of subjects")
	c.MarkFlagsOneRequired("owner", "rule", "subject-prefix", "max-partitions", "max-bytes", "produce-rate", "fetch-rate",
		"remove-owner", "remove-rule", "remove-subject-prefix")
	return c
}
