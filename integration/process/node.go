package process

import (
	"cmp"
	"context"
	"io"
	"os/exec"
	"path/filepath"
	"slices"
)

// Node is `ottla serve` with a directory and addresses that stay through restarts.
// Its fields may change between two starts.
type Node struct {
	*Process // of the latest start; nil before the first

	NodeID  int32    // its place in a Cluster, from 1, which is its id if the nodes have joined in order
	Binary  string   // "": the constant Binary
	Env     []string // nil: the environment of the test
	Data    string   // "": the settings name the directories
	Address string   // where clients connect
	HTTP    string   // "": no HTTP server
	Args    []string // further arguments of every start

	OwnListeners   bool // the settings open Address, so the node gets no --listen
	EndsWithParent bool // see EndWithParent

	Log io.Writer // if set, it gets the standard error, which the Process then does not keep in memory

	started []*Process
}

// Command returns the node's command line, with args at its end.
func (n *Node) Command(ctx context.Context, args ...string) *exec.Cmd {
	serve := []string{"serve", "--http", n.HTTP}
	if n.Data != "" {
		serve = append(serve, "--data", n.Data)
	}
	if !n.OwnListeners {
		serve = append(serve, "--listen", n.Address)
	}
	cmd := exec.CommandContext(ctx, cmp.Or(n.Binary, Binary), slices.Concat(serve, n.Args, args)...)
	cmd.Env = n.Env
	cmd.Stderr = n.Log
	if n.EndsWithParent {
		EndWithParent(cmd)
	}
	return cmd
}

// Start runs the node, and waits until Address accepts a connection. The process outlives ctx.
// A node opens its port before it has a quorum, so it may not serve clients yet.
func (n *Node) Start(ctx context.Context, args ...string) error {
	p, err := Start(ctx, n.Command(context.WithoutCancel(ctx), args...), n.Address)
	if err != nil {
		return err
	}
	n.Process = p
	n.started = append(n.started, p)
	return nil
}

// ReadyPrefix begins the line that a node prints once it serves clients. Its address follows.
const ReadyPrefix = "listening on "

// JoinArgs returns the arguments with which another node joins this node's cluster.
func (n *Node) JoinArgs() []string { return JoinArgs(n.Address, n.Data) }

// JoinArgs returns the arguments that join the cluster of the node with this address and directory.
func JoinArgs(address, data string) []string {
	return []string{"--join", address, "--secret-file", filepath.Join(data, "cluster.secret")}
}

// Set turns settings of the form KEY=VALUE into arguments.
func Set(settings ...string) []string {
	args := make([]string, 0, 2*len(settings))
	for _, setting := range settings {
		args = append(args, "--set", setting)
	}
	return args
}
