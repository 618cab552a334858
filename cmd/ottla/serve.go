package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"ottla"
	"ottla/internal/admin"
	"ottla/internal/admin/apply"
	"ottla/internal/base/limits"
	"ottla/internal/base/local"
	"ottla/log/batch"
	"ottla/protocol/config"
)

// serveFlags is the command line of `ottla serve`; every other setting is a Kafka property, from --config or --set.
type serveFlags struct {
	node       ottla.Config
	nodeID     int32
	secretFile string
	file       string
	applyFile  string
	set        []string
	logLevel   string
	logJSON    bool
	kafkaReady bool
	drain      time.Duration

	check, stopWhenSafe bool
	throwaway           throwawayFlags
}

func newServe() *cobra.Command {
	var f serveFlags
	c := &cobra.Command{
		Use:   "serve",
		Short: "Run a node",
		Long: `Run a node in the foreground. Without flags, the node stores its data in ./ottla-data, accepts
Kafka clients on localhost:9092, and serves the console, /readyz, /healthz and /metrics on
127.0.0.1:9080. --listen :9092 opens it to the network, and so do --advertise, --join and Kafka's
listener or quorum settings.

A node with an empty data directory starts a new cluster, unless --join names an existing one.
Every other setting is a Kafka property. From weakest to strongest, properties come from --config,
from KAFKA_* and OTTLA_* variables such as KAFKA_LOG_DIRS, and from --set. The log goes to standard
error. SIGTERM or SIGINT stops the node cleanly; a second signal stops it at once. With
--stop-when-safe, the first signal waits until the cluster can spare the node, the second stops it
cleanly, and the third at once.

--throwaway is a Kafka for tests. It has no ballast, no trash and no delay for a group's first join,
ignores KAFKA_* and OTTLA_* variables, logs only problems, and removes its data when it ends.
With --nodes, --advertise takes one HOST:PORT for each node, separated by commas, and only clients
use it.`,
		Example: `  ottla serve
  ottla serve --throwaway --nodes 3
  ottla serve --data /var/lib/ottla --listen :9092 --advertise broker.example.org:9092
  ottla serve --config server.properties --set log.retention.hours=24
  ottla serve --data d2 --listen :9192 --http "" --join localhost:9092 --secret-file d1/cluster.secret`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return f.run(c) },
	}
	c.Flags().StringVar(&f.node.Data, "data", "", "`DIR` that holds all data (default: log.dirs, or else \"ottla-data\")")
	c.Flags().StringVar(&f.node.Listen, "listen", "",
		"`HOST:PORT` for Kafka clients; port 0 picks a free port (default: listeners, or else port 9092, on "+
			"loopback unless the node has an address to advertise or a cluster)")
	c.Flags().StringVar(&f.node.Advertise, "advertise", "",
		"`HOST:PORT` that clients and other nodes are told to connect to (default: advertised.listeners, or else "+
			"the address that the client connected to)")
	c.Flags().StringVar(&f.node.HTTP, "http", "127.0.0.1:9080",
		"`HOST:PORT` for the console, /readyz, /healthz and /metrics; port 0 picks a free port, "+
			"and \"\" turns HTTP off")
	c.Flags().Int32Var(&f.nodeID, "node-id", 1,
		"this node's `ID`; if not given, it comes from node.id or the data directory, or the cluster assigns one "+
			"to a joining node")
	c.Flags().StringSliceVar(&f.node.Join, "join", nil,
		"nodes of the cluster to join, as `HOST:PORT[,...]`; needed only while the data directory is empty")
	c.Flags().IntVar(&f.node.BootstrapExpect, "bootstrap-expect", 0,
		"bootstrap a new cluster once `N` empty nodes of --join, including this one, can reach each other")
	c.Flags().StringVar(&f.secretFile, "secret-file", "",
		"`FILE` with the cluster's secret: a copy of cluster.secret from a node's data directory (default: the "+
			"secret in $OTTLA_SECRET)")
	c.Flags().StringVar(&f.node.Registry, "registry", "",
		"turn the schema registry on, and also serve it at the root of this `HOST:PORT`, such as :8081")
	c.Flags().StringVar(&f.node.Storage, "storage", "",
		"`URL` of the object store for tiered topics: file:///DIR, s3://BUCKET/PREFIX, az://... or gs://... (default: "+
			"ottla.storage.url, or else ottla.objects in the data directory)")
	c.Flags().StringVar(&f.file, "config", "", "Kafka server.properties `FILE`")
	c.Flags().StringArrayVar(&f.set, "set", nil,
		"set a property, as `KEY=VALUE`; overrides --config and the environment; repeatable; "+
			"write a secret as ${env:NAME} or ${file:PATH:KEY}")
	c.Flags().StringVar(&f.applyFile, "apply", "",
		"YAML `FILE` of topics, users and more to apply if it is new or has changed, as \"ottla apply\" does without flags")
	c.Flags().StringVar(&f.logLevel, "log-level", "info", "log `LEVEL`: debug, info, warn or error")
	c.Flags().BoolVar(&f.logJSON, "log-json", false, "write the log as JSON lines")
	c.Flags().BoolVar(&f.kafkaReady, "print-kafka-ready", false,
		"once the node is ready, print the phrases of Kafka's log that tools such as Testcontainers wait for")
	c.Flags().DurationVar(&f.drain, "drain", 10*time.Second, "how long a shutdown waits for requests in flight")
	c.Flags().BoolVar(&f.check, "check", false,
		"check the settings as for an empty data directory, and exit; uses no port, network or data directory")
	c.Flags().BoolVar(&f.stopWhenSafe, "stop-when-safe", false,
		"after SIGTERM or SIGINT, keep serving until a stop costs neither the metadata quorum nor min.insync.replicas")
	f.throwaway.add(c)
	return c
}

