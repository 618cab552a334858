package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/console"
	"ottla/log/vfs"
	"ottla/protocol"
	"ottla/protocol/config"
	"ottla/protocol/memnet"
)

func TestOnlyAnAddressAListenerOrAClusterOpensANode(t *testing.T) {
	with := func(name, value string) Config { return Config{Properties: map[string]string{name: value}} }
	for closed, configs := range map[bool][]Config{
		true: {{}, {HTTP: ":9080"}, with("log.retention.hours", "1"), with("ottla.listen.all.interfaces", "false")},
		false: {
			{Listen: ":9092"}, {Advertise: "a.invalid:9092"}, {Join: []string{"a.invalid:9092"}},
			with("advertised.listeners", "PLAINTEXT://a.invalid:9092"), with("process.roles", "broker,controller"),
			with("zookeeper.connect", "a.invalid:2181"), with("ottla.listen.all.interfaces", "true"),
		},
	} {
		for _, c := range configs {
			if s, _, err := resolveLogged(c); err != nil || s.closed != closed {
				t.Errorf("%+v: want closed=%t: %v", c, closed, err)
			}
		}
	}
}

// onHost is a node of an in-memory network, in which host stands for all interfaces.
func onHost(network *memnet.Network, host string, disk vfs.FS, listen string, join ...string) Config {
	dial := network.Host(host)
	return Config{
		Data: "/data", FS: disk, Listen: listen, Join: join, Secret: strings.Repeat("secret", 8),
		Logger: slog.New(slog.DiscardHandler),
		DialFunc: func(ctx context.Context, kind, address string) (net.Conn, error) {
			return dial(ctx, kind, strings.Replace(address, "localhost", "127.0.0.1", 1))
		},
		ListenFunc: func(_ context.Context, _, address string) (net.Listener, error) {
			if strings.HasPrefix(address, ":") {
				address = host + address
			}
			return network.Listen(address)
		},
	}
}

func runNode(t *testing.T, c Config) (n *Node, stop func()) {
	t.Helper()
	n, err := Start(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	return n, func() {
		if err := n.Close(context.Background()); err != nil {
			t.Error(err)
		}
	}
}

func TestAClosedNodeServesBothLoopbackAddresses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := memnet.New()
		_, stop := runNode(t, onHost(network, "10.0.0.1", vfs.NewMem(), ""))
		defer stop()
		for address, want := range map[string]bool{closedIPv4: true, closedIPv6: true, "10.0.0.1:9092": false} {
			cl, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.Dialer(network.Dial))
			if err != nil {
				t.Fatal(err)
			}
			if err := cl.Ping(t.Context()); (err == nil) != want {
				t.Errorf("%s: %v", address, err)
			}
			cl.Close()
		}
	})
}

func TestANodeWithoutAnAddressListensWhereItsPeersLookForIt(t *testing.T) {
	const often, never = "1", "100000000"
	for _, c := range []struct{ listen, peerHost, roles, snapshotBytes, want string }{
		{":9092", "10.0.0.2", "broker,controller", often, "10.0.0.1:9092"},
		{":9092", "10.0.0.2", "broker,controller", never, "10.0.0.1:9092"},
		{":9092", "10.0.0.2", "broker", never, "10.0.0.1:9092"},
		{"", "127.0.0.1", "broker,controller", never, closedIPv4},
	} {
		synctest.Test(t, func(t *testing.T) {
			network, disk := memnet.New(), vfs.NewMem()
			first := onHost(network, "10.0.0.1", disk, c.listen)
			first.Properties = map[string]string{"metadata.log.max.record.bytes.between.snapshots": c.snapshotBytes}
			n, stop := runNode(t, first)
			for i := range 20 { // more than one turn of the quorum replays
				list := strings.Repeat(fmt.Sprint("host", i, ".invalid,"), 2000) + "a.invalid"
				if err := setAsConsoleUser(t, n, "127.0.0.1", config.PushAllow, list); err != nil {
					t.Fatal(err)
				}
			}
			peer := onHost(network, c.peerHost, vfs.NewMem(), c.peerHost+":9192", c.want)
			peer.Properties = map[string]string{"process.roles": c.roles}
			_, stopPeer := runNode(t, peer)
			defer stopPeer()
			time.Sleep(time.Minute)
			stop()
			n, stop = runNode(t, onHost(network, "10.0.0.1", disk, ""))
			defer stop()
			if got := n.Addr().String(); got != c.want {
				t.Errorf("%+v: it listens on %s", c, got)
			}
		})
	}
}

