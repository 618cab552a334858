package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// connection is the flags that say which cluster a command talks to.
type connection struct{ brokers []string }

func (f *connection) flag(c *cobra.Command) {
	start := []string{"127.0.0.1:9092"}
	if env := os.Getenv("OTTLA_BROKERS"); env != "" {
		start = strings.Split(env, ",")
	}
	c.PersistentFlags().StringSliceVarP(&f.brokers, "brokers", "b", start,
		"bootstrap brokers, as `HOST:PORT[,...]`; $OTTLA_BROKERS sets the default")
}

// reachTimeout is how long a command waits for the first broker to answer.
const reachTimeout = 5 * time.Second

// client returns a client that has reached a broker, or an error within reachTimeout. The end of ctx
// fails all requests of the client, including those that wait for a frozen broker.
func (f *connection) client(ctx context.Context, opts ...kgo.Opt) (*kgo.Client, error) {
	return f.clientUntil(ctx, ctx, opts...)
}

// clientUntil is client for a command that has work to finish after ctx ends. ctx bounds the wait for
// the first broker, and the client works until alive ends.
func (f *connection) clientUntil(ctx, alive context.Context, opts ...kgo.Opt) (*kgo.Client, error) {
	// A request's own context does not interrupt the handshake of a new connection; the client's does.
	alive, abandon := context.WithCancel(alive)
	ctx, cancel := context.WithTimeout(ctx, reachTimeout)
	defer cancel()
	keep := context.AfterFunc(ctx, abandon)
	common := []kgo.Opt{kgo.SeedBrokers(f.brokers...), kgo.ClientID("ottla"), kgo.WithContext(alive)}
	cl, err := kgo.NewClient(append(common, opts...)...)
	if err != nil {
		abandon()
		return nil, fmt.Errorf("cannot create a client for --brokers %q: %w", strings.Join(f.brokers, ","), err)
	}
	if err = cl.Ping(ctx); err == nil && keep() {
		return cl, nil
	}
	err = cmp.Or(ctx.Err(), err)
	abandon()
	cl.Close()
	if errors.Is(err, context.DeadlineExceeded) {
		err = fmt.Errorf("no response within %v (%w)", reachTimeout, err)
	}
	return nil, fmt.Errorf("no broker answers at %s: %w; check that the broker is running, "+
		"or give its address with --brokers", strings.Join(f.brokers, ","), err)
}

// admin returns an administrative client and what closes it.
func (f *connection) admin(ctx context.Context) (*kadm.Client, func(), error) {
	cl, err := f.client(ctx)
	if err != nil {
		return nil, nil, err
	}
	return kadm.NewClient(cl), cl.Close, nil
}

// completeTopics offers the names of the cluster's topics to the shell.
func (f *connection) completeTopics(c *cobra.Command, _ []string, _ string) ([]string, cobra.ShellCompDirective) {
	adm, done, err := f.admin(c.Context())
	if err != nil {
		return nil, cobra.ShellCompDirectiveError
	}
	defer done()
	topics, err := adm.ListTopics(c.Context())
	if err != nil {
		return nil, cobra.ShellCompDirectiveError
	}
	return topics.Names(), cobra.ShellCompDirectiveNoFileComp
}
