package main

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/admin/apply"
)

type applyFlags struct {
	apply.Options
	files  []string
	dryRun bool
	check  bool
	out    output
}

func newApply() *cobra.Command {
	var to connection
	var f applyFlags
	c := &cobra.Command{
		Use:   "apply",
		Short: "Make the cluster match a YAML file",
		Long: `Make the cluster match a YAML file with the sections cluster, teams, topics, queues, users,
user-groups, acls, quotas and schemas. "ottla export" writes such a file. The smallest one is:

  topics:
    - {name: orders, partitions: 6, configs: {retention.ms: 7d}}

Several files and directories count as one file, which may also hold Strimzi's KafkaTopic resources.
The whole file is checked before anything changes. Nothing is deleted without --prune, and a change
that can lose records needs --allow-data-loss.`,
		Example: "  ottla apply -f cluster.yaml --dry-run\n  ottla apply -f cluster.yaml --prune\n" +
			"  ottla apply -f topics/ -f users.yaml --check",
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if len(f.files) == 0 {
				return usageErrorf(c, "give a file or a directory with --file")
			}
			file, err := readApplyFiles(c, f.files...)
			if err != nil {
				return err
			}
			return to.use(c, func(cl *kgo.Client) error { return f.run(c, cl, file) })
		},
	}
	to.flag(c)
	c.Flags().StringArrayVarP(&f.files, "file", "f", nil,
		"a YAML `FILE`, a directory of them, or - for standard input; can be repeated")
	c.Flags().BoolVar(&f.dryRun, "dry-run", false, "check the file and print the changes, without making them")
	c.Flags().BoolVar(&f.check, "check", false, "like --dry-run, but exit with 1 if there is anything to change")
	c.Flags().BoolVar(&f.Prune, "prune", false, "delete the entries and configs that the file's sections leave out")
	c.Flags().StringVar(&f.Team, "team", "",
		"prune inside this `TEAM` (default: the team that you own, or for an administrator all outside the teams)")
	c.Flags().BoolVar(&f.AllowDataLoss, "allow-data-loss", false,
		"allow changes that can lose records, such as deleting a topic or shortening its retention")
	f.out.flag(c)
	return c
}

func (f *applyFlags) run(c *cobra.Command, cl *kgo.Client, file *apply.File) error {
	plan, err := apply.NewPlan(c.Context(), cl, file, f.Options)
	if err != nil {
		return err
	}
	warnEach(c, plan.Warnings)
	shown := []*apply.Change{}
	show := func(change *apply.Change) {
		shown = append(shown, change)
		if !f.out.json() {
			fmt.Fprintln(c.OutOrStdout(), change)
		}
	}
	verb := "made"
	if f.dryRun || f.check {
		for _, change := range plan.Changes {
			show(change)
		}
		verb, err = "would make", plan.Refusal()
		if f.check && len(shown) > 0 {
			err = errors.Join(fmt.Errorf("the cluster differs: %s to make", admin.Quantity(len(shown), "change")), err)
		}
	} else {
		err = plan.Run(c.Context(), show)
	}
	switch {
	case f.out.json():
		return errors.Join(err, f.out.value(c, shown))
	case err != nil:
		return err
	case len(shown) == 0:
		fmt.Fprintln(c.OutOrStdout(), "nothing to change")
	default:
		fmt.Fprintln(c.OutOrStdout(), verb, admin.Quantity(len(shown), "change"))
	}
	return nil
}

func newExport() *cobra.Command {
	var to connection
	var team string
	c := &cobra.Command{
		Use:   "export",
		Short: `Print the cluster's topics, users and settings as a file for "ottla apply"`,
		Long: `Print the cluster's configs, teams, topics, queues, users, ACLs, quotas and schemas as a file for
"ottla apply". The file has no secrets: it names a variable for each user's password. The command
fails if you may not see everything.`,
		Example: "  ottla export > cluster.yaml",
		Args:    cobra.NoArgs,
		RunE: to.withClient(func(c *cobra.Command, cl *kgo.Client, _ []string) error {
			text, warnings, err := apply.Export(c.Context(), cl, team)
			if err != nil {
				return err
			}
			warnEach(c, warnings)
			_, err = fmt.Fprint(c.OutOrStdout(), text)
			return err
		}),
	}
	to.flag(c)
	c.Flags().StringVar(&team, "team", "", "export only what belongs to this `TEAM`; an owner needs it only with several teams")
	return c
}
