package main

import (
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/admin/trashadmin"
	"ottla/internal/meta/trash"
)

func newTrash() *cobra.Command {
	var to connection
	c := &cobra.Command{
		Use:   "trash",
		Short: "List and purge deleted topics",
		Long: `A deleted topic stays in the trash for ottla.trash.ms, or until the cluster needs its space. Clients
do not see it there, and its name is free. "ottla topic restore" brings it back.`,
	}
	to.flag(c)
	c.AddCommand(newTrashList(&to), newTrashPurge(&to))
	return c
}

func trashTable(entries []trash.Entry) table {
	at := func(ms int64) string { return time.UnixMilli(ms).UTC().Format(time.RFC3339) }
	t := table{columns: []string{"name", "id", "partitions", "deleted", "expires"}}
	for _, e := range entries {
		expires := at(e.ExpiresMs)
		if e.Held {
			expires = "held"
		}
		if e.Restoring {
			expires = "restoring"
		}
		t.rows = append(t.rows, []any{e.Name, e.ID.String(), e.Partitions, at(e.DeletedMs), expires})
	}
	return t
}

func newTrashList(to *connection) *cobra.Command {
	var out output
	c := &cobra.Command{
		Use:     "list",
		Aliases: []string{"ls"},
		Short:   "List the deleted topics that can be restored",
		Example: "  ottla trash list",
		Args:    cobra.NoArgs,
		RunE: to.withClient(func(c *cobra.Command, cl *kgo.Client, _ []string) error {
			listed, err := trashadmin.List(c.Context(), cl)
			if err != nil {
				return err
			}
			if hint := trashadmin.Hint(listed); hint != "" {
				fmt.Fprintln(c.ErrOrStderr(), hint)
			}
			return out.print(c, trashTable(listed.Topics))
		}),
	}
	out.flag(c)
	return c
}

func newTrashPurge(to *connection) *cobra.Command {
	var id string
	var all bool
	c := &cobra.Command{
		Use:   "purge [TOPIC]",
		Short: "Erase deleted topics now",
		Long: `Erase every topic of this name in the trash, or with --all every topic that "ottla trash list" shows.
This cannot be undone. A backup and an Iceberg table keep their own copies of the records.`,
		Example: "  ottla trash purge orders\n  ottla trash purge --all",
		Args:    cobra.MaximumNArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			if all == (len(args) == 1) {
				return usageErrorf(c, "give either a topic's name or --all")
			}
			if c.Flags().Changed("id") && id == "" {
				return usageErrorf(c, "--id must not be empty")
			}
			return to.use(c, func(cl *kgo.Client) (err error) {
				var chosen trash.Answer
				if all {
					chosen, err = trashadmin.ListCurrent(c.Context(), cl)
				} else {
					chosen.Topics, err = trashadmin.Find(c.Context(), cl, args[0], id)
				}
				if err != nil {
					return err
				}
				for _, e := range chosen.Topics {
					if e.Restoring && id == "" {
						return fmt.Errorf("a restore is working on topic %s. Wait for it, or purge single topics with --id", e.Name)
					}
				}
				return purgeTopics(c, cl, chosen.Topics)
			})
		},
	}
	c.Flags().StringVar(&id, "id", "", "only the topic with this `ID`")
	c.Flags().BoolVar(&all, "all", false, "empty the trash")
	c.MarkFlagsMutuallyExclusive("id", "all")
	return withYes(c)
}

func purgeTopics(c *cobra.Command, cl *kgo.Client, entries []trash.Entry) error {
	var names []string
	for _, e := range entries {
		names = append(names, e.Name)
	}
	if len(names) == 0 {
		warnf(c, "the trash has no topic that you may see")
		return nil
	}
	forecast := fmt.Sprintf("the purge erases %s: %s", admin.Quantity(len(names), "topic"), admin.Abbreviate(names))
	if err := confirmLoss(c, forecast); err != nil {
		return err
	}
	var failed []error
	for len(entries) > 0 {
		purged, err := trashadmin.PurgeFirst(c.Context(), cl, entries)
		for _, e := range entries[:purged] {
			fmt.Fprintf(c.OutOrStdout(), "Purged topic %s (%s).\n", e.Name, e.ID)
		}
		failed, entries = append(failed, err), entries[max(purged, 1):]
	}
	return errors.Join(failed...)
}