func (f *serveFlags) logger() (*slog.Logger, error) {
	var level slog.Level
	if err := level.UnmarshalText([]byte(f.logLevel)); err != nil {
		return nil, fmt.Errorf("invalid --log-level %q: use debug, info, warn or error", f.logLevel)
	}
	o := &slog.HandlerOptions{Level: level}
	if f.logJSON {
		return slog.New(slog.NewJSONHandler(stderr, o)), nil
	}
	return slog.New(slog.NewTextHandler(stderr, o)), nil
}

// properties reads --config and lays the environment and then --set over it.
func (f *serveFlags) properties() (map[string]string, error) {
	props := map[string]string{}
	if f.file != "" {
		file, err := os.Open(f.file)
		if err != nil {
			return nil, fmt.Errorf("cannot read --config: %w", err)
		}
		defer file.Close() // read only: nothing to lose
		if props, err = config.ParseProperties(file); err != nil {
			return nil, fmt.Errorf("%s: %w", f.file, err)
		}
	}
	logger := cmp.Or(f.node.Logger, slog.Default())
	props, err := config.ApplyEnvironment(props, os.Environ(), os.ReadFile, logger)
	if err != nil {
		return nil, err
	}
	// The node reads the JVM's options from the environment. ApplyEnvironment has reported a missing file.
	if options, err := os.ReadFile(os.Getenv("KAFKA_OPTS_FILE")); err == nil {
		if err := os.Setenv("KAFKA_OPTS", strings.TrimSpace(string(options))); err != nil {
			return nil, fmt.Errorf("KAFKA_OPTS_FILE: %w", err)
		}
	}
	for _, s := range f.set {
		k, v, ok := strings.Cut(s, "=")
		if k = strings.TrimSpace(k); !ok || k == "" || strings.ContainsAny(k, ": \t") {
			return nil, fmt.Errorf("invalid --set %q: use the form KEY=VALUE", config.Mask(s))
		}
		v = admin.ConfigValue(k, v)
		if old, has := props[k]; has && strings.TrimSpace(old) != strings.TrimSpace(v) {
			logger.Warn("--set overrides a setting", "setting", k)
		}
		props[k] = v
	}
	return props, nil
}

// secretVariable holds the secret of the cluster. There is no flag for it: everybody on a host may read those.
const secretVariable = "OTTLA_SECRET"

func (f *serveFlags) secret() (string, error) {
	if f.secretFile == "" {
		return strings.TrimSpace(os.Getenv(secretVariable)), nil
	}
	text, err := os.ReadFile(f.secretFile)
	if err != nil {
		return "", fmt.Errorf("cannot read --secret-file: %w", err)
	}
	secret := strings.TrimSpace(string(text))
	if other := strings.TrimSpace(os.Getenv(secretVariable)); other != "" && other != secret {
		f.node.Logger.Warn("--secret-file overrides a different secret in " + secretVariable)
	}
	return secret, nil
}

