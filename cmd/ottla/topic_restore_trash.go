package main

// This file has the part of "topic restore" that works on the trash.

import (
	"cmp"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/admin/trashadmin"
	"ottla/internal/meta/topicrestore"
	"ottla/internal/meta/trash"
	"ottla/protocol"
)

const chooseByID = "choose one with --id, and add --merge to keep the records of the later ones in the trash too"

type undoFlags struct {
	id, as, retention string
	allowWiderAccess  bool
	topicrestore.Displacement
}

func (r *undoFlags) add(c *cobra.Command) {
	flags := c.Flags()
	flags.StringVar(&r.id, "id", "", "the topic's `ID`, if several have had this name")
	flags.StringVar(&r.as, "as", "", "restore the topic under this `NAME`")
	flags.StringVar(&r.retention, "retention", "",
		"from the trash, set retention.ms to this `TIME`, or -1 for no limit, so that old records do not expire at once")
	flags.BoolVar(&r.Merge, "merge", false,
		"append the records of the topics that have had the name since, also if they were not created automatically")
	flags.BoolVar(&r.Replace, "replace", false, "move the topic that has the name to the trash")
	flags.BoolVar(&r.allowWiderAccess, "allow-wider-access", false,
		"accept a name whose ACLs let users read the records who could not read them before")
	c.MarkFlagsMutuallyExclusive("merge", "replace")
	withYes(c)
}

// confirmReplace asks if the trash would not keep the topic that --replace moves there for a
// version from the backup.
func (r *undoFlags) confirmReplace(c *cobra.Command, cl *kgo.Client, name string) error {
	if !r.Replace {
		return nil
	}
	req := trash.Request{Deleting: []string{name}, Displacement: r.Displacement}
	return confirmLoss(c, trashadmin.Warnings(trashadmin.Foresee(c.Context(), cl, req))...)
}

func (r *undoFlags) fromTrash(c *cobra.Command, cl *kgo.Client, e trash.Entry) error {
	retention, err := trashadmin.ParseRetention(r.retention)
	if err != nil {
		return err
	}
	req := trash.Request{
		As: cmp.Or(r.as, e.Name), RetentionMs: retention, LiftRetention: true, Displacement: r.Displacement,
		AllowWiderAccess: r.allowWiderAccess,
	}
	if err := confirmLoss(c, trashadmin.ForecastRestore(c.Context(), cl, e, req)...); err != nil {
		return err
	}
	answer, err := trashadmin.Restore(c.Context(), cl, e, req)
	if err != nil {
		return err
	}
	warnEach(c, answer.Warnings)
	return withSchemas(c, cl, trashadmin.SchemasOf(e, req.As), func() error {
		if answer.Swaps {
			return awaitSwap(c, cl, e.ID, req.As)
		}
		if req.As == e.Name {
			printNotes(c, trashadmin.ClientAdvice)
		}
		return nil
	})
}

// resumeSwap waits for the restore that is giving the name to another topic, unless the flags may ask for something else.
func (r *undoFlags) resumeSwap(c *cobra.Command, cl *kgo.Client, topic string) (resumed bool, _ error) {
	name := cmp.Or(r.as, topic)
	id, err := trashadmin.RunningSwap(c.Context(), cl, name)
	if err != nil || id.IsZero() {
		return false, err
	}
	isPlain := r.id == "" && name == topic && !r.Replace
	if !isPlain && r.id != id.String() {
		return false, nil
	}
	fmt.Fprintf(c.ErrOrStderr(), "an earlier command is still restoring topic %s (%s); waiting for it\n", name, id)
	return true, withSchemas(c, cl, schemasFor(name), func() error { return awaitSwap(c, cl, id, name) })
}

// watchRestore lets the command outlast outages. It returns a function that prints a changed line every few seconds.
func watchRestore(c *cobra.Command) (show func(line string)) {
	const interval = 5 * time.Second
	watchOf(c.Context()).persist()
	shown, shownAt := "", time.Now()
	return func(line string) {
		if line != shown && time.Since(shownAt) >= interval {
			shown, shownAt = line, time.Now()
			fmt.Fprintln(c.ErrOrStderr(), line)
		}
	}
}

func awaitSwap(c *cobra.Command, cl *kgo.Client, id protocol.TopicID, name string) error {
	show := watchRestore(c)
	outcome, err := trashadmin.AwaitSwap(c.Context(), cl, id, name, func(problem string) {
		show("still restoring: " + cmp.Or(problem, "the brokers are copying records"))
	})
	if err != nil && c.Context().Err() != nil {
		return interrupted(c.Context(), fmt.Sprintf("the restore goes on. `ottla topic restore %s` waits for it",
			admin.ShellName(name)))
	}
	if err == nil {
		printNotes(c, append(trashadmin.DescribeOutcome(outcome, name), trashadmin.ClientAdvice)...)
	}
	return err
}

func printNotes(c *cobra.Command, notes ...string) {
	for _, note := range notes {
		fmt.Fprintln(c.ErrOrStderr(), "note:", note)
	}
}
