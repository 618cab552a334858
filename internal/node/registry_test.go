package node

import (
	"context"
	"log/slog"
	"net"
	"strings"
	"testing"
	"testing/synctest"

	"ottla/internal/registry/api"
	"ottla/internal/registry/client"
	"ottla/log/vfs"
	"ottla/protocol/memnet"
)

// The coordinator has no address to which it could relay a reply.
func TestAControllerOnlyNodeReachesTheRegistry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := memnet.New()
		startMemoryNode(t, network, 0, nil)
		n, err := Start(t.Context(), Config{
			Data: "/data", FS: vfs.NewMem(), Listen: lagHost(1) + ":9092", Join: []string{lagHost(0) + ":9092"},
			Secret: strings.Repeat("secret", 8), Logger: slog.New(slog.DiscardHandler),
			Properties: map[string]string{"process.roles": "controller"}, DialFunc: network.Host(lagHost(1)),
			ListenFunc: func(_ context.Context, _, address string) (net.Listener, error) {
				return network.Listen(address)
			},
		})
		if err != nil {
			t.Fatal(err)
		}
		schema := api.Schema{Subject: "s", Content: api.Content{Text: `"int"`}}
		if got, err := client.Client(n.registry.AsNode).Register(t.Context(), schema, false); err != nil {
			t.Errorf("%+v, %v", got, err)
		}
		if err := n.Close(t.Context()); err != nil {
			t.Error(err)
		}
	})
}
