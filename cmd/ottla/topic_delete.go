package main

import (
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

func newTopicDelete(to *connection) *cobra.Command {
	var tables tableGuard
	c := &cobra.Command{
		Use:     "delete NAME...",
		Aliases: []string{"rm"},
		Short:   "Delete topics and all their records",
		Long: `Delete topics and all their records. The command does not ask for confirmation.

A topic's Iceberg table stays. The command first commits the records that the table lacks, and
deletes nothing if that fails. Stop the producers before.`,
		Example:           `  ottla topic delete orders prices`,
		Args:              cobra.MinimumNArgs(1),
		ValidArgsFunction: to.completeTopics,
		RunE: to.withClient(func(c *cobra.Command, cl *kgo.Client, names []string) error {
			if err := tables.check(c, cl, nil, names...); err != nil {
				return err
			}
			rs, err := kadm.NewClient(cl).DeleteTopics(c.Context(), names...)
			if err != nil {
				return cannot("delete topic "+strings.Join(names, ", "), err, "")
			}
			return joinEach(rs.Sorted(), func(r kadm.DeleteTopicResponse) error {
				if r.Err == nil {
					tables.remark(c, r.Topic)
				}
				return cannot("delete topic "+r.Topic, r.Err, r.ErrMessage)
			})
		}),
	}
	tables.flag(c)
	return c
}
