package handlers

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol"
	"ottla/protocol/audit"
	"ottla/protocol/config"
	"ottla/protocol/memnet"
)

func TestAskingForTieredTopicsIsNoDenial(t *testing.T) {
	b := newBroker(t, configRecord(int32(config.Topic), "t", "remote.storage.enable", "true"))
	o, lines := b.Options, make(auditLines, 10)
	o.Audit = audit.New(slog.New(slog.NewTextHandler(lines, nil)))
	defer o.Audit.Close()
	b.Handlers = New(o)
	c := b.dial(t)
	expect := func(want string) {
		t.Helper()
		req := kmsg.NewPtrDescribeClusterRequest()
		req.UnknownTags.Set(protocol.TieredTopicsTag, []byte(`["t","other"]`))
		resp, got := ask[*kmsg.DescribeClusterResponse](c, 2, req), ""
		resp.UnknownTags.Each(func(_ uint32, value []byte) { got = string(value) })
		if resp.ErrorCode != 0 || got != want || len(lines) > 0 {
			t.Errorf("got error %d, %q and %d audit lines, want %q", resp.ErrorCode, got, len(lines), want)
		}
	}
	expect(`["t"]`)
	b.authorizer.deny(protocol.OpDescribe, protocol.Cluster.Type, protocol.Cluster.Name)
	expect("null")
}

// slowStore hands the callback of each Adopt to the test.
type slowStore struct {
	Storage
	checks chan func(string, error)
}

func (slowStore) CheckTables(_ map[string]map[string]string, done func(map[string]error)) { done(nil) }

func (s slowStore) Adopt(_ bool, _ time.Duration, done func(string, error)) { s.checks <- done }

func TestAChangeIsDroppedIfItsClientLeavesDuringTheCheckOfTheStore(t *testing.T) {
	for leaves, want := range map[bool]int{false: 1, true: 0} {
		synctest.Test(t, func(t *testing.T) {
			b, store := newBroker(t), slowStore{checks: make(chan func(string, error), 1)}
			o := b.Options
			o.Storage = store
			b.Handlers = New(o)
			c := b.dialOver(t, memnet.New())
			c.send(1, &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
				ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "t",
				Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{
					{Name: "remote.storage.enable", Value: new("true")},
				},
			}}})
			checked := <-store.checks
			if leaves {
				c.conn.Close()
			}
			synctest.Wait()
			if checked("", nil); len(b.controller.requests()) != want {
				t.Errorf("the client left: %v; the controller got %d requests", leaves, len(b.controller.requests()))
			}
		})
	}
}
