package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/integration/process"
)

// clusterSize is how many nodes a cluster has, and voters.
const clusterSize = 3

// cluster is nodes with one metadata quorum. The first one leads it, unless something goes wrong.
type cluster struct {
	dir   string
	nodes []*node
	login []kgo.Opt // what a client needs to connect
}

// node is one of a cluster: a process over a folder, with addresses that stay.
type node struct {
	broker
	data, http string
	join       []string // how it finds the others when its folder is empty
	args       []string // further arguments of `ottla serve`
}

// startCluster forms a cluster on empty directories and waits until all nodes are voters. It passes args to every
// start of a node.
func (p program) startCluster(ctx context.Context, args ...string) (*cluster, error) {
	return p.startClusterWith(ctx, func(int) []string { return args })
}

// startClusterWith gives each node arguments of its own.
func (p program) startClusterWith(ctx context.Context, args func(node int) []string) (*cluster, error) {
	return p.formCluster(ctx, nil, func(node int, _ string) []string { return args(node) })
}

// formCluster is startClusterWith for nodes whose arguments secure their address.
func (p program) formCluster(
	ctx context.Context, login []kgo.Opt, args func(node int, address string) []string,
) (_ *cluster, err error) {
	c := &cluster{login: login}
	if c.dir, err = os.MkdirTemp("", "ottla-bench"); err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, c.stop())
		}
	}()
	for i := range clusterSize {
		if err := c.add(ctx, p, filepath.Join(c.dir, fmt.Sprint(i)), args); err != nil {
			return nil, err
		}
	}
	return c, c.awaitVoters(ctx)
}

// add starts one more node, which joins the first.
func (c *cluster) add(ctx context.Context, p program, data string, args func(int, string) []string) (err error) {
	n := &node{broker: broker{program: p}, data: data}
	if n.address, err = process.FreeAddress(); err != nil {
		return err
	}
	if n.http, err = process.FreeAddress(); err != nil {
		return err
	}
	n.args = args(len(c.nodes), n.address)
	if len(c.nodes) > 0 {
		n.join = process.JoinArgs(c.nodes[0].address, c.nodes[0].data)
	}
	c.nodes = append(c.nodes, n)
	return n.start(ctx)
}

// start runs the node's process and waits until it serves clients.
func (n *node) start(ctx context.Context) (err error) {
	if n.broker, err = n.program.serve(ctx, n.data, n.address, n.http, slices.Concat(n.join, n.args)...); err != nil {
		return err
	}
	for {
		if _, err = n.look(ctx, "/readyz"); err == nil {
			return nil
		}
		select {
		case <-n.Exited():
			return fmt.Errorf("ottla exited before it was ready (%v):\n%s", n.Err(), n.Said())
		case <-ctx.Done():
			return fmt.Errorf("ottla is not ready: %w", errors.Join(ctx.Err(), err))
		case <-time.After(lookEvery):
		}
	}
}

// lookEvery is the pause between two looks at a node that is waited for.
const lookEvery = 5 * time.Millisecond

// look asks the node's address for operators.
func (n *node) look(ctx context.Context, path string) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+n.http+path, nil)
	if err != nil {
		return nil, err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s: %s", path, resp.Status, body)
	}
	return body, err
}

// applied is the offset of the last metadata that the node has applied.
func (n *node) applied(ctx context.Context) (offset float64, err error) {
	return n.number(ctx, "/metrics", "ottla_raft_applied_index")
}

// number returns the value on the line of a page that begins with name.
func (n *node) number(ctx context.Context, path, name string) (value float64, err error) {
	body, err := n.look(ctx, path)
	if err != nil {
		return 0, err
	}
	_, rest, found := strings.Cut(string(body), "\n"+name+" ")
	if !found {
		return 0, fmt.Errorf("%s lacks %s", path, name)
	}
	_, err = fmt.Sscan(rest, &value)
	return value, err
}

// awaitVoters waits until every node is a voter, as its leader has it.
func (c *cluster) awaitVoters(ctx context.Context) error {
	client, err := kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(c.nodes[0].address)}, c.login...)...)
	if err != nil {
		return err
	}
	defer client.Close()
	for ctx.Err() == nil {
		answer, err := describeQuorum().RequestWith(ctx, client.SeedBrokers()[0])
		if err != nil {
			return err
		}
		if topics := answer.Topics; len(topics) == 1 && len(topics[0].Partitions[0].CurrentVoters) == len(c.nodes) {
			return nil
		}
		time.Sleep(lookEvery)
	}
	return ctx.Err()
}

// catchUp waits until every node has applied what any of them has now.
func (c *cluster) catchUp(ctx context.Context) error {
	var newest float64
	for _, n := range c.nodes {
		at, err := n.applied(ctx)
		if err != nil {
			return err
		}
		newest = max(newest, at)
	}
	for _, n := range c.nodes {
		for {
			at, err := n.applied(ctx)
			if err != nil {
				return err
			}
			if at >= newest {
				break
			}
			time.Sleep(lookEvery)
		}
	}
	return nil
}

// metadata is what a node tells of its image.
type metadata struct {
	Offset int64
	Hash   string
}

// agree fails if the nodes have not the same image.
func (c *cluster) agree(ctx context.Context) error {
	if err := c.catchUp(ctx); err != nil {
		return err
	}
	for {
		var all [clusterSize]metadata
		same := true // offset, and not only hash: something may just have been decided
		for i, n := range c.nodes {
			body, err := n.look(ctx, "/metadata")
			if err != nil {
				return err
			}
			if err := json.Unmarshal(body, &all[i]); err != nil {
				return err
			}
			same = same && all[i].Offset == all[0].Offset
		}
		if !same {
			continue
		}
		for _, m := range all {
			if m.Hash != all[0].Hash {
				return fmt.Errorf("the nodes have different metadata at the same offset: %v", all)
			}
		}
		return nil
	}
}

// spent runs f: what all nodes have used meanwhile, and the memory of the largest.
func (c *cluster) spent(f func() error) (span, error) {
	return spentBy(func() (u usage, err error) {
		for _, n := range c.nodes {
			one, err := usageOf(n.broker)
			if err != nil {
				return usage{}, err
			}
			u.cpuS, u.rssMB = u.cpuS+one.cpuS, max(u.rssMB, one.rssMB)
		}
		return u, nil
	}, f)
}

// stop ends the nodes, the leader of the quorum last, and removes their folders.
func (c *cluster) stop() error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	var errs []error
	for i := len(c.nodes) - 1; i >= 0; i-- {
		if n := c.nodes[i]; n.Process != nil {
			errs = append(errs, n.Stop(ctx))
		}
	}
	return errors.Join(append(errs, os.RemoveAll(c.dir))...)
}
