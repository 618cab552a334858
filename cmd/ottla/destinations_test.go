package main

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"testing"

	"ottla"
)

// startOn starts a node in dir, on a free port of host. Clients reach it on loopback.
func startOn(t *testing.T, host, dir string, settings ...string) (b broker, stop func()) {
	t.Helper()
	properties := map[string]string{"ottla.ballast.bytes": "0"}
	for _, setting := range settings {
		name, value, _ := strings.Cut(setting, "=")
		properties[name] = value
	}
	n, err := ottla.Start(t.Context(), ottla.Config{
		Data: dir, Listen: host + ":0", Properties: properties, Logger: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	stop = func() {
		if err := n.Close(context.Background()); err != nil {
			t.Error(err)
		}
	}
	t.Cleanup(stop)
	return broker{data: dir, address: fmt.Sprint("127.0.0.1:", n.Addr().(*net.TCPAddr).Port)}, stop
}

func TestAnOpenNodePushesOnlyWhereItsOperatorAllows(t *testing.T) {
	t.Parallel()
	address, expect := startEndpoint(t)
	dir, allow := t.TempDir(), "ottla.push.allow="+address
	b, stop := startOn(t, "127.0.0.1", dir)
	b.says(t, "", "config set cluster "+allow)
	b.says(t, "", "queue create old --push http://"+address)
	stop()

	b, stop = startOn(t, "0.0.0.0", dir)
	b.says(t, "one\n", "produce old")
	expect("one 1")
	b.says(t, "", "queue create old --push http://"+address)
	const remedy = "--set ottla.push.allow"
	b.refuses(t, "queue create old --push http://"+address+"/other", remedy)
	b.refuses(t, "config set cluster "+allow+",127.0.0.1:1", remedy)
	b.refuses(t, "config set broker/1 "+allow, remedy)
	b.refuses(t, "config set cluster ottla.recovery.lost.nodes=2@"+address, "open to the network")
	stop()

	b, _ = startOn(t, "0.0.0.0", dir, allow)
	b.says(t, "", "queue create new --push http://"+address+"/other")
	b.says(t, "two\n", "produce new")
	expect("two 1")
}

func TestAnOpenNodeMirrorsOnlyWhatItsOperatorAllows(t *testing.T) {
	t.Parallel()
	source, dir := startBroker(t), t.TempDir()
	source.prints(t, "topic create orders")
	b, stop := startOn(t, "0.0.0.0", dir)
	b.failsWith(t, "mirror create old --dry-run --from "+source.address, "--set ottla.mirror.allow="+source.address)
	stop()

	b, stop = startOn(t, "0.0.0.0", dir, "ottla.mirror.allow="+source.address)
	b.prints(t, "mirror create old --from "+source.address, "Created mirror old")
	b.failsWith(t, "mirror alter old --from 127.0.0.1:1", "--set ottla.mirror.allow=127.0.0.1:1")
	stop()

	b, _ = startOn(t, "0.0.0.0", dir)
	source.ottla(t, "later\n", "produce", "orders")
	b.prints(t, "consume orders --count 1", "later")
}

func TestAMirrorFollowsNoAdvertisedAddressThatIsNotListed(t *testing.T) {
	t.Parallel()
	source := startBroker(t)
	source.prints(t, "topic create orders")
	alias := strings.Replace(source.address, "127.0.0.1", "localhost", 1)
	b, _ := startOn(t, "0.0.0.0", t.TempDir(), "ottla.mirror.allow="+alias)
	b.failsWith(t, "mirror create old --from "+alias, "ottla.mirror.allow of broker 1 does not list it")
}

func TestAClosedNodeSaysWhichPortIsClosedAndHowToOpenIt(t *testing.T) {
	t.Parallel()
	f := serveFlags{node: ottla.Config{
		Data: t.TempDir(), HTTP: "127.0.0.1:0", Properties: map[string]string{"ottla.ballast.bytes": "0"},
		Logger: slog.New(slog.DiscardHandler),
		ListenFunc: func(ctx context.Context, network, address string) (net.Listener, error) {
			return new(net.ListenConfig).Listen(ctx, network, strings.TrimSuffix(address, "9092")+"0")
		},
	}}
	n, err := ottla.Start(t.Context(), f.node)
	if err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	c := newServe()
	c.SetOut(&out)
	f.printAddresses(c, n)
	if err := n.Close(t.Context()); err != nil {
		t.Error(err)
	}
	// --http and --registry have addresses of their own, so the line must not speak for the whole node.
	want := fmt.Sprintf("listening on %s\nonly this machine can connect to that port;", n.Addr())
	if !strings.HasPrefix(out.String(), want) || !strings.Contains(out.String(), "--listen :9092") {
		t.Errorf("printed %q", out.String())
	}
}
