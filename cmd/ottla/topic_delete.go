package main

import (
	"maps"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin/storageadmin"
)

func newTopicDelete(to *connection) *cobra.Command {
	var tables tableGuard
	c := &cobra.Command{
		Use:     "delete NAME...",
		Aliases: []string{"rm"},
		Short:   "Delete topics and all their records",
		Long: `Delete topics and all their records. The command does not ask for confirmation.

A topic's Iceberg table stays. The brokers first commit the records that the table lacks, and keep
the topic if that fails.`,
		Example:           `  ottla topic delete orders prices`,
		Args:              cobra.MinimumNArgs(1),
		ValidArgsFunction: to.completeTopics,
		RunE: to.withClient(func(c *cobra.Command, cl *kgo.Client, names []string) error {
			if err := tables.check(c, cl, nil, names...); err != nil {
				return err
			}
			results, err := storageadmin.DeleteTopics(c.Context(), cl, tables.force, names...)
			if err != nil {
				return err
			}
			return joinEach(slices.Sorted(maps.Keys(results)), func(topic string) error {
				if results[topic] == nil {
					tables.remark(c, topic)
				}
				return tables.explain(results[topic])
			})
		}),
	}
	tables.flag(c)
	return c
}
