package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/registry/api"
	"ottla/internal/registry/client"
	"ottla/internal/registry/importer"
)

// schemaImport is one run of "schema import".
type schemaImport struct {
	*schemaFlags
	from    registryFlags
	topic   string
	exclude []string
	dryRun  bool
}

func newSchemaImport(shared *schemaFlags) *cobra.Command {
	f := &schemaImport{schemaFlags: shared}
	c := &cobra.Command{
		Use:   "import",
		Short: "Copy another schema registry, and keep its ids",
		Long: `Copy the schemas of another registry with their ids and versions, including soft-deleted ones
and all contexts, and its compatibility settings and modes. The source is only read: through its
API with --from, or with --from-topic from the topic of Confluent's registry, Karapace or Redpanda.

If an id or a version means another schema here, the command lists the conflicts and changes
nothing. While it writes, the registry refuses other new schemas. Run it again to resume after an
interruption, or to copy what is new in the source.`,
		Example: `  ottla schema import --from http://old-registry:8081 --dry-run
  ottla schema import --from https://old-registry --from-config registry.properties
  ottla schema import --from-topic _schemas`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if f.from.given() == (f.topic != "") {
				return usageErrorf(c, "give either --from or --from-topic")
			}
			source, err := f.readSource(c.Context())
			if err != nil {
				return err
			}
			for _, subject := range f.exclude {
				if subject == "" || !source.Exclude(subject) {
					return usageErrorf(c, "invalid --exclude %q: the source has no such subject", subject)
				}
			}
			return f.use(c, "import", func(_ context.Context, target client.Client) error {
				return f.run(c, source, target)
			})
		},
	}
	f.from.flagAs(c.Flags(), "from", "`URL` of the registry to copy")
	c.Flags().StringVar(&f.topic, "from-topic", "", "`TOPIC` at --brokers in which the other registry keeps its data")
	c.Flags().StringArrayVar(&f.exclude, "exclude", nil, "leave out this `SUBJECT`; repeatable")
	c.Flags().BoolVar(&f.dryRun, "dry-run", false, "print what would change and the conflicts, and change nothing")
	return c
}

func (f *schemaImport) readSource(ctx context.Context) (*importer.Snapshot, error) {
	if f.topic != "" {
		return f.readTopic(ctx)
	}
	registry, err := f.from.overHTTP()
	if err != nil {
		return nil, err
	}
	source, err := importer.FromRegistry(ctx, registry)
	return source, cannotInRegistry("read the registry of --from", err)
}

func (f *schemaImport) readTopic(ctx context.Context) (*importer.Snapshot, error) {
	cl, err := f.to.client(ctx, kgo.KeepControlRecords(),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{f.topic: {0: kgo.NewOffset().AtStart()}}))
	if err != nil {
		return nil, err
	}
	defer cl.Close()
	spans, err := admin.Position{Text: "start"}.Resolve(ctx, kadm.NewClient(cl), f.topic, nil)
	if err != nil {
		return nil, err
	}
	for partition, s := range spans {
		if partition > 0 && s.Next < s.End {
			return nil, fmt.Errorf("topic %s has records in partition %d, but a registry uses only partition 0",
				f.topic, partition)
		}
	}
	source, err := importer.FromTopic(recordsOf(ctx, cl, spans[0]))
	return source, admin.ToRead.Topic(f.topic).Cannot("read topic", err, "")
}

// recordsOf yields the records of the one partition that cl consumes, at least up to the end of s.
func recordsOf(ctx context.Context, cl *kgo.Client, s admin.Span) iter.Seq2[*kgo.Record, error] {
	return func(yield func(*kgo.Record, error) bool) {
		for s.Next < s.End {
			poll, cancel := context.WithTimeout(ctx, 30*time.Second)
			fetches := cl.PollFetches(poll)
			cancel()
			if err := fetches.Err(); err != nil {
				yield(nil, fmt.Errorf("at offset %d of %d: %w", s.Next, s.End, err))
				return
			}
			for r := range fetches.RecordsAll() {
				if s.Next = r.Offset + 1; !r.Attrs.IsControl() && !yield(r, nil) {
					return
				}
			}
		}
	}
}

func (f *schemaImport) run(c *cobra.Command, source *importer.Snapshot, target client.Client) error {
	plan, err := importer.Compare(c.Context(), source, target)
	if err != nil {
		return err
	}
	warnEach(c, cells(plan.Warnings))
	if n := len(plan.Conflicts); n > 0 {
		return errors.Join(f.print(c, plan, false), fmt.Errorf("%s, so nothing was changed; delete the target's "+
			"subjects permanently, or leave out the source's with --exclude", count(int64(n), "conflict")))
	}
	if !f.dryRun {
		if err := applyImport(c, plan); err != nil {
			return err
		}
	}
	return f.print(c, plan, !f.dryRun)
}

func applyImport(c *cobra.Command, plan *importer.Plan) error {
	added := 0
	err := plan.Apply(c.Context(), func() {
		if added++; added%1000 == 0 {
			fmt.Fprintf(c.ErrOrStderr(), "imported %d of %d versions\n", added, len(plan.Add))
		}
	})
	summary := fmt.Sprintf("%d of %d versions were imported; run the command again to resume", added, len(plan.Add))
	switch {
	case err == nil:
		return nil
	case c.Context().Err() == nil:
		return fmt.Errorf("%w\n%s", err, summary)
	case errors.Is(err, importer.ErrStillImporting):
		return interrupted(c.Context(), summary+"; the registry "+importer.ErrStillImporting.Error())
	}
	return interrupted(c.Context(), summary)
}

func (f *schemaImport) print(c *cobra.Command, plan *importer.Plan, applied bool) error {
	if f.out.json() {
		return f.out.value(c, map[string]any{
			"applied": applied, "added": len(plan.Add), "present": plan.Present, "soft_deleted": len(plan.Delete),
			"configs": plan.Configs, "modes": plan.Modes, "conflicts": append([]string{}, plan.Conflicts...),
			"reserved_ids": plan.Reserve,
		})
	}
	var b strings.Builder
	verb := "would import"
	if applied {
		verb = "imported"
	}
	fmt.Fprintf(&b, "%s %s; %d already present\n", verb, count(int64(len(plan.Add)), "version"), plan.Present)
	for _, name := range plan.Delete {
		fmt.Fprintf(&b, "soft deletion of %s\n", cell(name))
	}
	for _, scope := range slices.Sorted(maps.Keys(plan.Configs)) {
		config := plan.Configs[scope]
		text := "compatibility " + cell(cmp.Or(config.Level, "unchanged"))
		if config.Settings != (api.Settings{}) {
			text += ", and other settings"
		}
		fmt.Fprintf(&b, "%s: %s\n", cell(importer.Describe(scope)), text)
	}
	for _, scope := range slices.Sorted(maps.Keys(plan.Modes)) {
		fmt.Fprintf(&b, "%s: mode %s\n", cell(importer.Describe(scope)), cmp.Or(plan.Modes[scope], "IMPORT ends"))
	}
	for _, scope := range slices.Sorted(maps.Keys(plan.Reserve)) {
		fmt.Fprintf(&b, "%s: new ids begin after %d\n", cell(importer.Describe(scope)), plan.Reserve[scope])
	}
	for _, conflict := range plan.Conflicts {
		fmt.Fprintf(&b, "conflict: %s\n", cell(conflict))
	}
	_, err := fmt.Fprint(c.OutOrStdout(), b.String())
	return err
}
