package ottla

import (
	"log/slog"
	"testing"

	"ottla/log/vfs"
)

func TestNodeShowsTheResolvedConfig(t *testing.T) {
	logger := slog.New(slog.DiscardHandler)
	n, err := Start(t.Context(), Config{FS: vfs.NewMem(), Logger: logger, Properties: map[string]string{
		"listeners": "PLAINTEXT://127.0.0.1:0", "advertised.listeners": "PLAINTEXT://127.0.0.1:0", "broker.id": " 7 ",
	}})
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := n.Close(t.Context()); err != nil {
			t.Error(err)
		}
	}()
	if n.Listen != "127.0.0.1:0" || n.Advertise != n.Addr().String() {
		t.Errorf("Listen is %q and Advertise %q on %s", n.Listen, n.Advertise, n.Addr())
	}
	if n.Properties["node.id"] != "7" || n.Properties["log.dirs"] != "ottla-data" || n.NodeID() != 7 {
		t.Errorf("node %d has the properties %v", n.NodeID(), n.Properties)
	}
	if len(n.Secret) < 16 || n.Logger != logger || n.FS == nil || n.DialFunc == nil || n.ListenFunc == nil {
		t.Errorf("a default is missing in %+v", n.Config)
	}
	if n.HTTPAddr() != nil {
		t.Errorf("HTTP is served on %s", n.HTTPAddr())
	}
}
