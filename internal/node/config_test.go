package node

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"ottla/log/vfs"
	"ottla/protocol/config"
)

// baseProperties is the least that Kafka requires.
const baseProperties = `process.roles=broker,controller
node.id=1
controller.listener.names=CONTROLLER
controller.quorum.voters=1@localhost:9093
listeners=PLAINTEXT://:9092,CONTROLLER://:9093
`

// withLines applies lines, separated by " | ", to a properties file. -NAME removes a setting.
func withLines(t *testing.T, file, lines string) map[string]string {
	t.Helper()
	properties := map[string]string{}
	for _, text := range append([]string{file}, strings.Split(lines, " | ")...) {
		if name, ok := strings.CutPrefix(text, "-"); ok {
			delete(properties, name)
			continue
		}
		parsed, err := config.ParseProperties(strings.NewReader(strings.ReplaceAll(text, "␣", " ")))
		if err != nil {
			t.Fatal(err)
		}
		maps.Copy(properties, parsed)
	}
	return properties
}

// resolveLogged resolves a Config, and returns the log too.
func resolveLogged(c Config) (*settings, string, error) {
	var log strings.Builder
	c.Logger, c.FS = slog.New(slog.NewTextHandler(&log, nil)), vfs.NewMem()
	s, err := c.resolve()
	return s, log.String(), err
}

func TestPropertiesAreAcceptedOrRefusedAsByKafka(t *testing.T) {
	table, err := os.ReadFile("testdata/server-properties.txt")
	if err != nil {
		t.Fatal(err)
	}
	for row := range strings.SplitSeq(string(table), "\n") {
		if row == "" || row[0] == '#' {
			continue
		}
		columns := append(strings.Split(row, "\t"), "")
		verdict, lines, detail := columns[1], columns[2], columns[3]
		s, log, err := resolveLogged(Config{Properties: withLines(t, baseProperties, lines)})
		switch {
		case (err == nil) != (verdict == "accepts"):
			t.Errorf("%s: got error %v, but ottla %s this", lines, err, verdict)
		case err != nil && (!strings.Contains(err.Error(), detail) || strings.Contains(err.Error(), "strconv")):
			t.Errorf("%s: got %q, want %s named and no strconv error", lines, err, detail)
		case err != nil && strings.Contains(err.Error(), "hunter2"), strings.Contains(log, "hunter2"):
			t.Errorf("%s: a secret is printed: %v %s", lines, err, log)
		case err == nil && detail != "" && strings.TrimSpace(s.Listen+" "+s.Advertise) != detail:
			t.Errorf("%s: listens on %q and advertises %q, want %s", lines, s.Listen, s.Advertise, detail)
		}
	}
}

func TestBlanksAroundAnySettingChangeNothing(t *testing.T) {
	plain := withLines(t, stockProperties, "broker.rack=r1 | min.insync.replicas=2 | broker.id=1")
	padded := map[string]string{}
	for name, value := range plain {
		padded[" "+name+" "] = " " + strings.ReplaceAll(value, ",", " , ") + " \t"
	}
	given := maps.Clone(padded)
	s, _, err := resolveLogged(Config{Properties: padded})
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range plain {
		d := config.Lookup(config.Broker, name)
		if got := s.Properties[name]; got != want && name != "listener.security.protocol.map" && d != nil {
			t.Errorf("%s is %q, want %q", name, got, want)
		}
	}
	if *s.nodeID != 1 || s.Listen != ":9092" || s.Advertise != "localhost:9092" || s.dirs[0] != plain["log.dirs"] {
		t.Errorf("node %d on %s as %s in %q", *s.nodeID, s.Listen, s.Advertise, s.dirs)
	}
	if !maps.Equal(given, padded) {
		t.Error("the caller's map was changed")
	}
}

