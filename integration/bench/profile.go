package main

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"runtime/pprof"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
)

var cpuProfile = flag.String("profile", "", "directory for the CPU profiles of production, or file for that of "+
	"a node in an extra run of diskless-cpu")

// profiled calls run, which takes about length. With -profile, it writes CPU profiles of the clients and of
// each ottla node meanwhile. A later round replaces them.
func (t *testbed) profiled(ctx context.Context, length time.Duration, run func() error) error {
	fmt.Printf("%s: measuring for %v\n", t.name, length) // the cue for an external profiler
	if *cpuProfile == "" {
		return run()
	}
	if err := os.MkdirAll(*cpuProfile, 0o755); err != nil {
		return err
	}
	write := func(of any, profile []byte) error {
		name := fmt.Sprintf("%s-%v.pprof", strings.ReplaceAll(t.name, " ", "-"), of)
		return os.WriteFile(filepath.Join(*cpuProfile, name), profile, 0o644)
	}
	var clients bytes.Buffer
	if err := pprof.StartCPUProfile(&clients); err != nil {
		return err
	}
	var nodes errgroup.Group
	for i, n := range t.nodes {
		if n.look == nil {
			continue
		}
		nodes.Go(func() error {
			profile, err := n.look(ctx, fmt.Sprint("/debug/pprof/profile?seconds=", max(int(length.Seconds()), 1)))
			if err != nil {
				return err
			}
			return write(i+1, profile)
		})
	}
	err := run()
	pprof.StopCPUProfile()
	return errors.Join(err, nodes.Wait(), write("clients", clients.Bytes()))
}
