//go:build skew

package skew

import (
	"crypto/rand"
	"errors"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/controller/record"
	"ottla/internal/registry/api"
	"ottla/internal/registry/client"
	"ottla/internal/registry/schema"
	"ottla/protocol"
	"ottla/protocol/config"
)

func TestTheRegistryWaitsUntilTheUpgradeIsFinalized(t *testing.T) {
	fromEachRelease(t, registerAfterAnUpgrade)
}

func registerAfterAnUpgrade(t *testing.T, old, now build) {
	if old.level >= record.LevelOfRegistry {
		t.Skipf("%s has the schema registry", old.name)
	}
	a := newNode(t)
	nodes := []*node{a, newNode(t, a.JoinArgs()...), newNode(t, a.JoinArgs()...)}
	for _, n := range nodes {
		n.start(old)
	}
	a.awaitHealth(now)
	a.ottla(now, 0, "", "topic", "create", "orders")
	a.ottla(old, 0, "", "topic", "create", protocol.RegistryTopic) // a user's topic
	check := []string{"config", "set", "topic/orders", config.ValueValidation + "=full"}
	register := func() (api.Schema, error) {
		cl := a.client()
		defer cl.Close()
		return client.OverKafka(cl.SeedBrokers()[0]).Register(t.Context(),
			api.Schema{Subject: "orders-value", Content: api.Content{Text: `"string"`}}, false)
	}
	switchTo(nodes, old, now, func(n *node) {
		n.awaitHealth(now)
		a.ottla(now, 1, "ottla cluster finalize", check...)
		if _, err := register(); api.CodeOf(err) == 0 {
			t.Fatalf("a registration before finalization: %v", err)
		}
	})
	a.awaitClock()
	a.ottla(now, 0, "the upgrade is finalized", "cluster", "finalize")
	for _, n := range nodes {
		n.awaitLevel(now.level)
	}

	cl := a.client()
	defer cl.Close()
	produce := func(topic string, value []byte) error {
		return cl.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Value: value}).FirstErr()
	}
	if _, err := register(); err == nil || !strings.Contains(err.Error(), protocol.RegistryTopic) {
		t.Fatalf("a registration while a user's topic has the name: %v", err)
	}
	if err := produce(protocol.RegistryTopic, []byte("mine")); err != nil {
		t.Fatalf("produce to the user's topic: %v", err)
	}
	if _, err := kadm.NewClient(cl).DeleteTopic(t.Context(), protocol.RegistryTopic); err != nil {
		t.Fatalf("delete the user's topic: %v", err)
	}
	cl.PurgeTopicsFromClient(protocol.RegistryTopic)
	var id *int32
	await(t, "a schema is registered", func() bool {
		s, err := register()
		id = s.ID
		return err == nil
	})
	a.ottla(now, 0, "", check...)
	await(t, "plain text is refused", func() bool {
		return errors.Is(produce("orders", []byte("text")), kerr.InvalidRecord)
	})
	if err := produce("orders", append(schema.AppendID(nil, *id), "\x04ok"...)); err != nil {
		t.Errorf("produce a valid record: %v", err)
	}
}

// Each node takes requests at every step, so each build forwards to a coordinator of the other.
func TestTheRegistryAnswersOnEveryNodeThroughAnUpgradeAndARollback(t *testing.T) {
	fromEachRelease(t, func(t *testing.T, old, now build) {
		if old.level < record.LevelOfRegistry {
			t.Skipf("%s has no schema registry", old.name)
		}
		a := newNode(t)
		nodes := []*node{a, newNode(t, a.JoinArgs()...), newNode(t, a.JoinArgs()...)}
		for _, n := range nodes {
			n.start(old)
		}
		registerEverywhere := func() {
			a.awaitHealth(now)
			for i, n := range nodes {
				cl := n.client()
				s, err := client.OverKafka(cl.SeedBrokers()[0]).Register(t.Context(),
					api.Schema{Subject: rand.Text(), Content: api.Content{Text: `"string"`}}, false)
				cl.Close()
				if err != nil || *s.ID != 1 {
					t.Fatalf("a registration through node %d: %+v, %v", i+1, s, err)
				}
			}
		}
		registerEverywhere()
		for _, b := range []build{now, old} {
			switchTo(nodes, old, b, func(*node) { registerEverywhere() })
		}
	})
}
