package handlers

import (
	"log/slog"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol"
	"ottla/protocol/audit"
	"ottla/protocol/config"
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