func TestUnusableSecuritySettingsStopTheStartBeforeAnythingIsOpened(t *testing.T) {
	errListened := errors.New("the node tried to listen")
	const mapped = "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,"
	for _, lines := range []string{
		"authorizer.class.name=com.example.Authorizer",
		"listeners=SASL_PLAINTEXT://:9092,CONTROLLER://:9093",
		"listeners=PLAINTEXT://:9092,sasl_ssl://:9094,CONTROLLER://:9093",
		"listeners=SSL://${HOST}:9092",
		"listeners=PLAINTEXT://:9092,OUT://:9094 | " + mapped + "out : sasl_ssl",
		"advertised.listeners=SSL://host:9092",
		"listener.security.protocol.map=plaintext:ssl,controller:plaintext",
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,controller:SSL",
		"-listeners | listener.security.protocol.map=plaintext:sasl_plaintext",
		"-listeners | controller.listener.names=SSL",
		mapped + "PLAINTEXT:SSL",
		"inter.broker.listener.name=in | " + mapped + "IN:SSL",
		"security.inter.broker.protocol=SASL_SSL␣",
		"principal.builder.class=example.ByAddress",
		"listener.name.plaintext.principal.builder.class=example.ByAddress",
		"create.topic.policy.class.name=example.Policy",
		"alter.config.policy.class.name=example.Policy",
	} {
		for _, roles := range []string{"broker,controller", "broker", "controller"} {
			if roles == "controller" && (strings.HasPrefix(lines, "advertised") || strings.Contains(lines, "inter.broker")) {
				continue // as in Kafka, a controller ignores the settings of brokers
			}
			for _, c := range []Config{{}, {Listen: "127.0.0.1:0"},
				{Listen: "127.0.0.1:0", Advertise: "localhost:9092"}} {
				c.Properties = withLines(t, baseProperties, "process.roles="+roles+" | "+lines)
				c.Data, c.Logger = filepath.Join(t.TempDir(), "data"), slog.New(slog.DiscardHandler)
				c.ListenFunc = func(context.Context, string, string) (net.Listener, error) {
					return nil, errListened
				}
				if _, err := Start(t.Context(), c); err == nil || errors.Is(err, errListened) {
					t.Errorf("%s as %s with --listen %q: got %v", lines, roles, c.Listen, err)
				}
				if _, err := os.Stat(c.Data); !errors.Is(err, os.ErrNotExist) {
					t.Errorf("%s: the data directory was created", lines)
				}
			}
		}
	}
}

func TestListenFlagOverridesAddressesButNotProtocols(t *testing.T) {
	for lines, accepted := range map[string]bool{
		"listeners=PLAINTEXT://${HOST}:9092,CONTROLLER://:9093":                                   true,
		"listeners=A://:1,B://:2 | listener.security.protocol.map=A:PLAINTEXT,B:PLAINTEXT":        true,
		"advertised.listeners=OUT://host:1 | listener.security.protocol.map=OUT:PLAINTEXT,IN:SSL": true,
		"listeners=TLS://:9093":        false,
		`listeners="SASL_SSL://:9093"`: false,
		"listeners=SSL:9093":           false,
	} {
		_, _, err := resolveLogged(Config{Listen: "127.0.0.1:0", Properties: withLines(t, baseProperties, lines)})
		if (err == nil) != accepted {
			t.Errorf("%s: got %v, want accepted: %t", lines, err, accepted)
		}
	}
}

func TestEveryPropertyWithoutEffectIsLogged(t *testing.T) {
	properties := withLines(t, stockProperties, "retention.ms=5 | num.partitons=3 | log.retention.ms=7 | "+
		"ssl.client.auth=required | super.users=User:admin | listener.name.plaintext.num.network.threads=2 | hunter2")
	_, log, err := resolveLogged(Config{Properties: properties, Data: "data", Listen: ":1", NodeID: new(int32(2)),
		Advertise: "host:1", Join: []string{"other:1"}})
	if err != nil {
		t.Fatal(err)
	}
	for cause, names := range map[string][]string{
		"every client is admitted": {"ssl.client.auth", "super.users"},
		"not supported":            {"num.io.threads", "listener.name.plaintext.num.network.threads"},
		"overridden by a flag": {"[advertised.listeners", " listeners", "log.dirs", "node.id",
			"bootstrap.servers"},
		"overridden by another property": {"log.retention.hours"},
		"topic configs":                  {"retention.ms (use log.retention.ms)"},
		"unknown names":                  {"num.partitons"},
	} {
		before, _, found := strings.Cut(log, `cause="`+cause)
		line := before[strings.LastIndexByte(before, '\n')+1:]
		for _, name := range names {
			if !found || !strings.Contains(line, name) {
				t.Errorf("%s is not logged as %q:\n%s", name, cause, log)
			}
		}
	}
	if strings.Contains(log, "hunter2") || strings.Contains(log, "num.partitions") {
		t.Errorf("a stray line or a property in force is logged:\n%s", log)
	}
}

