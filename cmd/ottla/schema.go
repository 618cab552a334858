package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"ottla/internal/registry/api"
	"ottla/internal/registry/client"
	"ottla/internal/registry/schema"
)

// schemaFlags is the flags that all schema commands have.
type schemaFlags struct {
	to       connection
	registry registryFlags
	out      output
}

func newSchema() *cobra.Command {
	f := &schemaFlags{}
	c := &cobra.Command{
		Use:   "schema",
		Short: "Manage the schemas in the schema registry",
		Long: `Manage the Avro, Protobuf and JSON schemas in the cluster's schema registry, or with --registry
in any registry that has Confluent's API. The schemas of topic T belong to the subjects T-key and
T-value. A subject in another context is written :.CONTEXT:SUBJECT.`,
	}
	f.to.flag(c)
	f.registry.flag(c.PersistentFlags())
	c.AddCommand(newSchemaList(f), newSchemaGet(f), newSchemaRegister(f), newSchemaCheck(f), newSchemaDelete(f),
		newSchemaConfig(f), newSchemaImport(f), newSchemaInfer(f), newSchemaRestore(f))
	for _, sub := range c.Commands() {
		f.out.flag(sub)
	}
	return c
}

// use calls run with a client of the registry, and describes its error as a failure of operation.
func (f *schemaFlags) use(c *cobra.Command, operation string, run func(context.Context, client.Client) error) error {
	if slices.Contains(c.Flags().Args(), "") { // such as an unset variable, which must not mean the whole registry
		return usageErrorf(c, "the subject is empty")
	}
	registry, done, err := f.registry.connect(c.Context(), &f.to)
	if err != nil {
		return err
	}
	defer done()
	return cannotInRegistry(operation, run(c.Context(), registry))
}

// versionFlag is the number of a version, api.Latest, or 0 if the flag is not given.
type versionFlag int32

func (v *versionFlag) String() string { return strconv.Itoa(int(*v)) }
func (v *versionFlag) Type() string   { return "int32" }

func (v *versionFlag) Set(text string) error {
	n, err := strconv.ParseInt(text, 10, 32)
	if text == "latest" || n == api.Latest {
		n = api.Latest
	} else if err != nil || n < 1 {
		return errors.New("use a version's number, which is 1 or more, or latest")
	}
	*v = versionFlag(n)
	return nil
}

func (v *versionFlag) orLatest() int32 { return cmp.Or(int32(*v), api.Latest) }

func newSchemaList(f *schemaFlags) *cobra.Command {
	var prefix string
	var deleted bool
	c := &cobra.Command{
		Use:   "list [SUBJECT...]",
		Short: "List the subjects with their latest versions, or all versions of some",
		Example: `  ottla schema list
  ottla schema list orders-value --deleted`,
		Args: cobra.ArbitraryArgs,
		RunE: func(c *cobra.Command, args []string) error {
			if len(args) > 0 && prefix != "" {
				return usageErrorf(c, "give either subjects or --prefix")
			}
			return f.use(c, "list schemas", func(ctx context.Context, registry client.Client) error {
				t, err := listSchemas(ctx, registry, args, prefix, deleted)
				if err != nil {
					return err
				}
				return f.out.print(c, t)
			})
		},
	}
	c.Flags().StringVar(&prefix, "prefix", "", "list only the subjects that begin with `TEXT`")
	c.Flags().BoolVar(&deleted, "deleted", false, "include soft-deleted subjects and versions")
	return c
}

func listSchemas(
	ctx context.Context, registry client.Client, named []string, prefix string, deleted bool,
) (t table, err error) {
	t.columns = []string{"subject", "version", "id", "type", "deleted"}
	subjects := named
	if len(named) == 0 {
		if subjects, err = registry.Subjects(ctx, prefix, deleted); err != nil {
			return t, err
		}
		slices.Sort(subjects)
	}
	for _, subject := range subjects {
		live, err := registry.Versions(ctx, subject, false)
		versions := live
		if deleted && (err == nil && len(named) > 0 || api.CodeOf(err) == api.SubjectNotFound) {
			versions, err = registry.Versions(ctx, subject, true)
		}
		if err != nil && (len(named) > 0 || api.CodeOf(err) != api.SubjectNotFound) {
			return t, err
		}
		if len(named) == 0 && len(versions) > 0 {
			versions = []int32{slices.Max(versions)}
		}
		for _, version := range versions {
			s, err := registry.Version(ctx, subject, version)
			if err != nil {
				return t, err
			}
			t.rows = append(t.rows,
				[]any{subject, version, optional(s.ID), cmp.Or(s.Type, schema.Avro), !slices.Contains(live, version)})
		}
	}
	return t, nil
}

