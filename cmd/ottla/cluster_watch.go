package main

import (
	"context"
	"fmt"
	"io"
	"sync"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin/clusteradmin"
)

// explainWaits prints to standard error why the controller's work of the given kinds has not finished,
// until stop is called. Meanwhile the command prints to w instead of out.
func explainWaits(c *cobra.Command, cl *kgo.Client, out io.Writer, kinds ...string) (w io.Writer, stop func()) {
	ctx, cancel := context.WithCancel(c.Context())
	var printing sync.Mutex // both streams may be the same writer
	var watching sync.WaitGroup
	stderr := lockedWriter{&printing, c.ErrOrStderr()}
	watching.Go(func() { clusteradmin.WatchWork(ctx, cl, func(line string) { fmt.Fprintln(stderr, line) }, kinds...) })
	return lockedWriter{&printing, out}, func() {
		cancel()
		watching.Wait()
	}
}

type lockedWriter struct {
	mu *sync.Mutex
	w  io.Writer
}

func (l lockedWriter) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.w.Write(b)
}
