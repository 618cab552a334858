// Package verbs has the commands of a throw-away cluster that need a Kafka client. A node runs them with all rights,
// whatever login its listeners ask for.
package verbs

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin"
	"ottla/internal/admin/apply"
	"ottla/internal/base/async"
	"ottla/internal/base/local"
	"ottla/internal/base/retry"
)

const (
	defaultTimeout = 30 * time.Second
	pollTime       = 5 * time.Millisecond
	// nodeTimeout is how long a command waits for one node, which the test may have paused or cut off.
	nodeTimeout = time.Second
)

// Answer has the fields of a command's answer.
type Answer = map[string]any

// command has the fields of all verbs.
type command struct {
	Do              string `json:"do"`
	Topic           string `json:"topic"`
	Partition       int32  `json:"partition"`
	Group           string `json:"group"`
	TransactionalID string `json:"transactional_id"`
	To              int32  `json:"to"`
	Count           int    `json:"count"`
	TimeoutMs       int64  `json:"timeout_ms"`

	Baseline baseline `json:"baseline"`
}

// session runs one command.
type session struct {
	command
	access  local.Admin
	cl      *kgo.Client
	adm     *kadm.Client
	applied *apply.File
}

// verb has the fields that it takes besides "do" and "timeout_ms", with spaces between them.
type verb struct {
	run    func(*session, context.Context) (Answer, error)
	fields string
}

var verbs = map[string]verb{
	"move_leader":      {(*session).moveLeader, "topic partition to"},
	"move_coordinator": {(*session).moveCoordinator, "group transactional_id to"},
	"rebalance":        {(*session).rebalance, "group"},
	"fence":            {(*session).fence, "transactional_id"},
	"records":          {(*session).records, "topic count"},
	"await_caught_up":  {(*session).awaitCaughtUp, "group"},
	"reset":            {(*session).reset, "baseline"},
	Baseline:           {(*session).baseline, ""},
}

// parse refuses a field that the verb would ignore.
func parse(line []byte) (command, error) {
	c := command{TimeoutMs: defaultTimeout.Milliseconds()}
	var fields map[string]json.RawMessage
	if err := cmp.Or(json.Unmarshal(line, &fields), json.Unmarshal(line, &c)); err != nil {
		return c, fmt.Errorf("the command is malformed: %w", err)
	}
	if verbs[c.Do].run == nil {
		return c, fmt.Errorf("there is no command %.40q", c.Do)
	}
	for name := range fields {
		if !slices.Contains(strings.Fields("do timeout_ms "+verbs[c.Do].fields), name) {
			return c, fmt.Errorf("%s has the unknown field %.40q", c.Do, name)
		}
	}
	if c.TimeoutMs <= 0 {
		return c, errors.New("the timeout must be at least 1 ms")
	}
	return c, nil
}

// Has reports whether a test can use a verb.
func Has(do string) bool { return verbs[do].run != nil && do != Baseline }

// Run executes a line of JSON. applied is the file of --apply, or nil.
func Run(ctx context.Context, access local.Admin, applied *apply.File, line []byte) (Answer, error) {
	c, err := parse(line)
	if err != nil {
		return nil, err
	}
	s := session{access: access, applied: applied, command: c}
	ctx, cancel := context.WithTimeout(ctx, time.Duration(s.TimeoutMs)*time.Millisecond)
	defer cancel()
	cl, err := s.newClient(ctx)
	if err != nil {
		return nil, err
	}
	defer cl.Close()
	s.cl, s.adm = cl, kadm.NewClient(cl)
	answer, err := verbs[s.Do].run(&s, ctx)
	if answer == nil {
		answer = Answer{}
	}
	return answer, admin.Plain(err)
}

func (s *session) newClient(ctx context.Context, opts ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(append(opts, kgo.SeedBrokers(s.access.Seeds()...), kgo.Dialer(s.access.Dial),
		kgo.WithContext(ctx), kgo.ClientID("ottla-throwaway"), kgo.DisableClientMetrics(),
		kgo.MetadataMinAge(10*time.Millisecond),
		kgo.RetryBackoffFn(func(int) time.Duration { return 4 * pollTime }))...)
}

// until repeats a check until it passes. When the time is over, it returns the last failure that was not due to that.
func until(ctx context.Context, check func() error) error {
	var last error
	for {
		err := check()
		if err == nil {
			return nil
		}
		if last == nil || ctx.Err() == nil {
			last = err
		}
		if !retry.Sleep(ctx, pollTime) {
			return fmt.Errorf("timed out: %w", last)
		}
	}
}

// awaitNodes waits until each node's metadata passes a test, so that the test's next request sees the change. It
// passes over a node that does not get there soon, because the test may have stopped it.
func (s *session) awaitNodes(ctx context.Context, isCurrent func(kmsg.MetadataResponseTopic) bool) error {
	cluster, err := s.adm.BrokerMetadata(ctx)
	async.Each(cluster.Brokers, func(_ int, b kadm.BrokerDetail) {
		ctx, cancel := context.WithTimeout(ctx, nodeTimeout)
		defer cancel()
		for {
			resp := s.metadataOf(ctx, b.NodeID)
			isOutdated := func(t kmsg.MetadataResponseTopic) bool { return !isCurrent(t) }
			if resp == nil || !slices.ContainsFunc(resp.Topics, isOutdated) || !retry.Sleep(ctx, time.Millisecond) {
				return
			}
		}
	})
	return err
}

// metadataOf returns nil if a node does not answer, as when the test has stopped it or cut it off.
func (s *session) metadataOf(ctx context.Context, node int32) *kmsg.MetadataResponse {
	ctx, cancel := context.WithTimeout(ctx, nodeTimeout)
	defer cancel()
	resp, err := async.Run(ctx, func() (*kmsg.MetadataResponse, error) {
		return kmsg.NewPtrMetadataRequest().RequestWith(ctx, s.cl.Broker(int(node)))
	})
	if err != nil {
		return nil
	}
	return resp
}

func need(value, field string) error {
	if value == "" {
		return errors.New("the command needs a " + field)
	}
	return nil
}
