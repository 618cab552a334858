package main

// This file has `ottla serve --throwaway`: one node in this process, or with --nodes a cluster of child processes.

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"ottla"
	"ottla/internal/admin/apply"
	"ottla/internal/base/bootstrap"
	"ottla/internal/base/local"
	"ottla/internal/throwaway"
	"ottla/internal/throwaway/fault"
)

// maxThrowawayNodes keeps every node a voter, on which the answer to "restart" relies.
const maxThrowawayNodes = 3

// throwawayFlags are those of serveFlags that this file reads.
type throwawayFlags struct {
	on       bool
	nodes    int
	secure   bool
	port     int
	memberOf int // see throwaway.MemberFlag
}

func (t *throwawayFlags) add(c *cobra.Command) {
	c.Flags().BoolVar(&t.on, "throwaway", false,
		"for tests: use free loopback ports and a temporary directory, never sync, print the addresses as JSON, "+
			"and end with the parent process")
	c.Flags().IntVar(&t.nodes, "nodes", 0,
		"with --throwaway, run `N` nodes (1 to 3), and take commands such as \"kill ID\" on standard input")
	c.Flags().BoolVar(&t.secure, "secure", false,
		"with --nodes, turn on TLS, SCRAM and ACLs, and print the settings of a super user")
	c.Flags().IntVar(&t.port, "port", 0,
		"with --nodes, the first node's `PORT` for Kafka clients; the other nodes take the next ones "+
			"(default: free ports)")
	c.Flags().IntVar(&t.memberOf, throwaway.MemberFlag, 0, "")
	c.Flags().Lookup(throwaway.MemberFlag).Hidden = true
}

// check refuses the flags that would have no effect, or would tie the node to a real cluster.
func (t *throwawayFlags) check(c *cobra.Command) (err error) {
	mode, allowed := "--throwaway", []string{"throwaway", "data", "config", "set", "apply", "log-level", "log-json"}
	switch hasNodes := c.Flags().Changed("nodes"); {
	case !hasNodes && (c.Flags().Changed("secure") || c.Flags().Changed("port")):
		return usageErrorf(c, "--secure and --port need --throwaway and --nodes; "+
			`other nodes take --listen, and the files of "ottla security init"`)
	case !t.on:
		return usageErrorf(c, "--nodes needs --throwaway")
	case hasNodes && (t.nodes < 1 || t.nodes > maxThrowawayNodes):
		return usageErrorf(c, "invalid --nodes %d: use 1 to %d", t.nodes, maxThrowawayNodes)
	case hasNodes:
		mode, allowed = "--nodes", append(allowed, "nodes", "secure", "port", "advertise")
	default:
		allowed = append(allowed, "listen", "advertise", "http", "node-id", "registry")
	}
	c.Flags().Visit(func(f *pflag.Flag) {
		if !slices.Contains(allowed, f.Name) {
			err = usageErrorf(c, "--%s cannot be used with %s", f.Name, mode)
		}
	})
	return err
}

// untilStopped returns a context that ends with a signal or the parent process. A second signal, a closed terminal or
// a closed pipe does not end the process before it has cleaned up.
func untilStopped(ctx context.Context, parent int) (context.Context, context.CancelFunc) {
	// SIGTTIN would suspend a background job that reads its commands from a terminal.
	signal.Ignore(syscall.SIGPIPE, syscall.SIGTTIN)
	signals := []os.Signal{syscall.SIGINT, syscall.SIGTERM}
	if !signal.Ignored(syscall.SIGHUP) { // nohup ignores it
		signals = append(signals, syscall.SIGHUP)
	}
	ctx, stop := signal.NotifyContext(ctx, signals...)
	if parent == 0 {
		return ctx, stop
	}
	ctx, cancel := throwaway.UntilOrphaned(ctx, parent)
	return ctx, func() {
		cancel()
		stop()
	}
}

func (f *serveFlags) runThrowaway(c *cobra.Command) (err error) {
	parent := f.throwaway.memberOf
	if parent == 0 {
		parent, err = throwaway.Parent()
		if err := errors.Join(err, f.throwaway.check(c), throwaway.ClearEnvironment()); err != nil {
			return err
		}
	}
	ctx, stop := untilStopped(c.Context(), parent)
	defer stop()
	c.SetContext(ctx)
	if !c.Flags().Changed("log-level") {
		f.logLevel = "warn"
	}
	wanted, err := f.resolve(c)
	if err == nil {
		f.node.Properties, err = throwaway.Properties(f.node.Properties)
	}
	if err != nil {
		return err
	}
	if f.throwaway.nodes > 0 {
		return f.runThrowawayCluster(c)
	}
	return f.runThrowawayNode(c, wanted, parent)
}

