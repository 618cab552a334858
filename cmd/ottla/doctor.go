package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"ottla/internal/admin"
	"ottla/internal/admin/clusteradmin"
	"ottla/internal/base/limits"
	"ottla/log/vfs"
	"ottla/protocol"
)

type doctorFlags struct {
	to     connection
	out    output
	data   string
	strict bool
}

func newDoctor() *cobra.Command {
	var f doctorFlags
	c := &cobra.Command{
		Use:   "doctor",
		Short: "Check the cluster and its hosts, and say what to do about each finding",
		Long: `Check the cluster and the hosts of its nodes: everything that "ottla cluster health" finds,
advertised addresses that cannot be reached from here, unreplicated topics, tiered topics that
share a disk with the logs, clock skew, expiring certificates, the limit of open files, memory, free
space and fsync latency.

With --data, check this host for a node with that data directory, and a cluster only if brokers
are given too. No node has to run, and nothing is left in the directory. Without either, and if no
node runs at the default address, the command checks this host for ./ottla-data.

The exit code is 1 if there is a problem or the cluster cannot be reached, and otherwise 0. With
--strict a warning makes it 1 too.`,
		Example: `  ottla doctor
  ottla doctor --data /var/lib/ottla
  ottla doctor --brokers broker1:9092 --strict --output json`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return f.run(c) },
	}
	c.Flags().StringVar(&f.data, "data", "", "check this host for a node whose data directory is `DIR`")
	c.Flags().BoolVar(&f.strict, "strict", false, "exit with code 1 on warnings too")
	f.to.flag(c)
	f.out.flag(c)
	return c
}

func (f *doctorFlags) run(c *cobra.Command) error {
	all, err := f.diagnose(c.Context(), c.ErrOrStderr())
	if err != nil {
		return err
	}
	counts := map[clusteradmin.Status]int64{}
	for _, d := range all {
		counts[d.Status]++
	}
	problems, warnings := counts[clusteradmin.StatusProblem], counts[clusteradmin.StatusWarning]
	summary := count(problems, "problem") + " and " + count(warnings, "warning")
	failed := problems > 0 || f.strict && warnings > 0
	if f.out.json() {
		err = f.out.value(c, all)
	} else if printDiagnoses(c.OutOrStdout(), all); !failed {
		fmt.Fprintln(c.OutOrStdout(), "found "+summary)
	}
	if err == nil && failed {
		return errors.New("found " + summary)
	}
	return err
}

// diagnose checks the host, the cluster or both, as the command's help describes.
func (f *doctorFlags) diagnose(ctx context.Context, stderr io.Writer) ([]clusteradmin.Diagnosis, error) {
	byDefault := slices.Clone(f.to.brokers)
	opts, err := f.to.options()
	if err != nil {
		return nil, err
	}
	named := f.to.chosen() || !slices.Equal(f.to.brokers, byDefault) // client properties can name them too
	var cluster []clusteradmin.Diagnosis
	if named || f.data == "" {
		cluster, err = clusteradmin.DiagnoseCluster(ctx, admin.Seeds{Addresses: f.to.brokers, Options: opts})
		switch {
		case !named && errors.Is(err, syscall.ECONNREFUSED):
			fmt.Fprintf(stderr, "no node runs at %s, so only this host is checked\n", strings.Join(f.to.brokers, ","))
		case err != nil:
			return nil, cmp.Or(f.to.rejected(err), err)
		case f.data == "":
			return cluster, nil
		}
	}
	host := clusteradmin.Host{FS: vfs.OS{}}
	if host.Data, err = filepath.Abs(cmp.Or(f.data, "ottla-data")); err != nil {
		return nil, err
	}
	if host.OpenFiles, err = limits.OpenFiles(); err != nil {
		return nil, err
	}
	own, err := clusteradmin.DiagnoseHost(ctx, host)
	return append(cluster, own...), err
}

// printDiagnoses prints a line for each diagnosis, and its advice below. A check that all of several
// nodes have passed takes one line.
func printDiagnoses(w io.Writer, all []clusteradmin.Diagnosis) {
	const format = "%-8s %-13s %s\n"
	for len(all) > 0 {
		first, passed := all[0], map[int32]bool{}
		n := 0
		for ; n < len(all) && all[n].Check == first.Check; n++ {
			passed[all[n].Node] = true
		}
		same := all[:n]
		all = all[n:]
		finding := func(d clusteradmin.Diagnosis) bool { return d.Status != clusteradmin.StatusOK }
		if len(passed) > 1 && !slices.ContainsFunc(same, finding) {
			fmt.Fprintf(w, format, clusteradmin.StatusOK, first.Check, "passed on "+count(int64(len(passed)), "node"))
			continue
		}
		for _, d := range same {
			fmt.Fprintf(w, format, d.Status, d.Check, protocol.Printable(d.Message))
			if d.Advice != "" {
				fmt.Fprintf(w, format, "", "", protocol.Printable(d.Advice))
			}
		}
	}
}