func TestAJoiningNodeNamesAClosedSeedAsACause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		c := onHost(memnet.New(), "10.0.0.2", vfs.NewMem(), ":9092", "10.0.0.1:9092")
		c.Logger = slog.New(slog.NewTextHandler(&log, nil))
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := Start(ctx, c); err == nil || strings.Count(log.String(), "listens only on loopback") != 1 {
			t.Errorf("%v\n%s", err, &log)
		}
	})
}

// setAsConsoleUser sets a config of the cluster as the anonymous user of a console.
func setAsConsoleUser(t *testing.T, n *Node, from, name, value string) error {
	caller := console.Caller{Principal: protocol.Anonymous, Address: netip.MustParseAddrPort(from + ":1")}
	cluster := consoleCluster{n.host, n.listeners}
	cl, err := kgo.NewClient(kgo.SeedBrokers(cluster.Seeds()...),
		kgo.Dialer(func(ctx context.Context, _, address string) (net.Conn, error) {
			return cluster.Dial(ctx, address, caller)
		}))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	altered, err := kadm.NewClient(cl).AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{{Name: name, Value: &value}})
	if err != nil {
		t.Fatal(err)
	}
	return altered[0].Err
}

func TestAnOpenConsoleChoosesNoDestinationOfAClosedKafkaPort(t *testing.T) {
	for _, c := range []struct {
		http, console, from string
		want                error
	}{
		{"127.0.0.1:0", "on", "127.0.0.1", nil},
		{"0.0.0.0:0", "auto", "127.0.0.1", nil},
		{"0.0.0.0:0", "on", "127.0.0.1", kerr.PolicyViolation},
		{"", "auto", "192.0.2.1", kerr.PolicyViolation}, // through the console of another node
	} {
		properties := map[string]string{consoleKey: c.console, "ottla.ballast.bytes": "0"}
		n := mustStart(t, Config{Data: t.TempDir(), HTTP: c.http, Properties: properties})
		if err := setAsConsoleUser(t, n, c.from, config.PushAllow, "127.0.0.1:1"); !errors.Is(err, c.want) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

func TestNoRouteNamesAnythingUnderAForeignHostName(t *testing.T) {
	n := mustStart(t, Config{
		Data: t.TempDir(), HTTP: "127.0.0.1:0", Registry: "127.0.0.1:0",
		Properties: map[string]string{"ottla.pprof": "true", "ottla.rest": "on", "ottla.ballast.bytes": "0"},
	})
	n.http.obstacle.Store(new(func() obstacle { return obstacle{"the disk is stalled", "salaries-0"} }))
	get := func(at net.Addr, path, host string) string {
		req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+at.String()+path, nil)
		if err != nil {
			t.Fatal(err)
		}
		req.Host, req.Close = host, true
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		body, err := io.ReadAll(resp.Body)
		if err != nil {
			t.Fatal(err)
		}
		return fmt.Sprint(resp.StatusCode, " ", string(body))
	}
	for at, paths := range map[net.Addr]string{
		n.HTTPAddr(): "/ /console/topics /metrics /metadata /groups?group=g /debug/pprof/ /registry/subjects " +
			"/rest/topics /iceberg/v1/config /?Action=ListQueues /healthz/../metrics",
		n.RegistryAddr(): "/subjects /healthz",
	} {
		for path := range strings.FieldsSeq(paths) {
			own, foreign := get(at, path, "localhost"), get(at, path, "other.invalid")
			if strings.Contains(own, "does not answer under") || !strings.HasPrefix(foreign, "421") {
				t.Errorf("%s: %.80q, and under a foreign name %.80q", path, own, foreign)
			}
		}
	}
	for path, want := range map[string]string{"/healthz": "200 ok\n", "/readyz": "503 not ready\n"} {
		if got := get(n.HTTPAddr(), path, "other.invalid"); got != want {
			t.Errorf("%s: %q", path, got)
		}
	}
}
