package main

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin/infer"
	"ottla/internal/admin/storageadmin"
	"ottla/internal/registry/api"
	"ottla/internal/registry/client"
	"ottla/internal/registry/schema"
)

func newSchemaInfer(f *schemaFlags) *cobra.Command {
	var register, key bool
	c := &cobra.Command{
		Use:   "infer TOPIC",
		Short: "Propose a JSON Schema from a topic's records",
		Long: `Print a JSON Schema that fits up to 10,000 committed records from the start and the end of a topic's
partitions. It requires no property and allows further ones. Remarks go to standard error. With
--output json, the schema is a string in an object, as "ottla schema get" prints it.`,
		Example: `  ottla schema infer visits > visits.json
  ottla schema infer visits --register`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: f.to.completeTopics,
		RunE: func(c *cobra.Command, args []string) error {
			if f.registry.given() && !register {
				return usageErrorf(c, "--registry needs --register")
			}
			topic, part := args[0], "value"
			if key {
				part = "key"
			}
			return f.to.use(c, func(cl *kgo.Client) error {
				proposal, err := infer.Schema(c.Context(), cl, topic, part)
				if err != nil {
					return err
				}
				for _, note := range proposal.Notes {
					c.PrintErrln(escapeControls(note))
				}
				s := api.Schema{Subject: topic + "-" + part, Content: api.Content{Type: schema.JSON, Text: proposal.Text}}
				if register {
					if err := f.registerInferred(c, &s); err != nil {
						return err
					}
				}
				if register && !key && !f.registry.given() {
					hintAtTable(c, cl, topic)
				}
				return f.printSchema(c, s)
			})
		},
	}
	c.Flags().BoolVar(&register, "register", false, "also register the schema under TOPIC-value or TOPIC-key")
	c.Flags().BoolVar(&key, "key", false, "read the keys in place of the values")
	return c
}

// registerInferred fills in the version and the id.
func (f *schemaFlags) registerInferred(c *cobra.Command, s *api.Schema) error {
	return f.use(c, "register the schema for subject "+s.Subject, func(ctx context.Context, r client.Client) error {
		registered, err := registerSchema(ctx, r, *s, false, fmt.Sprintf(`
You can keep the current version: if it is an open JSON Schema, a table puts new properties in _extra.
Or run this and try again, with none in place of forward if more has changed than added properties:
  ottla schema config %s --compatibility forward`, s.Subject))
		if err == nil {
			s.Version, s.ID = registered.Version, registered.ID
			c.PrintErrf("registered as version %d of subject %s\n", s.Version, s.Subject)
		}
		return err
	})
}

func hintAtTable(c *cobra.Command, cl *kgo.Client, topic string) {
	modes, _ := storageadmin.TableModes(c.Context(), cl, topic) // the command has succeeded even without a hint
	switch modes[topic] {
	case "schema":
		c.PrintErrf("to add the records that the table has rejected, run: ottla storage retry-table %s\n", topic)
	case "":
		c.PrintErrf("for a table with these columns, run: ottla topic alter %s --set ottla.iceberg.mode=schema\n", topic)
	case "key_value":
		c.PrintErrf("for typed columns in new rows, run: ottla topic alter %s --set ottla.iceberg.mode=schema\n", topic)
	}
}
