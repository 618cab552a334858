package main

import (
	"fmt"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin/infer"
	"ottla/internal/admin/storageadmin"
	"ottla/internal/base/phrase"
	"ottla/internal/registry/api"
	"ottla/internal/registry/client"
	"ottla/internal/registry/schema"
	"ottla/protocol/config"
)

func newSchemaInfer(f *schemaFlags) *cobra.Command {
	var register, key bool
	c := &cobra.Command{
		Use:   "infer TOPIC",
		Short: "Propose a JSON Schema from a topic's records",
		Long: `Print a JSON Schema that fits up to 10,000 committed records from the start and the end of a topic's
partitions. It requires no property and allows further ones. If the subject has a JSON Schema, the
proposal only adds to that. Remarks go to standard error. With --output json, the schema is a string
in an object, as "ottla schema get" prints it.`,
		Example: `  ottla schema infer visits > visits.json
  ottla schema infer visits --register`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: f.to.completeTopics,
		RunE: func(c *cobra.Command, args []string) error {
			topic, part := args[0], "value"
			if key {
				part = "key"
			}
			return f.to.use(c, func(cl *kgo.Client) error {
				registry, done, err := f.registry.connect(c.Context(), &f.to)
				if err != nil {
					return err
				}
				defer done()
				proposal, err := infer.Schema(c.Context(), cl, registry, topic, part)
				if err != nil {
					return err
				}
				s := api.Schema{Subject: topic + "-" + part}
				s.Type, s.Text, s.References = schema.JSON, proposal.Text, proposal.References
				operation := "register the schema for subject " + s.Subject
				if register && proposal.Refusal != nil {
					return cannotInRegistry(operation, proposal.Refusal)
				}
				for _, note := range proposal.Notes {
					c.PrintErrln(note)
				}
				if register {
					if s.Version, s.ID, err = registerInferred(c, registry, s, proposal.OnlyAdds); err != nil {
						return cannotInRegistry(operation, err)
					}
					c.PrintErrf("registered as version %d of subject %s\n", s.Version, s.Subject)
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

func registerInferred(
	c *cobra.Command, registry client.Client, s api.Schema, onlyAdds bool,
) (version int32, id *int32, _ error) {
	level := "none" // added properties fail BACKWARD, and wider types fail FORWARD
	if onlyAdds {
		level = "forward"
	}
	registered, err := registerSchema(c.Context(), registry, s, false, fmt.Sprintf(`
You can keep the current version: if it is an open JSON Schema, a table puts new properties in _extra.
The proposal only adds properties and widens types. To allow that, run this and try again:
  ottla schema config %s`, phrase.ShellName(s.Subject, "--compatibility", level)))
	return registered.Version, registered.ID, err
}

func hintAtTable(c *cobra.Command, cl *kgo.Client, topic string) {
	modes, _ := storageadmin.TableModes(c.Context(), cl, topic) // the command has succeeded even without a hint
	alter := "ottla topic alter " + phrase.ShellName(topic, "--set ottla.iceberg.mode=schema")
	switch modes[topic] {
	case config.TableJSON:
		c.PrintErrf("the table takes its columns from the records; to use this schema instead, run: %s\n", alter)
	case "schema":
		c.PrintErrf("to add the records that the table has rejected, run: ottla table retry %s\n",
			phrase.ShellName(topic))
	case "":
		c.PrintErrf("for a table with these columns, run: %s\n", alter)
	case "key_value":
		c.PrintErrf("for typed columns in new rows, run: %s\n", alter)
	}
}
