package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"
)

// manyTopics is what a cluster of three nodes takes for the metadata of many topics. Every run has a cluster of its own, whose nodes must have the same image in the end.
type manyTopics struct {
	topics, partitions int
	each               int // topics in one request
	// then is what counts, with the topics there; nil: to create them.
	then func(ctx context.Context, c *cluster, s script) (work, error)
}

func (t manyTopics) run(ctx context.Context, b broker, name string) (did work, err error) {
	c, err := b.program.startCluster(ctx)
	if err != nil {
		return work{}, err
	}
	defer func() { err = errors.Join(err, c.stop()) }()
	s := script{cluster: c, each: t.each, conns: 3}
	for i := range max(int(float64(t.topics)**scale), 1) {
		s.names = append(s.names, fmt.Sprintf("%s-%d", name, i))
	}
	did.requests = int64(len(s.names))
	did.counted, err = c.spent(func() error { return errors.Join(s.create(ctx, int32(t.partitions)), c.catchUp(ctx)) })
	if err == nil && t.then != nil {
		did, err = t.then(ctx, c, s)
	}
	if err != nil {
		return work{}, err
	}
	return did, c.agree(ctx)
}

// script is an operator's: it names topics to the nodes, one request after the other on each of a few connections.
type script struct {
	*cluster
	names []string
	each  int // in one request
	conns int // to each node
}

// run has the requests for all names made.
func (s script) run(ctx context.Context, request func(names []string) kmsg.Request, check func(kmsg.Response) error) error {
	g, ctx := errgroup.WithContext(ctx)
	conns := s.conns * len(s.nodes)
	for first := range conns {
		g.Go(func() error {
			c, err := call(ctx, s.nodes[first%len(s.nodes)].address)
			if err != nil {
				return err
			}
			defer c.conn.Close()
			for at := first * s.each; at < len(s.names); at += conns * s.each {
				answer, err := c.ask(request(s.names[at:min(at+s.each, len(s.names))]))
				if err != nil {
					return err
				}
				if err := check(answer); err != nil {
					return err
				}
			}
			return nil
		})
	}
	return g.Wait()
}

const scriptTimeoutMs = 60_000

func (s script) create(ctx context.Context, partitions int32) error {
	return s.run(ctx, func(names []string) kmsg.Request {
		req := kmsg.NewPtrCreateTopicsRequest()
		req.Version, req.TimeoutMillis = 5, scriptTimeoutMs
		for _, name := range names {
			t := kmsg.NewCreateTopicsRequestTopic()
			t.Topic, t.NumPartitions, t.ReplicationFactor = name, partitions, -1
			req.Topics = append(req.Topics, t)
		}
		return req
	}, func(answer kmsg.Response) error {
		for _, t := range answer.(*kmsg.CreateTopicsResponse).Topics {
			if err := kerr.ErrorForCode(t.ErrorCode); err != nil {
				return fmt.Errorf("create %s: %w", t.Topic, err)
			}
		}
		return nil
	})
}

func (s script) delete(ctx context.Context) error {
	return s.run(ctx, func(names []string) kmsg.Request {
		req := kmsg.NewPtrDeleteTopicsRequest()
		req.Version, req.TimeoutMillis, req.TopicNames = 5, scriptTimeoutMs, names
		return req
	}, func(answer kmsg.Response) error {
		for _, t := range answer.(*kmsg.DeleteTopicsResponse).Topics {
			if err := kerr.ErrorForCode(t.ErrorCode); err != nil {
				return fmt.Errorf("delete %s: %w", *t.Topic, err)
			}
		}
		return nil
	})
}

// deleteAll deletes the topics.
func deleteAll(ctx context.Context, c *cluster, s script) (did work, err error) {
	did.requests = int64(len(s.names))
	did.counted, err = c.spent(func() error { return errors.Join(s.delete(ctx), c.catchUp(ctx)) })
	return did, err
}

// listAll asks each node for the metadata of all topics, as clients do that know none.
func listAll(ctx context.Context, c *cluster, s script) (did work, err error) {
	did.requests = int64(len(c.nodes))
	did.counted, err = c.spent(func() error {
		for _, n := range c.nodes {
			conn, err := call(ctx, n.address)
			if err != nil {
				return err
			}
			req := kmsg.NewPtrMetadataRequest()
			req.Version = 9
			answer, err := conn.ask(req)
			if err = errors.Join(err, conn.conn.Close()); err != nil {
				return err
			}
			if got := len(answer.(*kmsg.MetadataResponse).Topics); got < len(s.names) {
				return fmt.Errorf("the Metadata response has %d of %d topics", got, len(s.names))
			}
		}
		return nil
	})
	return did, err
}

// idleSeconds is how long a cluster is watched that nobody uses, after settling for as long.
const idleSeconds = 10

// idle is a cluster that nobody uses.
func idle(_ context.Context, c *cluster, _ script) (did work, err error) {
	time.Sleep(idleSeconds * time.Second)
	did.requests = idleSeconds
	did.counted, err = c.spent(func() error { time.Sleep(idleSeconds * time.Second); return nil })
	return did, err
}

// restart stops a node and starts it again.
func restart(ctx context.Context, c *cluster, _ script) (work, error) {
	n := c.nodes[clusterSize-1]
	if err := n.Stop(ctx); err != nil {
		return work{}, err
	}
	return c.timeStart(ctx, n)
}

// timeStart starts a node. It counts until the node serves clients and has all that the others had then.
func (c *cluster) timeStart(ctx context.Context, n *node) (work, error) {
	did, began := work{requests: 1}, time.Now()
	if err := errors.Join(n.start(ctx), c.catchUp(ctx)); err != nil {
		return work{}, err
	}
	did.counted.seconds = time.Since(began).Seconds()
	u, err := usageOf(n.broker)
	did.counted.usage = u
	return did, err
}

// comeBack starts a node that was away for so long that it needs a snapshot.
func comeBack(ctx context.Context, c *cluster, s script) (work, error) {
	away := c.nodes[clusterSize-1]
	if err := away.Stop(ctx); err != nil {
		return work{}, err
	}
	present := &cluster{nodes: c.nodes[:clusterSize-1]}
	// A log keeps what is between the last two snapshots: the second new one has it forget what the first one has.
	for range 2 {
		if err := present.churn(ctx, s); err != nil {
			return work{}, err
		}
	}
	return c.timeStart(ctx, away)
}

// churn makes topics, and deletes them again, until the nodes have written another snapshot.
func (c *cluster) churn(ctx context.Context, s script) error {
	before := make([]string, len(c.nodes))
	for i, n := range c.nodes {
		before[i] = n.snapshot()
	}
	for i := 0; i < len(c.nodes); {
		if c.nodes[i].snapshot() != before[i] {
			i++
			continue
		}
		more := script{cluster: c, each: 1, conns: 50}
		for n := range 1000 {
			more.names = append(more.names, fmt.Sprintf("%s-again-%d", s.names[0], n))
		}
		if err := errors.Join(more.create(ctx, 1), more.delete(ctx)); err != nil {
			return err
		}
	}
	return nil
}

// snapshot names the newest snapshot of the node's metadata; empty if there is none.
func (n *node) snapshot() string {
	names, _ := filepath.Glob(filepath.Join(n.data, "quorum", "*.checkpoint")) // fails for a malformed pattern only
	if len(names) == 0 {
		return ""
	}
	return names[len(names)-1]
}
