package docs

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla"
	"ottla/internal/admin/mirroradmin"
	"ottla/internal/meta/mirror/api"
	"ottla/internal/meta/mirror/state"
	"ottla/protocol"
)

func TestAStandbyFromTheShell(t *testing.T) {
	runSections(t, newShell(t), "docs/operate/standby.md", "Setup",
		"1. Fence the primary", "2. Promote the standby", "4. Move the clients", "6. Make a new standby")
}

// mirrorANewNode gives the cluster of client a mirror that has caught up.
func mirrorANewNode(t *testing.T, client *kgo.Client) {
	node, err := ottla.Start(t.Context(),
		ottla.Config{Data: t.TempDir(), Listen: "127.0.0.1:0", Logger: slog.New(slog.DiscardHandler)})
	must(t, err)
	t.Cleanup(func() { must(t, node.Close(context.Background())) })
	source := state.Source{Brokers: []string{node.Addr().String()}}
	adm, err := kadm.NewOptClient(kgo.SeedBrokers(source.Brokers...))
	must(t, err)
	defer adm.Close()
	_, err = adm.CreateTopic(t.Context(), 1, 1, nil, "copied")
	must(t, err)

	create := api.Request{Op: api.Create, Mirror: "old", ID: protocol.NewID(), Source: &source}
	resp, err := mirroradmin.AskMirror(t.Context(), client, create)
	must(t, err)
	must(t, mirroradmin.MirrorRefusal(create, resp))
	_, err = mirroradmin.AwaitMirror(t.Context(), client, api.Request{Mirror: "old"}, time.Minute, func(string) {})
	must(t, err)
}
