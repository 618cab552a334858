package main

import (
	"cmp"
	"errors"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/admin/trashadmin"
	"ottla/internal/meta/topicrestore"
)

// withSchemas restores the schemas of a topic that is coming back, and checks them once await has seen it serve clients.
func withSchemas(c *cobra.Command, cl *kgo.Client, s *trashadmin.Schemas, await func() error) error {
	s.Restore(c.Context(), cl)
	err := await()
	if err == nil {
		s.Check(c.Context(), cl)
	}
	printSchemas(c, s)
	return err
}

// schemasFor returns the schemas of a topic from the backup, or of one whose former name is not known.
func schemasFor(name string) *trashadmin.Schemas {
	return &trashadmin.Schemas{Request: topicrestore.SchemasRequest{Topic: name}}
}

func printSchemas(c *cobra.Command, s *trashadmin.Schemas) {
	printNotes(c, s.Notes...)
	warnEach(c, s.Problems)
}

func newSchemaRestore(f *schemaFlags) *cobra.Command {
	var from, at string
	c := &cobra.Command{
		Use:   "restore TOPIC",
		Short: "Bring back the schemas of a restored topic",
		Long: `Every restore of a topic does this itself. Repeat it if it was interrupted, or lacked a right.

The subjects TOPIC-key and TOPIC-value get the original's versions with their ids and references, from
the registry or the backup. No id changes its meaning, and a subject in use keeps its latest version.
It needs Write on the topic and, to bring back a subject that belongs to no topic, Alter on the cluster.`,
		Example:           "  ottla schema restore orders\n  ottla schema restore orders-old --from orders",
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: f.to.completeTopics,
		RunE: func(c *cobra.Command, args []string) (err error) {
			if f.registry.given() {
				return usageErrorf(c, "only the cluster's own registry has a backup, so leave --registry out")
			}
			s := trashadmin.Schemas{Request: topicrestore.SchemasRequest{Topic: args[0], From: from}}
			if c.Flags().Changed("at") {
				if s.Request.At, err = admin.ParseMoment(at, time.Now()); err != nil {
					return usageErrorf(c, "%w", err)
				}
			}
			return f.to.use(c, func(cl *kgo.Client) error {
				s.Restore(c.Context(), cl)
				if errors.Is(s.Failure, kerr.UnknownTopicOrPartition) {
					return admin.ToAlter.Cannot("restore the schemas", s.Failure, "")
				}
				s.Check(c.Context(), cl)
				if len(s.Problems) > 0 {
					printSchemas(c, &s)
					return cmp.Or(admin.ToAlter.Cannot("restore all schemas", s.Failure, ""),
						errors.New("not all schemas are restored"))
				}
				result := table{columns: []string{"restored"}}
				for _, note := range s.Notes {
					result.rows = append(result.rows, []any{note})
				}
				return f.out.print(c, result)
			}, kgo.RequestTimeoutOverhead(admin.StorageCommandTimeout))
		},
	}
	c.Flags().StringVar(&from, "from", "", "for a topic from the trash: the `NAME` that it had")
	c.Flags().StringVar(&at, "at", "", "look for missing schemas in the backup's last moment at or before `TIME`")
	return c
}
