package main

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin/mirroradmin"
	"ottla/internal/meta/mirror/api"
	"ottla/internal/meta/mirror/wording"
)

func newMirror() *cobra.Command {
	var to connection
	c := &cobra.Command{
		Use:   "mirror",
		Short: "Copy a running Kafka or ottla cluster with its offsets, to move in or keep a standby",
		Long: `A mirror copies topics, their records at the same offsets, group offsets and ACLs from another
cluster, the source. A move takes the steps create, status, forward, promote and delete.

--brokers names the cluster that receives the copy. "list" and "status" need Describe on that
cluster, and the other commands Alter.`,
	}
	to.flag(c)
	c.AddCommand(newMirrorCreate(&to), newMirrorAlter(&to), newMirrorList(&to), newMirrorStatus(&to),
		newMirrorForward(&to), newMirrorPromote(&to), newMirrorDelete(&to))
	return c
}

// withMirrorClient is withClient for the mirror commands, whose requests may take a minute.
func (f *connection) withMirrorClient(
	run func(c *cobra.Command, cl *kgo.Client, args []string) error) func(*cobra.Command, []string) error {
	return func(c *cobra.Command, args []string) error {
		if slices.Contains(args, "") {
			return usageErrorf(c, "the name of a mirror or topic is empty")
		}
		timeout := kgo.RequestTimeoutOverhead(mirroradmin.MirrorCommandTimeout)
		return f.use(c, func(cl *kgo.Client) error { return run(c, cl, args) }, timeout)
	}
}

// completeMirrors offers the mirrors to the shell, and then that mirror's topics if the command takes any.
func (f *connection) completeMirrors(
	c *cobra.Command, args []string, typed string,
) ([]string, cobra.ShellCompDirective) {
	cl, err := f.client(c.Context())
	if err != nil {
		return nil, cobra.ShellCompDirectiveError
	}
	defer cl.Close()
	resp, err := mirroradmin.AskMirror(c.Context(), cl, api.Request{Op: api.Describe})
	if err != nil {
		return nil, cobra.ShellCompDirectiveError
	}
	var names []string
	for _, m := range resp.Mirrors {
		if len(args) == 0 {
			names = append(names, m.Name)
		} else if m.Name == args[0] && strings.Contains(c.Use, "TOPIC") {
			names = wording.MirrorTopics(&m, func(t api.Topic) bool { return !slices.Contains(args[1:], t.Name) })
		}
	}
	return offer(names, typed)
}

// changeMirror sends a command, and prints the answer as JSON or as format words it. A refusal is an error.
func changeMirror(
	c *cobra.Command, cl *kgo.Client, out *output, r api.Request, format func(api.Response) string,
) error {
	resp, err := mirroradmin.AskMirror(c.Context(), cl, r)
	if err != nil {
		return err
	}
	refusal := mirroradmin.MirrorRefusal(r, resp)
	if resp.Plan != nil {
		warnEach(c, wording.FindingTexts(resp.Plan.Warnings))
	}
	switch {
	case out.json():
		err = out.value(c, resp)
	case refusal == nil || r.DryRun:
		_, err = fmt.Fprint(c.OutOrStdout(), format(resp))
	}
	return errors.Join(err, refusal)
}

func newMirrorForward(to *connection) *cobra.Command {
	var out output
	var undo bool
	c := &cobra.Command{
		Use:   "forward NAME [TOPIC...]",
		Short: "Let producers use either cluster, by sending their records on to the source",
		Long: `Let producers write to the mirror's topics here, or to the named ones. Their records are sent on to
the source, and acknowledged once the mirror has copied them back, so producers can move one at a
time. Transactional producers are not forwarded. The mirror's user needs Write at the source.`,
		Example: `  ottla mirror forward old
  ottla mirror forward old orders payments
  ottla mirror forward old --undo`,
		Args:              cobra.MinimumNArgs(1),
		ValidArgsFunction: to.completeMirrors,
		RunE: to.withMirrorClient(func(c *cobra.Command, cl *kgo.Client, args []string) error {
			r := api.Request{Op: api.Forward, Mirror: args[0], Topics: args[1:]}
			if undo {
				r.Op = api.Unforward
			}
			return changeMirror(c, cl, &out, r, func(resp api.Response) string { return formatTransition(r, resp) })
		}),
	}
	c.Flags().BoolVar(&undo, "undo", false, "refuse producers again; move them back to the source first")
	out.flag(c)
	return c
}

func newMirrorPromote(to *connection) *cobra.Command {
	var out output
	var force, ignoreSlow bool
	c := &cobra.Command{
		Use:   "promote NAME [TOPIC...]",
		Short: "Finish the copy, and make mirrored topics ordinary ones",
		Long: `Copy the last records of the mirror's topics, or of the named ones, and make them ordinary topics.
This cannot be undone. The command refuses while another producer writes to the source. One that
pauses between its writes counts as gone after twice its usual pause. Until the mirror is deleted,
"ottla mirror status" reports records that the source gets later.

--force does not wait for the source. It aborts open transactions, and prints what each partition
may lack. The command does not ask for confirmation.`,
		Example: `  ottla mirror promote old
  ottla mirror promote old orders
  ottla mirror promote primary --force`,
		Args:              cobra.MinimumNArgs(1),
		ValidArgsFunction: to.completeMirrors,
		RunE: to.withMirrorClient(func(c *cobra.Command, cl *kgo.Client, args []string) error {
			r := api.Request{Op: api.Promote, Mirror: args[0], Topics: args[1:], Force: force}
			r.IgnoreSlowProducers = ignoreSlow
			return changeMirror(c, cl, &out, r, func(resp api.Response) string { return formatTransition(r, resp) })
		}),
	}
	c.Flags().BoolVar(&force, "force", false, "give up what has not been copied, because the source is gone")
	c.Flags().BoolVar(&ignoreSlow, "ignore-slow-producers", false,
		"do not wait for producers that write rarely, because they are known to be gone; everything is still copied")
	out.flag(c)
	return c
}

func newMirrorDelete(to *connection) *cobra.Command {
	var out output
	var topics, force bool
	c := &cobra.Command{
		Use:   "delete NAME",
		Short: "Delete a mirror, and keep its promoted topics",
		Long: `Delete a mirror and its login for the source. Promoted topics stay, and the source is not changed.
While a topic is not promoted, the command is refused without --delete-topics, which also deletes the
queues and ACLs that were copied for such topics. It does not ask for confirmation.`,
		Example:           "  ottla mirror delete old\n  ottla mirror delete trial --delete-topics",
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: to.completeMirrors,
		RunE: to.withMirrorClient(func(c *cobra.Command, cl *kgo.Client, args []string) error {
			r := api.Request{Op: api.Delete, Mirror: args[0], DeleteTopics: topics, Force: force}
			return changeMirror(c, cl, &out, r, func(api.Response) string {
				if topics {
					return fmt.Sprintf("Deleted mirror %s, and its topics that were not promoted.\n", cell(r.Mirror))
				}
				return fmt.Sprintf("Deleted mirror %s.\n", cell(r.Mirror))
			})
		}),
	}
	c.Flags().BoolVar(&topics, "delete-topics", false, "also delete the topics here that are not promoted")
	c.Flags().BoolVar(&force, "force", false,
		"delete it although the source is gone or has records or groups of promoted topics left, or consumers run here")
	out.flag(c)
	return c
}
