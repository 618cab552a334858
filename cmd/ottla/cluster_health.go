package main

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/admin/clusteradmin"
	"ottla/internal/meta/finding"
)

func newClusterHealth(to *connection) *cobra.Command {
	var out output
	var check, ignoreStalled bool
	var timeout time.Duration
	c := &cobra.Command{
		Use:   "health",
		Short: "Report a lost quorum, down nodes, and offline, under-replicated or corrupt partitions",
		Long: `Report a lost metadata quorum, nodes that are down or drained, partitions that are offline,
under-replicated, corrupt or not being compacted, disks that are full, stalled or offline,
coordinators that cannot load, dead letters that cannot be written, and an object store that fails,
lags or lacks objects. Planned work counts until it has finished, such as the replicas that topics
gain when brokers join. Each finding names the next step, the reason for a wait, or the time left.
Without findings the command prints "all is well". Notices, such as load balancing or the features
that wait for "ottla cluster finalize", follow that line and do not count as findings. A notice about
a past event ends with "ottla cluster dismiss". Advice about the set-up is in "ottla doctor".

A mirror that has stopped or stalled is a finding, and so are writes to its source after a promotion.
While it makes progress, its lag and other problems are notices, which replace
"all is well". "ottla doctor --strict" fails if a mirror lags or fails.

The exit code is 0 whenever the cluster could be examined. With --check or --wait it is 0 only if
there is no finding, and 1 otherwise.`,
		Example: "  ottla cluster health\n" +
			"  ottla cluster health --check --output json\n" +
			"  ottla cluster health --wait 5m --brokers broker1:9092",
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			opts, err := to.options()
			if err != nil {
				return err
			}
			var ignored []finding.Kind
			if ignoreStalled {
				ignored = []finding.Kind{finding.MirrorFailing}
			}
			seeds := admin.Seeds{Addresses: to.brokers, Options: opts}
			findings, err := clusteradmin.AwaitHealthy(c.Context(), seeds, timeout, ignored...)
			err = cmp.Or(to.rejected(err), err)
			if err == nil {
				err = printFindings(c, &out, findings)
			}
			if problems := finding.Problems(findings); err == nil && problems > 0 && (check || c.Flags().Changed("wait")) {
				err = errors.New("the cluster is not healthy: " + count(int64(problems), "finding"))
			}
			if err != nil && timeout > 0 {
				return fmt.Errorf("gave up waiting after %s: %w", timeout, err)
			}
			return err
		},
	}
	c.Flags().BoolVar(&check, "check", false, "exit with code 1 if there is a finding")
	c.Flags().DurationVar(&timeout, "wait", 0,
		"retry for up to this `duration` until a node answers and there is no finding; implies --check")
	c.Flags().BoolVar(&ignoreStalled, "ignore-stalled-mirrors", false,
		"report a stalled mirror as a notice, to restart or replace nodes while its source is down")
	out.flag(c)
	return c
}

func printFindings(c *cobra.Command, out *output, findings []finding.Finding) error {
	if out.json() {
		return out.value(c, findings)
	}
	switch caveat := finding.Caveat(findings); {
	case finding.Problems(findings) > 0:
	case caveat != "":
		fmt.Fprintln(c.OutOrStdout(), caveat+", though every partition has a leader and its replicas are in sync")
	default:
		fmt.Fprintln(c.OutOrStdout(), "all is well: every partition has a leader, and all its replicas are in sync")
	}
	for _, f := range findings {
		fmt.Fprintln(c.OutOrStdout(), f.Message)
	}
	return nil
}

func newClusterDismiss(to *connection) *cobra.Command {
	return &cobra.Command{
		Use:   "dismiss KIND...",
		Short: "End the notices about past events, such as records that a table has rejected",
		Long: `End the findings of these kinds that "ottla cluster health" reports at present, if they are about
past events. Their messages name the kind. They leave health, the console and the metric for all
users, and come back only if the event happens again. A present problem cannot be dismissed.`,
		Example: "  ottla cluster dismiss table_rejected",
		Args:    cobra.MinimumNArgs(1),
		RunE: to.withClient(func(c *cobra.Command, cl *kgo.Client, args []string) error {
			opts, err := to.options()
			if err != nil {
				return err
			}
			var kinds []finding.Kind
			for _, arg := range args {
				kinds = append(kinds, finding.Kind(arg))
			}
			ended, err := clusteradmin.Dismiss(c.Context(), admin.Seeds{Addresses: to.brokers, Options: opts}, cl, kinds)
			if err != nil {
				return err
			}
			fmt.Fprintln(c.OutOrStdout(), "dismissed", count(int64(len(ended)), "finding"))
			return nil
		}),
	}
}
