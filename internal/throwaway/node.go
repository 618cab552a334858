package throwaway

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
)

// Node is an `ottla serve` process, across its restarts. It is not safe for concurrent use.
type Node struct {
	NodeAddresses
	Properties map[string]string

	interBroker string // the HOST:PORT that other nodes dial
	binary      string
	args, env   []string
	log         io.Writer
	process     *Process // nil before the first start
	pauses      []int    // the ids of the faults that keep the process stopped
}

// Process is one run of a node.
type Process struct {
	*os.Process
	Exited <-chan struct{}
	State  *os.ProcessState // set when Exited is closed

	ready     chan struct{} // closed when the node serves clients
	firstLine []byte        // set when ready is closed
	requests  io.Writer
	answers   chan []byte
}

// Process returns the node's latest run.
func (n *Node) Process() *Process { return n.process }

func (n *Node) runs() bool {
	select {
	case <-n.process.Exited:
		return false
	default:
		return true
	}
}

// Kill sends SIGKILL if the node runs, and waits for its end.
func (n *Node) Kill() error {
	if n.process == nil {
		return nil
	}
	if err := n.process.Kill(); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return fmt.Errorf("cannot kill node %d: %w", n.ID, err)
	}
	<-n.process.Exited
	return nil
}

// Start runs a node that is not running, and returns when it serves clients.
func (n *Node) Start(ctx context.Context) error {
	if err := n.Launch(); err != nil {
		return err
	}
	if err := n.awaitReady(ctx); err != nil || n.Kafka != "" {
		return err
	}
	var own Addresses // the setting listeners has chosen the address
	err := json.Unmarshal(n.process.firstLine, &own)
	n.Kafka = strings.Replace(own.BootstrapServers, "[::]:", "127.0.0.1:", 1)
	return err
}

func (n *Node) awaitReady(ctx context.Context) error {
	ctx, cancel := context.WithTimeoutCause(ctx, startTimeout,
		fmt.Errorf("node %d has not started within %s", n.ID, startTimeout))
	defer cancel()
	select {
	case <-n.process.ready:
		return nil
	case <-n.process.Exited:
		return fmt.Errorf("node %d has not started (%s)", n.ID, n.process.State)
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// Launch is Start without the wait.
func (n *Node) Launch() error {
	cmd := exec.Command(n.binary, n.args...)
	cmd.Env, cmd.Stderr, cmd.SysProcAttr = n.env, n.log, resumedWhenOrphaned()
	input, inputErr := cmd.StdinPipe()
	output, err := cmd.StdoutPipe()
	if err = errors.Join(inputErr, err); err == nil {
		err = cmd.Start()
	}
	if err != nil {
		return fmt.Errorf("cannot start node %d: %w", n.ID, err)
	}
	exited := make(chan struct{})
	p := &Process{
		Process: cmd.Process, Exited: exited, ready: make(chan struct{}),
		requests: input, answers: make(chan []byte, 1),
	}
	n.process = p
	go func() {
		defer close(exited)
		p.read(bufio.NewReader(output))
		_ = cmd.Wait() // the state says how it has ended
		p.State = cmd.ProcessState
	}()
	return nil
}

// read returns when the process has closed its output.
func (p *Process) read(output *bufio.Reader) {
	for {
		line, err := output.ReadBytes('\n')
		switch {
		case err != nil:
			return
		case p.firstLine == nil:
			p.firstLine = line
			close(p.ready)
		default:
			p.answers <- line
		}
	}
}

// ask waits until the node serves clients, and returns its answer to r. The node bounds the time of each request. If
// ctx ends first, the answer stays unread, so the caller must ask no more with another context.
func (n *Node) ask(ctx context.Context, r request) (fields map[string]any, _ error) {
	if err := cmp.Or(ctx.Err(), n.awaitReady(ctx)); err != nil {
		return nil, err
	}
	if err := json.NewEncoder(n.process.requests).Encode(r); err != nil {
		return nil, fmt.Errorf("cannot reach node %d: %w", n.ID, err)
	}
	select {
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	case <-n.process.Exited:
		return nil, fmt.Errorf("node %d has ended before it answered (%s)", n.ID, n.process.State)
	case line := <-n.process.answers:
		decoder := json.NewDecoder(bytes.NewReader(line))
		decoder.UseNumber() // a float64 cannot hold every offset and timestamp
		err := decoder.Decode(&fields)
		if text, failed := fields["error"].(string); failed {
			return nil, errors.New(text)
		}
		return fields, err
	}
}
