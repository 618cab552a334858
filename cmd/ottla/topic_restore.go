package main

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/admin/storageadmin"
	"ottla/internal/admin/trashadmin"
	"ottla/internal/base/phrase"
	"ottla/internal/health"
	"ottla/internal/meta/topicrestore"
	"ottla/protocol"
)

// topicRestore is the command "topic restore".
type topicRestore struct {
	undoFlags
	request topicrestore.Request
	out     output
}

func newTopicRestore(to *connection) *cobra.Command {
	var r topicRestore
	var at string
	var positions bool
	c := &cobra.Command{
		Use:   "restore NAME",
		Short: "Bring a topic back from the trash or the backup",
		Long: `Bring a deleted topic back, from the trash if it is there, and otherwise from the backup. With --at, take
what NAME had at a moment of the backup. Applications can keep running.

If a producer has created the name again, the restored topic takes its place and gets its records. Any
other topic that has the name needs --merge, --replace or --as.

A topic from the backup has no limit of retention, so that old records do not expire at once. The
command lists each config that it has changed.

The brokers do the work. If you interrupt the command, the restore goes on, and the command prints how
to wait for it or cancel it.`,
		Example: `  ottla topic restore orders
  ottla topic restore orders --at 90m --replace
  ottla topic restore orders --at 2026-01-02T15:04:05Z --as orders-before`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: to.completeTopics,
		RunE: func(c *cobra.Command, args []string) (err error) {
			r.request.Topic, r.request.As, r.request.Displacement = args[0], cmp.Or(r.as, args[0]), r.Displacement
			r.request.AllowWiderAccess = r.allowWiderAccess
			if c.Flags().Changed("positions") {
				r.request.Positions = &positions
			}
			if c.Flags().Changed("at") {
				if r.request.At, err = admin.ParseMoment(at, time.Now()); err != nil {
					return usageErrorf(c, "%w", err)
				}
			}
			run := func(cl *kgo.Client) error { return r.run(c, cl) }
			return to.use(c, run, kgo.RequestTimeoutOverhead(admin.StorageCommandTimeout))
		},
	}
	c.Flags().StringVar(&at, "at", "",
		"take the backup's last moment at or before `TIME`: "+phrase.TimeForms+" (default: the last with the topic)")
	c.Flags().BoolVar(&positions, "positions", false, "from the backup, give groups and queues their positions of that "+
		"moment (default: yes, unless the copy has another name and NAME still exists)")
	r.add(c)
	c.MarkFlagsMutuallyExclusive("at", "id")
	c.MarkFlagsMutuallyExclusive("at", "retention")
	r.out.flag(c)
	return c
}

func (r *topicRestore) run(c *cobra.Command, cl *kgo.Client) error {
	req := r.request
	if req.At.IsZero() {
		resumed, err := r.resumeSwap(c, cl, req.Topic)
		if err != nil {
			return err
		}
		if resumed {
			return r.printRestored(c, "")
		}
	}
	history, err := trashadmin.ReadHistory(c.Context(), cl, req.Topic)
	if err != nil {
		return err
	}
	if !req.At.IsZero() {
		return r.fromBackup(c, cl, req, history)
	}
	chosen, err := r.choose(c, history)
	if err != nil {
		return err
	}
	// Under another name, the backup gives a copy and leaves the original in the trash.
	copies := req.As != req.Topic && chosen.Backup != nil && r.retention == "" && r.id == ""
	if chosen.Trashed != nil && !copies {
		if req.Positions != nil && !*req.Positions {
			return usageErrorf(c, "--positions=false needs --at, because a topic from the trash keeps its positions")
		}
		noteOtherHolders(c, history, chosen.ID)
		if err := r.fromTrash(c, cl, *chosen.Trashed); err != nil {
			return err
		}
		return r.printRestored(c, admin.FormatMoment(chosen.Until()))
	}
	if r.retention != "" {
		return usageErrorf(c, "--retention needs a topic in the trash; one from the backup has no limit of retention")
	}
	if chosen.Backup != nil && !chosen.Live {
		req.At = chosen.Backup.Last
	}
	return r.fromBackup(c, cl, req, history)
}

