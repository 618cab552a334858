package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/base/login"
	"ottla/protocol/listener/certs"
)

// connection is the flags that say which cluster a command talks to, and how.
type connection struct {
	brokers []string
	chosen  func() bool // whether --brokers or its variable was given
	login   loginFlags
	opts    []kgo.Opt      // set by options
	user    login.Settings // likewise
}

func (f *connection) flag(c *cobra.Command) {
	start, env := []string{"127.0.0.1:9092"}, os.Getenv("OTTLA_BROKERS")
	if env != "" {
		start = strings.Split(env, ",")
	}
	c.PersistentFlags().StringSliceVarP(&f.brokers, "brokers", "b", start,
		"bootstrap brokers, as `HOST:PORT[,...]`; $OTTLA_BROKERS or the client properties set the default")
	f.chosen = func() bool { return env != "" || c.PersistentFlags().Changed("brokers") }
	f.login.flag(c)
}

// options returns the options that all clients of the command share, and settles f.brokers. It reads
// files and asks for a password only the first time.
func (f *connection) options() ([]kgo.Opt, error) {
	if f.opts != nil {
		return f.opts, nil
	}
	settings, err := f.login.settings()
	if err != nil {
		return nil, err
	}
	if servers := settings.Properties["bootstrap.servers"]; servers != "" && !f.chosen() {
		f.brokers = strings.FieldsFunc(servers, func(r rune) bool { return r == ',' || r == ' ' })
	}
	opts, err := settings.Options()
	if err != nil {
		return nil, fmt.Errorf("cannot set up the connection: %w", err)
	}
	f.user = settings
	f.opts = append(opts, kgo.ClientID("ottla"))
	return f.opts, nil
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
	shared, err := f.options()
	if err != nil {
		return nil, err
	}
	// A request's own context does not interrupt the handshake of a new connection; the client's does.
	kept, abandon := context.WithCancel(alive)
	ctx, cancel := context.WithTimeout(ctx, reachTimeout)
	defer cancel()
	keep := context.AfterFunc(ctx, abandon)
	// A broker that is down behind a proxy hangs up, and the next one may answer.
	own := []kgo.Opt{kgo.SeedBrokers(f.brokers...), kgo.WithContext(kept), kgo.AlwaysRetryEOF(), admin.FarTimestamps()}
	watch := watchOf(ctx)
	watched := watch.options(admin.Seeds{Addresses: f.brokers, Options: shared}, f.user)
	cl, err := kgo.NewClient(slices.Concat(shared, watched, own, opts)...)
	if err != nil {
		abandon()
		return nil, fmt.Errorf("cannot create a client for --brokers %q: %w", strings.Join(f.brokers, ","), err)
	}
	if err = cl.Ping(ctx); err == nil && keep() {
		detour := watch.start(cl)
		if detour == "" {
			watch.noteEarlierTopics(cl)
			return cl, nil
		}
		// The client has learned outdated brokers and an outdated controller from its seed.
		abandon()
		cl.Close()
		f.brokers = []string{detour}
		return f.clientUntil(ctx, alive, opts...)
	}
	err = cmp.Or(ctx.Err(), err)
	abandon()
	cl.Close()
	if rejected := f.rejected(err); rejected != nil {
		return nil, rejected
	}
	if errors.Is(err, context.DeadlineExceeded) {
		err = fmt.Errorf("no response within %v (%w)", reachTimeout, err)
	}
	return nil, fmt.Errorf("no broker answers at %s: %w; check that the broker is running, "+
		"or give its address with --brokers; a starting node serves clients only once it has reached the metadata "+
		"quorum", strings.Join(f.brokers, ","), err)
}

// rejected explains an error that comes from TLS or the login, or from their absence. It returns nil
// for any other.
func (f *connection) rejected(err error) error {
	brokers := strings.Join(f.brokers, ",")
	if handshake, ok := errors.AsType[*login.HandshakeError](err); ok {
		return fmt.Errorf("cannot connect to %s: %w", brokers, handshake)
	}
	if explained := certs.ExplainServerFailure(err); explained != err { // TLS 1.3 refuses after the client's handshake
		return fmt.Errorf("cannot connect to %s: %w", brokers, explained)
	}
	if token, ok := errors.AsType[*login.TokenError](err); ok {
		return fmt.Errorf("cannot log in at %s: %w", brokers, token)
	}
	if _, closed := errors.AsType[*kgo.ErrFirstReadEOF](err); closed {
		return fmt.Errorf("no broker answers at %s: the connection was closed; either the node is still starting, "+
			"which lasts for as long as the metadata quorum is lost, or its "+
			"listener needs TLS or a login: give --command-config, or --tls and --sasl-user", brokers)
	}
	for code, cause := range map[*kerr.Error]string{
		kerr.SaslAuthenticationFailed: "the broker rejected the credentials; its log has the reason",
		kerr.UnsupportedSaslMechanism: "the listener does not enable this mechanism; choose another --sasl-mechanism",
		kerr.IllegalSaslState:         "the listener does not use SASL",
	} {
		if errors.Is(err, code) {
			return fmt.Errorf("cannot log in at %s: %w", brokers, &admin.BrokerError{Code: code, Text: cause})
		}
	}
	return nil
}

// withClient makes a command's RunE from a function that needs a client of the cluster.
func (f *connection) withClient(
	run func(c *cobra.Command, cl *kgo.Client, args []string) error) func(*cobra.Command, []string) error {
	return func(c *cobra.Command, args []string) error {
		return f.use(c, func(cl *kgo.Client) error { return run(c, cl, args) })
	}
}

// use calls run with a client of the cluster, for a command that checks its arguments first.
func (f *connection) use(c *cobra.Command, run func(*kgo.Client) error, opts ...kgo.Opt) error {
	cl, err := f.client(c.Context(), opts...)
	if err != nil {
		return err
	}
	defer cl.Close()
	return run(cl)
}

// completeTopics offers the names of the cluster's topics to the shell.
func (f *connection) completeTopics(c *cobra.Command, _ []string, typed string) ([]string, cobra.ShellCompDirective) {
	cl, err := f.client(c.Context())
	if err != nil {
		return nil, cobra.ShellCompDirectiveError
	}
	defer cl.Close()
	topics, err := kadm.NewClient(cl).ListTopics(c.Context())
	if err != nil {
		return nil, cobra.ShellCompDirectiveError
	}
	return offer(topics.Names(), typed)
}

// offer returns the names that complete a word. The shell reads them from a pipe, and prints them as they are.
func offer(names []string, typed string) ([]string, cobra.ShellCompDirective) {
	unfit := func(name string) bool { return !strings.HasPrefix(name, typed) || cell(name) != name }
	return slices.DeleteFunc(names, unfit), cobra.ShellCompDirectiveNoFileComp
}
