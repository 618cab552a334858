package main

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"ottla/internal/registry/api"
	"ottla/internal/registry/client"
)

func newSchemaRegister(f *schemaFlags) *cobra.Command {
	var file schemaFile
	c := &cobra.Command{
		Use:   "register SUBJECT FILE",
		Short: "Add a schema to a subject",
		Long: `Add the schema in FILE to a subject, and print its version and id. FILE may be - for standard
input. The schema must pass the subject's compatibility level. If the subject has it already,
nothing changes.`,
		Example: `  ottla schema register orders-value order.avsc
  ottla schema register money.proto money.proto
  ottla schema register payments-value payment.proto --reference money.proto=money.proto:1`,
		Args: cobra.ExactArgs(2),
		RunE: file.run(f, "register", func(c *cobra.Command, registry client.Client, s api.Schema) error {
			registered, err := registerSchema(c.Context(), registry, s, file.normalize, "")
			if err != nil {
				return err
			}
			return f.out.print(c, table{[]string{"subject", "version", "id", "type"},
				[][]any{{s.Subject, registered.Version, optional(registered.ID), s.Type}}})
		}),
	}
	file.flag(c)
	return c
}

// registerSchema returns the registered version. advice follows the reasons why a schema is incompatible.
func registerSchema(
	ctx context.Context, registry client.Client, s api.Schema, normalize bool, advice string,
) (api.Schema, error) {
	registered, err := registry.Register(ctx, s, normalize)
	if api.CodeOf(err) == api.Incompatible { // a check gives the same reasons, one by one
		if verdict, err := registry.Check(ctx, s, normalize); err == nil && len(verdict.Messages) > 0 {
			return s, fmt.Errorf("it is %s%s", verdictText(verdict), advice)
		}
	}
	if err == nil && registered.Version == 0 {
		if registered, err = registry.LookUp(ctx, s, normalize); err != nil {
			return s, fmt.Errorf("the registry has accepted it, but does not tell its version: %w", err)
		}
	}
	return registered, err
}

func newSchemaCheck(f *schemaFlags) *cobra.Command {
	var file schemaFile
	var version versionFlag
	var verdict api.Verdict
	check := file.run(f, "check", func(c *cobra.Command, registry client.Client, s api.Schema) (err error) {
		s.Version = int32(version)
		if verdict, err = registry.Check(c.Context(), s, file.normalize); err != nil {
			return err
		}
		if isNewSubject(c.Context(), registry, s.Subject) {
			warnf(c, "subject %s has no versions, so every valid schema is compatible", cell(s.Subject))
		}
		return f.printVerdict(c, verdict)
	})
	c := &cobra.Command{
		Use:   "check SUBJECT FILE",
		Short: "Test whether a schema is compatible with a subject",
		Long: `Test the schema in FILE against the versions that the subject's compatibility level covers, and
change nothing. If it is invalid or incompatible, print the reasons and exit with 1.`,
		Example: `  ottla schema check orders-value order.avsc
  ottla schema check orders-value order.avsc --version 1 --output json`,
		Args: cobra.ExactArgs(2),
		RunE: func(c *cobra.Command, args []string) error {
			if err := check(c, args); err != nil || verdict.Compatible {
				return err
			}
			return fmt.Errorf("the schema is not compatible with subject %s", cell(args[0]))
		},
	}
	file.flag(c)
	c.Flags().Var(&version, "version", "test against only this `VERSION`: a number or latest")
	return c
}

func isNewSubject(ctx context.Context, registry client.Client, subject string) bool {
	_, err := registry.Versions(ctx, subject, false)
	return api.CodeOf(err) == api.SubjectNotFound
}

func (f *schemaFlags) printVerdict(c *cobra.Command, verdict api.Verdict) error {
	if f.out.json() {
		return f.out.value(c, map[string]any{
			"compatible": verdict.Compatible, "messages": append([]string{}, verdict.Messages...),
		})
	}
	_, err := fmt.Fprintln(c.OutOrStdout(), verdictText(verdict))
	return err
}

func verdictText(verdict api.Verdict) string {
	if verdict.Compatible {
		return "compatible"
	}
	return strings.Join(append([]string{"not compatible"}, client.Sentences(verdict.Messages)...), "\n  ")
}