func TestRefusalsPrintNoSecret(t *testing.T) {
	for _, name := range []string{"num.partitions", "listeners", "advertised.listeners", "process.roles",
		"listener.security.protocol.map", "controller.quorum.voters", "inter.broker.listener.name",
		"authorizer.class.name"} {
		for _, swallowed := range []string{"ssl.key.password=hunter2", "ssl.key.password : a,hunter2:b",
			"sasl.jaas.config=hunter2"} {
			_, _, err := resolveLogged(Config{Properties: withLines(t, baseProperties, name+"=X,\\\n"+swallowed)})
			if err == nil || !strings.Contains(err.Error(), name) ||
				strings.Contains(strings.ToLower(err.Error()), "hunter2") {
				t.Errorf("%s followed by %s: got %v", name, swallowed, err)
			}
		}
	}
}

func TestAdvertisedPortZeroAndEmptyHostAreFilledIn(t *testing.T) {
	hostname, err := os.Hostname()
	if err != nil {
		t.Fatal(err)
	}
	for advertised, host := range map[string]string{"broker.example:0": "broker.example", ":0": hostname} {
		n := mustStart(t, Config{FS: vfs.NewMem(), Properties: map[string]string{
			"listeners": "PLAINTEXT://127.0.0.1:0", "advertised.listeners": "PLAINTEXT://" + advertised,
		}})
		gotHost, gotPort := n.self.Address()
		if !strings.HasPrefix(gotHost, host) || !strings.HasSuffix(n.Addr().String(), ":"+strconv.Itoa(int(gotPort))) {
			t.Errorf("%s on %s is registered as %s:%d", advertised, n.Addr(), gotHost, gotPort)
		}
		mustClose(t, n)
	}
}

func TestFlagsAcceptWhatKafkaHasNoFlagFor(t *testing.T) {
	shared := map[string]string{
		"listeners": "PLAINTEXT://:9092,CONTROLLER://:9092", "controller.listener.names": "CONTROLLER",
	}
	for name, c := range map[string]Config{
		"advertising the wildcard address":         {Advertise: "0.0.0.0:9092"},
		"one port, and one address of the cluster": {Properties: shared, Join: []string{"a:9092"}},
	} {
		if _, _, err := resolveLogged(c); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestQuorumSettingsDecideWhatIsJoined(t *testing.T) {
	for lines, want := range map[string]string{
		"listeners=PLAINTEXT://:9092,CONTROLLER://0.0.0.0:9093 | -controller.quorum.voters | " +
			"controller.quorum.bootstrap.servers=localhost:9093": "",
		"listeners=PLAINTEXT://:9092 | " +
			"controller.quorum.voters=01@CONTROLLER://a:9092,2@x:1,2@::1:9092": "a:9092,[::1]:9092",
		"listeners=PLAINTEXT://a:9092,CONTROLLER://a:9092 | " +
			"controller.quorum.voters=1@a:9092,2@b:9092": "a:9092,b:9092",
	} {
		s, _, err := resolveLogged(Config{Properties: withLines(t, baseProperties, lines)})
		if err != nil {
			t.Errorf("%s: %v", lines, err)
		} else if got := strings.Join(s.Join, ","); got != want {
			t.Errorf("%s: joins %q, want %q", lines, got, want)
		}
	}
}

func TestDataUnderAnUndecodedLatin1NameIsFound(t *testing.T) {
	disk := vfs.NewMem()
	old := mustStart(t, Config{FS: disk, Data: "/caf\xe9"})
	mustClose(t, old)
	n := mustStart(t, Config{FS: disk, Properties: withLines(t, "log.dirs=/caf\xe9", "")})
	defer mustClose(t, n)
	if n.ClusterID() != old.ClusterID() {
		t.Errorf("a new cluster was started in %q", n.dirs)
	}
}