// choose returns the topic that the command means without --at. The zero value leaves the refusal to the broker.
func (r *topicRestore) choose(c *cobra.Command, history trashadmin.History) (none trashadmin.Holder, _ error) {
	name, candidates := r.request.Topic, history.Candidates()
	switch {
	case r.id != "":
		for _, h := range append(history.Earlier, history.Live) {
			if h.ID.String() == r.id {
				return h, nil
			}
		}
		return none, cmp.Or(history.BackupErr, fmt.Errorf("neither the trash nor the backup has a topic %s with the id %s",
			protocol.Printable(name), protocol.Printable(r.id)))
	case r.request.As != name && history.Live.Backup != nil:
		if len(candidates) > 0 && candidates[0].Trashed != nil {
			warnf(c, "this copies the live topic %s, not the deleted one; `ottla topic restore %s` brings that back",
				name, admin.ShellName(name, fmt.Sprint("--id=", candidates[0].ID), "--as NAME"))
		}
		return history.Live, nil
	case r.Replace && (len(candidates) == 0 || candidates[0].Trashed == nil):
		return none, usageErrorf(c, "--replace needs --at or --id, because the trash has no topic %s", name)
	case len(candidates) == 0:
		if history.Live.Live && r.request.As == name { // as after a restore that has finished
			printNotes(c, "topic "+name+" exists, and the trash has no earlier one of this name")
		}
		return none, nil
	case len(candidates) > 1:
		fmt.Fprint(c.ErrOrStderr(), holderTable(candidates))
		return none, fmt.Errorf("%d deleted topics were named %s: %s", len(candidates), name, chooseByID)
	}
	return candidates[0], nil
}

func holderTable(holders []trashadmin.Holder) table {
	t := table{columns: []string{"id", "in", "until"}}
	for _, h := range holders {
		place := "backup"
		if h.Trashed != nil {
			place = "trash"
		}
		t.rows = append(t.rows, []any{h.ID.String(), place, admin.FormatMoment(h.Until())})
	}
	return t
}

// noteOtherHolders shows the earlier topics of the name that the command does not restore.
func noteOtherHolders(c *cobra.Command, history trashadmin.History, chosen protocol.TopicID) {
	isChosen := func(h trashadmin.Holder) bool { return h.ID == chosen }
	if history.BackupErr != nil && len(history.Earlier) > 0 {
		warnf(c, "the backup may have other topics of this name, but cannot be listed: %v", admin.Plain(history.BackupErr))
	}
	if others := slices.DeleteFunc(slices.Clone(history.Earlier), isChosen); len(others) > 0 {
		printNotes(c, "these topics have had the name too, and --id restores one of them:")
		fmt.Fprint(c.ErrOrStderr(), holderTable(others))
	}
}

func (r *topicRestore) printRestored(c *cobra.Command, moment string) error {
	return r.out.print(c, table{
		columns: []string{"topic", "restored from", "moment"}, rows: [][]any{{r.request.As, r.request.Topic, moment}},
	})
}

func (r *topicRestore) fromBackup(
	c *cobra.Command, cl *kgo.Client, req topicrestore.Request, history trashadmin.History,
) error {
	if err := r.confirmReplace(c, cl, req.As); err != nil {
		return err
	}
	state, err := storageadmin.BeginTopicRestore(c.Context(), cl, req)
	if err != nil {
		return fmt.Errorf("cannot restore topic %s: %w", req.Topic, err)
	}
	noteOtherHolders(c, history, state.Origin.ID)
	moment := admin.FormatMoment(state.Origin.Time)
	action := "restoring"
	switch {
	case state.Begun:
	case state.Finished:
		action = "nothing to do: an earlier command has restored"
	default:
		action = "still restoring"
	}
	fmt.Fprintf(c.ErrOrStderr(), "%s topic %s as %s from the moment %s\n", action, req.Topic, req.As, moment)
	printNotes(c, state.Origin.Changes...)
	req.ID, req.At = state.ID, state.Origin.Time
	err = withSchemas(c, cl, schemasFor(req.As), func() error {
		if err := awaitTopicRestore(c, cl, req, state.Swaps); err != nil || !state.Swaps {
			return err
		}
		return awaitSwap(c, cl, state.ID, req.As)
	})
	if err != nil {
		return err
	}
	return r.printRestored(c, moment)
}

func awaitTopicRestore(c *cobra.Command, cl *kgo.Client, req topicrestore.Request, swaps bool) error {
	show := watchRestore(c)
	origin, err := storageadmin.AwaitTopicRestore(c.Context(), cl, req, func(p topicrestore.Progress) {
		show(health.DescribeRestoreProgress(p))
	})
	if origin.SkippedGroups != "" {
		warnf(c, "some groups have got no position, because their ids have since passed from a consumer group to a "+
			"queue, or the reverse: %s", origin.SkippedGroups)
	}
	if err != nil && c.Context().Err() != nil {
		cancel := "ottla topic delete " + admin.ShellName(req.As)
		if swaps { // that would delete the live topic too
			cancel = "ottla trash purge " + admin.ShellName(req.As, fmt.Sprint("--id=", req.ID))
		}
		return interrupted(c.Context(), fmt.Sprintf("the restore goes on. `ottla topic restore %s` waits for it, "+
			"and `%s` cancels it",
			admin.ShellName(req.Topic, "--as", req.As, "--at", admin.FormatMoment(req.At)), cancel))
	}
	return err
}