func (f *serveFlags) run(c *cobra.Command) error {
	if f.throwaway != (throwawayFlags{}) || c.Flags().Changed("nodes") {
		return f.runThrowaway(c)
	}
	if f.check && !c.Flags().Changed("log-level") {
		f.logLevel = "warn"
	}
	wanted, err := f.resolve(c)
	if err != nil {
		return err
	}
	if f.check {
		return f.checkSettings(c)
	}
	return f.serve(c, wanted, func(n *ottla.Node) error {
		f.printAddresses(c, n)
		return nil
	})
}

// resolve completes the node's configuration, and returns the file of --apply, if any.
func (f *serveFlags) resolve(c *cobra.Command) (_ *apply.File, err error) {
	if f.node.Logger, err = f.logger(); err != nil {
		return nil, err
	}
	if f.node.Properties, err = f.properties(); err != nil {
		return nil, err
	}
	if f.node.Secret, err = f.secret(); err != nil {
		return nil, err
	}
	if c.Flags().Changed("node-id") {
		f.node.NodeID = &f.nodeID
	}
	return f.fileToApply(c)
}

// serve runs the node until the command's context ends. It calls announce once the node serves clients.
func (f *serveFlags) serve(c *cobra.Command, wanted *apply.File, announce func(*ottla.Node) error) error {
	logger := f.node.Logger
	patience := c.Context()
	if f.stopWhenSafe {
		var release func()
		patience, release = untilSecondSignal(context.WithoutCancel(c.Context()))
		defer release()
	}
	if err := tuneThreads(); err != nil {
		logger.Warn("cannot tune thread scheduling; the node may use more CPU", "error", err)
	}
	if err := batch.GiveWay(); err != nil {
		logger.Warn("cannot lower the priority of decompression threads; large compressed batches may delay "+
			"other requests by milliseconds", "error", err)
	}
	if limit, err := limits.CgroupMemory(os.DirFS("/")); err == nil && limit > 0 { // the node logs an error
		limits.LimitRuntime(limit)
	}
	n, err := ottla.Start(c.Context(), f.node)
	if err != nil && c.Context().Err() != nil && errors.Is(err, context.Canceled) {
		logger.Info("stopped before it was ready", "reason", err)
		return nil
	}
	if err != nil {
		return err
	}
	stopApplying, err := applyAtStart(c.Context(), n, wanted)
	if err != nil {
		return errors.Join(err, n.Close(c.Context()))
	}
	defer stopApplying()
	if err := announce(n); err != nil {
		return errors.Join(err, n.Close(c.Context()))
	}
	select {
	case <-c.Context().Done():
		if f.stopWhenSafe {
			local.AwaitSafeStop(patience, n)
		}
	case <-n.Done(): // it ended by itself: Close tells why
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(c.Context()), f.drain)
	defer cancel()
	return n.Close(ctx)
}

func (f *serveFlags) printAddresses(c *cobra.Command, n *ottla.Node) {
	fmt.Fprintf(c.OutOrStdout(), "listening on %s\n", n.Addr())
	hasAddress := f.node.Listen != "" || f.node.Properties["listeners"] != ""
	if at, ok := n.Addr().(*net.TCPAddr); ok && at.IP.IsLoopback() && !hasAddress {
		fmt.Fprintln(c.OutOrStdout(), "only this machine can connect to that port; to open it to other clients and "+
			"nodes, without a login, add --listen :9092 or set listeners=PLAINTEXT://:9092")
	}
	if a := n.HTTPAddr(); a != nil {
		fmt.Fprintf(c.OutOrStdout(), "http on %s\n", a)
	}
	if a := n.RegistryAddr(); a != nil {
		fmt.Fprintf(c.OutOrStdout(), "registry on %s\n", a)
	}
	if all := n.Listeners(); len(all) > 1 {
		for _, l := range all {
			fmt.Fprintf(c.OutOrStdout(), "listener %s (%s) on %s\n", l.Name, l.SecurityProtocol, l.Addr)
		}
	}
	if url := n.ConsoleURL(); url != "" {
		fmt.Fprintf(c.OutOrStdout(), "console at %s\n", url)
	}
	if f.kafkaReady {
		fmt.Fprintln(c.OutOrStdout(), kafkaReadyLine(n.NodeID(), f.node.Properties["process.roles"]))
	}
}

func (f *serveFlags) checkSettings(c *cobra.Command) error {
	if err := local.Check(c.Context(), f.node, f.applyFile != ""); err != nil {
		return err
	}
	fmt.Fprintln(c.OutOrStdout(), "the settings are valid")
	return nil
}
