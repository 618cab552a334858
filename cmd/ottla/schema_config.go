package main

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"ottla/internal/registry/api"
	"ottla/internal/registry/client"
)

// schemaSettings is the changes of "schema config".
type schemaSettings struct {
	config       api.Config
	mode         api.Mode
	reset, force bool
}

func newSchemaConfig(f *schemaFlags) *cobra.Command {
	var s schemaSettings
	var normalize, validate bool
	c := &cobra.Command{
		Use:   "config [SUBJECT]",
		Short: "Show or change the compatibility level and the mode",
		Long: `Show the settings that are in force for a subject, for a context (:.NAME:) or, without an
argument, for the registry. Flags change them first.`,
		Example: `  ottla schema config
  ottla schema config orders-value --compatibility full-transitive
  ottla schema config --mode readonly
  ottla schema config orders-value --reset`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(c *cobra.Command, _ []string) error {
			if c.Flags().Changed("normalize") {
				s.config.Normalize = &normalize
			}
			if c.Flags().Changed("validate-new-schemas") {
				s.config.ValidateNewSchemas = &validate
			}
			if err := s.check(c); err != nil {
				return err
			}
			subject, operation := c.Flags().Arg(0), "change the registry's settings"
			if s == (schemaSettings{}) {
				operation = "get the registry's settings"
			}
			return f.use(c, operation, func(ctx context.Context, registry client.Client) error {
				if err := s.apply(ctx, registry, subject); err != nil {
					return err
				}
				return f.printSettings(c, registry, subject)
			})
		},
	}
	c.Flags().StringVar((*string)(&s.config.Level), "compatibility", "",
		"`LEVEL`: none, backward, forward or full; the last three also with -transitive")
	c.Flags().StringVar((*string)(&s.mode), "mode", "", "`MODE`: readwrite, readonly, readonly-override or import")
	c.Flags().BoolVar(&normalize, "normalize", false, "normalize every new schema; --normalize=false turns it off")
	c.Flags().BoolVar(&validate, "validate-new-schemas", true,
		"refuse new flaws, such as a hyphen in an Avro namespace; --validate-new-schemas=false allows them")
	c.Flags().BoolVar(&s.reset, "reset", false, "remove the mode and all other settings, so that inherited ones apply")
	c.Flags().BoolVar(&s.force, "force", false, "allow --mode import where there are schemas already")
	return c
}

func (s *schemaSettings) check(c *cobra.Command) error {
	if s.mode != "" && !respell(&s.mode, api.ReadWrite, api.ReadOnly, api.ReadOnlyOverride, api.Import) {
		return usageErrorf(c, "invalid --mode %q: use readwrite, readonly, readonly-override or import", s.mode)
	}
	if s.config.Level != "" && !respell(&s.config.Level, api.Levels...) {
		return usageErrorf(c, "invalid --compatibility %q: use none, backward, forward or full, or one of the last "+
			"three with -transitive", s.config.Level)
	}
	if s.force && s.mode != api.Import {
		return usageErrorf(c, "--force needs --mode import")
	}
	return nil
}

// respell replaces value with the one of known that differs only in case, dashes and underscores.
func respell[T ~string](value *T, known ...T) bool {
	plain := strings.NewReplacer("-", "", "_", "").Replace
	at := slices.IndexFunc(known, func(k T) bool { return strings.EqualFold(plain(string(k)), plain(string(*value))) })
	if at >= 0 {
		*value = known[at]
	}
	return at >= 0
}

// apply lifts a read-only mode first and sets one last, because it refuses the other changes.
func (s *schemaSettings) apply(ctx context.Context, registry client.Client, subject string) error {
	readOnly := s.mode == api.ReadOnly || s.mode == api.ReadOnlyOverride
	setMode := func() error { return registry.SetMode(ctx, subject, s.mode, s.force) }
	for _, step := range []struct {
		wanted bool
		run    func() error
	}{
		{s.reset, func() error { return registry.DeleteMode(ctx, subject) }},
		{s.mode != "" && !readOnly, setMode},
		{s.reset, func() error { return registry.DeleteConfig(ctx, subject) }},
		{s.config != api.Config{}, func() error { return registry.SetConfig(ctx, subject, s.config) }},
		{readOnly, setMode},
	} {
		if !step.wanted {
			continue
		}
		if err := step.run(); err != nil {
			return err
		}
	}
	return nil
}

func (f *schemaFlags) printSettings(c *cobra.Command, registry client.Client, subject string) error {
	ctx := c.Context()
	config, err := registry.Config(ctx, subject, true)
	if err != nil {
		return fmt.Errorf("read the compatibility level: %w", err)
	}
	mode, err := registry.Mode(ctx, subject, true)
	if api.CodeOf(err) == api.NoRoute { // a registry without modes
		mode = api.ReadWrite
	} else if err != nil {
		return fmt.Errorf("read the mode: %w", err)
	}
	if _, name := api.SplitSubject(subject); name != "" && isNewSubject(ctx, registry, subject) {
		warnf(c, "subject %s has no versions yet", cell(subject))
	}
	validate := config.ValidateNewSchemas == nil || *config.ValidateNewSchemas
	return f.out.print(c, table{[]string{"compatibility", "mode", "normalize", "validate new schemas"},
		[][]any{{config.Level, mode, config.Normalize != nil && *config.Normalize, validate}}})
}
