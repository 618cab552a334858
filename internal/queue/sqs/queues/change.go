package queues

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/admin/groupadmin"
	"ottla/internal/base/async"
	"ottla/internal/queue/sqs/api"
	"ottla/protocol"
)

// spreadTimeout bounds the wait for a broker that has died and is not fenced yet.
const spreadTimeout = 2 * time.Second

// nameLocks serializes this node's changes of each queue, and bounds how many run at once.
type nameLocks [32]chan struct{}

func newNameLocks() (locks nameLocks) {
	for i := range locks {
		locks[i] = make(chan struct{}, 1)
	}
	return locks
}

// exclusively runs f under the lock of a queue's name, with current metadata.
func (d *Directory) exclusively(ctx context.Context, name string, f func() error) error {
	lock := d.locks[crc32.ChecksumIEEE([]byte(name))%uint32(len(d.locks))]
	select {
	case lock <- struct{}{}:
		defer func() { <-lock }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if err := d.o.Metadata.CatchUp(ctx); err != nil {
		return err
	}
	return f()
}

func (d *Directory) newClient(
	ctx context.Context, connect func(ctx context.Context, address string) (net.Conn, error),
) (*kgo.Client, error) {
	dial := func(ctx context.Context, _, address string) (net.Conn, error) {
		conn, err := connect(ctx, address)
		if err != nil {
			return nil, &net.OpError{Op: "dial", Net: "tcp", Err: err} // so that the client tries another broker
		}
		return conn, nil
	}
	seeds := d.o.Brokers.BrokerAddresses()
	if len(seeds) == 0 {
		return nil, kerr.BrokerNotAvailable
	}
	return kgo.NewClient(kgo.SeedBrokers(seeds...), kgo.Dialer(dial), kgo.WithContext(ctx),
		kgo.ClientID("ottla-sqs"), kgo.DisableClientMetrics(), kgo.MetadataMinAge(100*time.Millisecond))
}

// change runs f exclusively, with a Kafka client of the caller, and then spreads its effect.
func (d *Directory) change(ctx context.Context, c *api.Call, name string, f func(*kgo.Client) error) error {
	return explain(c, d.exclusively(ctx, name, func() error {
		cl, err := d.newClient(ctx, func(ctx context.Context, address string) (net.Conn, error) {
			return d.o.Dial(ctx, address, c.User)
		})
		if err != nil {
			return err
		}
		defer cl.Close()
		if err := f(cl); err != nil {
			return err
		}
		d.spread(ctx, c)
		return nil
	}))
}

// explain gives SQS's types to the refusals and outages that a change meets.
func explain(c *api.Call, err error) error {
	code, _ := errors.AsType[*kerr.Error](err)
	switch {
	case code == kerr.TopicAuthorizationFailed, code == kerr.GroupAuthorizationFailed:
		return api.AccessDenied.Errorf("%s.", admin.NamePrincipal(err.Error(), c.User.Principal.Name))
	case code == kerr.InvalidConfig:
		return api.InvalidAttributeValue.Errorf("%v.", err)
	case code == kerr.PolicyViolation, code == kerr.GroupMaxSizeReached:
		return api.OverLimit.Errorf("%v.", err)
	case code == kerr.NonEmptyGroup, code == kerr.TopicDeletionDisabled:
		return api.UnsupportedOperation.Errorf("%v.", err)
	case code == kerr.InvalidReplicationFactor, admin.Unavailable(err):
		return api.ServiceUnavailable.Errorf("%v.", err)
	}
	return err
}

// spread returns when every broker that answers has the metadata that is committed now.
func (d *Directory) spread(ctx context.Context, c *api.Call) {
	ctx, cancel := context.WithTimeout(ctx, spreadTimeout)
	defer cancel()
	async.Each(d.o.Brokers.BrokerAddresses(), func(_ int, address string) {
		conn, err := d.o.Dial(ctx, address, c.User)
		if err == nil {
			err = conn.Close()
		}
		if err != nil {
			d.o.Logger.Debug("a broker will learn of a queue's change late", "broker", address, "error", err)
		}
	})
}

// edit collects the changes of configs that one call makes. A nil value deletes a config.
type edit struct {
	d      *Directory
	call   *api.Call
	q      *queue // before the changes
	group  map[string]*string
	topics map[string]map[string]*string
}

func (d *Directory) newEdit(c *api.Call, q *queue) *edit {
	return &edit{d: d, call: c, q: q, group: map[string]*string{}, topics: map[string]map[string]*string{}}
}

func (e *edit) set(name string, value any) { e.group[name] = new(fmt.Sprint(value)) }

func (e *edit) setOrDelete(name, value string) {
	if e.set(name, value); value == "" {
		e.group[name] = nil
	}
}

func (e *edit) setOnTopic(topic, name string, value any) {
	if e.topics[topic] == nil {
		e.topics[topic] = map[string]*string{}
	}
	e.topics[topic][name] = new(fmt.Sprint(value))
}

// result returns the queue as it will be.
func (e *edit) result() *queue {
	return e.q.with(e.group, e.topics[e.q.Topic])
}

// apply changes the topics first, because the group's configs rely on theirs.
func (e *edit) apply(ctx context.Context, cl *kgo.Client) error {
	maps.DeleteFunc(e.topics, func(_ string, configs map[string]*string) bool { return len(configs) == 0 })
	if len(e.topics) > 0 {
		if err := groupadmin.CheckGroupConfigs(ctx, cl, e.q.Name, e.group); err != nil {
			return err
		}
	}
	for topic, configs := range e.topics {
		if err := groupadmin.SetTopicConfigs(ctx, cl, topic, configs); err != nil {
			return err
		}
	}
	return groupadmin.SetGroupConfigs(ctx, cl, e.q.Name, e.group)
}

// alter changes the configs of a queue that exists.
func (d *Directory) alter(ctx context.Context, c *api.Call, url string, plan func(*edit) error) error {
	q, err := d.openURL(ctx, c, url)
	if err != nil {
		return err
	}
	if err := d.require(c, protocol.OpAlterConfigs, onGroup(q.Name)); err != nil {
		return err
	}
	return d.change(ctx, c, q.Name, func(cl *kgo.Client) error {
		current, err := d.lookup(ctx, q.Name)
		if err != nil {
			return err
		}
		e := d.newEdit(c, current)
		if err := plan(e); err != nil {
			return err
		}
		return e.apply(ctx, cl)
	})
}

// EnableDelays implements api.Directory.
func (d *Directory) EnableDelays(ctx context.Context, c *api.Call, q *api.Queue) error {
	advice := fmt.Sprintf("Queue %[1]s does not let a message set its own delay. To allow that, run: "+
		"ottla queue create %[1]s --delay", q.Name)
	if err := d.require(c, protocol.OpAlterConfigs, onGroup(q.Name)); err != nil {
		return api.AccessDenied.Errorf("%v %s", err, advice)
	}
	return d.alter(ctx, c, q.Name, func(e *edit) error {
		if _, set := e.q.group.Override[delayHeadersConfig]; set && !e.q.DelayHeaders {
			return api.InvalidParameterValue.Errorf("%s", advice)
		}
		e.set(delayHeadersConfig, true)
		return nil
	})
}
