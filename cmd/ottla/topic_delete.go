package main

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin/storageadmin"
	"ottla/internal/admin/trashadmin"
	"ottla/internal/base/phrase"
	"ottla/internal/meta/trash"
)

func newTopicDelete(to *connection) *cobra.Command {
	var tables tableGuard
	var purge bool
	c := &cobra.Command{
		Use:     "delete NAME...",
		Aliases: []string{"rm"},
		Short:   "Delete topics and all their records",
		Long: `Delete topics and all their records. If the trash is on, "ottla topic restore" brings a topic back,
and the topic uses its disk space until it leaves the trash. The command asks only if the trash would
not keep a topic, as on a nearly full disk.

A topic's Iceberg table stays. The brokers first commit the records that the table lacks, and keep
the topic if that fails.`,
		Example:           `  ottla topic delete orders prices`,
		Args:              cobra.MinimumNArgs(1),
		ValidArgsFunction: to.completeTopics,
		RunE: to.withClient(func(c *cobra.Command, cl *kgo.Client, names []string) error {
			if err := tables.check(c, cl, names...); err != nil {
				return err
			}
			listed, listErr := trashadmin.Foresee(c.Context(), cl, trash.Request{Deleting: names})
			if !purge {
				if err := confirmLoss(c, trashadmin.Warnings(listed, listErr)...); err != nil {
					return err
				}
			}
			options := storageadmin.DeleteOptions{SkipTables: tables.force, Purge: purge}
			results, err := storageadmin.DeleteTopics(c.Context(), cl, options, names...)
			if err != nil {
				return err
			}
			return joinEach(slices.Sorted(maps.Keys(results)), func(topic string) error {
				if results[topic].Err == nil {
					explainDeletion(c, topic, results[topic], listed, listErr)
					tables.remark(c, topic)
				}
				return results[topic].Err
			})
		}),
	}
	c.Flags().BoolVar(&purge, "purge", false, "erase the topics now, without keeping them in the trash")
	tables.flag(c)
	return withYes(c)
}

// explainDeletion says whether and how a deletion can be undone. before and listErr are from trashadmin.Foresee.
func explainDeletion(c *cobra.Command, topic string, d storageadmin.Deletion, before trash.Answer, listErr error) {
	w, outlook := c.ErrOrStderr(), trashadmin.OutlookOf(topic, before, listErr)
	if !d.InTrash && before.KeepMs > 0 {
		outlook = trashadmin.NotKept
	}
	fmt.Fprintf(w, "Deleted topic %s; %s.\n", topic, outlook)
	hasNamesake := slices.ContainsFunc(before.Topics, func(e trash.Entry) bool { return e.Name == topic })
	switch {
	case d.InTrash && before.Risks[topic] == "":
		words := connectionFlags(c)
		if hasNamesake || before.Stale {
			words = append(words, "--id="+d.ID.String())
		}
		fmt.Fprintln(w, "To undo that, run: ottla topic restore", strings.Join(append(words, phrase.ShellName(topic)), " "))
	case d.InTrash:
	case before.Stale:
		warnf(c, `the trash may have an earlier topic %s; see "ottla trash list"`, topic)
	case hasNamesake:
		warnf(c, `the trash still has an earlier topic %s; "ottla trash purge %s" erases it`, topic, phrase.ShellName(topic))
	}
}