func newSchemaGet(f *schemaFlags) *cobra.Command {
	var version versionFlag
	var id string
	c := &cobra.Command{
		Use:   "get [SUBJECT]",
		Short: "Print a schema",
		Long: `Print the text of a subject's schema, or of the schema with an id. With --output json, print the
registry's whole answer, which also has the id, the type and the references.`,
		Example: `  ottla schema get orders-value
  ottla schema get orders-value --version 2 --output json
  ottla schema get --id 7`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			if id == "" && len(args) == 0 || id != "" && version != 0 {
				return usageErrorf(c, "give either a subject and optionally --version, or --id")
			}
			return f.use(c, "get the schema", func(ctx context.Context, registry client.Client) (err error) {
				var s api.Schema
				if id == "" {
					s, err = registry.Version(ctx, args[0], version.orLatest())
				} else {
					s, err = schemaByID(ctx, registry, id, c.Flags().Arg(0))
				}
				if err != nil {
					return err
				}
				return f.printSchema(c, s)
			})
		},
	}
	c.Flags().Var(&version, "version", "`VERSION` of the subject (default: the latest)")
	c.Flags().StringVar(&id, "id", "", "schema `ID` or GUID; a subject then only chooses the context")
	return c
}

func schemaByID(ctx context.Context, registry client.Client, text, subject string) (api.Schema, error) {
	var id schema.ID
	if id.GUID.UnmarshalText([]byte(text)) == nil {
		return registry.ByID(ctx, id, subject)
	}
	number, err := strconv.ParseUint(text, 10, 31)
	if err != nil {
		return api.Schema{}, fmt.Errorf("--id %q is neither a schema's number nor a GUID", text)
	}
	id.Number = int32(number)
	s, err := registry.ByID(ctx, id, subject)
	s.ID = &id.Number
	return s, err
}

func (f *schemaFlags) printSchema(c *cobra.Command, s api.Schema) error {
	if s.Deleted {
		warnf(c, "this version is soft-deleted")
	}
	if s.Type = cmp.Or(s.Type, schema.Avro); f.out.json() {
		return f.out.value(c, s)
	}
	text := []byte(s.Text)
	if indented := new(bytes.Buffer); json.Indent(indented, text, "", "  ") == nil {
		text = indented.Bytes()
	}
	_, err := fmt.Fprintln(c.OutOrStdout(), string(bytes.TrimSpace(text)))
	return err
}

func newSchemaDelete(f *schemaFlags) *cobra.Command {
	var version versionFlag
	var permanent bool
	c := &cobra.Command{
		Use:   "delete SUBJECT",
		Short: "Delete a subject or one of its versions",
		Long: `Soft-delete a subject or one of its versions. Consumers can still get its schemas by id.

--permanent removes what has been soft-deleted before. Records with such a schema can then no longer
be decoded, unless another subject has it too.`,
		Example: `  ottla schema delete orders-value --version 1
  ottla schema delete orders-value
  ottla schema delete orders-value --permanent`,
		Args: cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			if permanent && version == api.Latest {
				return usageErrorf(c, "--permanent needs the number of the --version")
			}
			operation := "delete from subject " + cell(args[0])
			return f.use(c, operation, func(ctx context.Context, registry client.Client) error {
				versions, err := deleteSchemas(ctx, registry, args[0], int32(version), permanent)
				if err != nil {
					return err
				}
				return f.out.print(c, table{[]string{"subject", "deleted versions", "permanent"},
					[][]any{{args[0], versions, permanent}}})
			})
		},
	}
	c.Flags().Var(&version, "version", "delete only this `VERSION`: a number or latest")
	c.Flags().BoolVar(&permanent, "permanent", false, "remove for good what has been soft-deleted")
	return c
}

func deleteSchemas(
	ctx context.Context, registry client.Client, subject string, version int32, permanent bool,
) ([]int32, error) {
	switch version {
	case 0:
		return registry.DeleteSubject(ctx, subject, permanent)
	case api.Latest:
		s, err := registry.Version(ctx, subject, version)
		if err != nil {
			return nil, err
		}
		version = s.Version
	}
	return []int32{version}, registry.DeleteVersion(ctx, subject, version, permanent)
}