func (f *serveFlags) runThrowawayNode(c *cobra.Command, wanted *apply.File, parent int) (err error) {
	var dir *throwaway.Directory
	isMember := f.throwaway.memberOf != 0
	if isMember {
		dir, err = throwaway.DirectoryOfMember(f.node.Data)
	} else {
		dir, err = throwaway.MakeDirectory(f.node.Data)
	}
	if err != nil {
		return err
	}
	if isMember {
		properties, err := throwaway.MemberProperties(f.node.Data)
		if err != nil {
			return err
		}
		maps.Copy(f.node.Properties, properties)
		c.SetContext(fault.Intercepted(bootstrap.Throwaway(c.Context()), dir.Path, int(f.nodeID)))
	} else {
		f.node.Data = filepath.Join(dir.Path, "node")
	}
	if f.node.Listen == "" && f.node.Properties["listeners"] == "" {
		f.node.Listen = "127.0.0.1:0"
	}
	if !c.Flags().Changed("http") {
		f.node.HTTP = "127.0.0.1:0"
	}
	f.node.FS, f.drain = throwaway.UnsyncedFS(), time.Second
	err = f.serve(c, wanted, func(n *ottla.Node) error {
		access, err := local.AdminOf(n)
		if wanted != nil && (err != nil || access.Unapplied.Load()) {
			return errors.New("cannot apply the file of --apply: it is refused, or needs more nodes")
		}
		if isMember && err != nil {
			return err
		}
		if isMember { // the parent asks nothing before it has read the addresses
			go func() {
				member := throwaway.Member{ID: f.nodeID, Admin: access, Applied: wanted}
				err := member.Serve(c.Context(), c.InOrStdin(), c.OutOrStdout())
				if err != nil && os.Getppid() == parent {
					n.Logger.Error("cannot answer the parent process", "error", err)
				}
			}()
		}
		return json.NewEncoder(c.OutOrStdout()).Encode(throwaway.AddressesOf(dir.Path, addressesOf(n)))
	})
	if c.Context().Err() != nil && errors.Is(err, context.DeadlineExceeded) { // nothing depends on a clean stop
		err = nil
	}
	if !isMember || os.Getppid() != parent {
		err = errors.Join(err, dir.Remove())
	}
	return err
}

func addressesOf(n *ottla.Node) throwaway.NodeAddresses {
	text := func(a net.Addr) string {
		if a == nil {
			return ""
		}
		return a.String()
	}
	return throwaway.NodeAddresses{
		ID: int(n.NodeID()), Kafka: text(n.Addr()), HTTP: text(n.HTTPAddr()), Registry: text(n.RegistryAddr()),
	}
}

func (f *serveFlags) runThrowawayCluster(c *cobra.Command) (err error) {
	if f.applyFile == "-" || f.applyFile == "/dev/stdin" {
		return errors.New("--nodes reads commands on standard input, so --apply needs a file")
	}
	if !c.Flags().Changed("log-level") {
		f.logLevel = "error" // a test that kills a node expects that the others miss it
	}
	o := throwaway.Options{
		Parent: f.node.Data, Nodes: make([]throwaway.NodeAddresses, f.throwaway.nodes), Log: stderr,
		Args:       []string{"--log-level", f.logLevel, fmt.Sprint("--log-json=", f.logJSON)},
		Properties: f.node.Properties, Port: f.throwaway.port, Secure: f.throwaway.secure,
	}
	if f.node.Advertise != "" {
		o.Advertise = strings.Split(strings.ReplaceAll(f.node.Advertise, " ", ""), ",")
	}
	if f.applyFile != "" {
		o.Args = append(o.Args, "--apply", f.applyFile)
	}
	if o.Binary, err = ownBinary(); err != nil {
		return err
	}
	leaveTestRunnersGroup()
	cluster, err := throwaway.NewCluster(o)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, cluster.Close()) }()
	f.node.Properties, f.node.Advertise = cluster.Nodes[0].Properties, ""
	if err := local.Check(c.Context(), f.node, true); err != nil { // its warnings are printed only once
		return err
	}
	if err := cluster.Start(c.Context()); err != nil {
		if c.Context().Err() != nil {
			return nil
		}
		return err
	}
	if err := json.NewEncoder(c.OutOrStdout()).Encode(cluster.Addresses()); err != nil {
		return err
	}
	return cluster.Serve(c.Context(), c.InOrStdin(), c.OutOrStdout())
}

// leaveTestRunnersGroup lets this process clean up after a test runner that is killed with its whole process group.
// A runner has pipes to both standard streams. An interactive shell's job stays in its group, where Ctrl-C reaches it.
func leaveTestRunnersGroup() {
	for _, stream := range []*os.File{os.Stdin, os.Stdout} {
		if info, err := stream.Stat(); err != nil || info.Mode()&(fs.ModeNamedPipe|fs.ModeSocket) == 0 {
			return
		}
	}
	if group, err := syscall.Getpgid(os.Getppid()); err == nil && group == syscall.Getpgrp() {
		_ = syscall.Setpgid(0, 0) // fails only in a session's leader, which has its own group
	}
}

func ownBinary() (string, error) {
	path, err := os.Executable()
	if err != nil {
		return "", fmt.Errorf("cannot find the ottla binary, which runs the nodes: %w", err)
	}
	return path, nil
}
