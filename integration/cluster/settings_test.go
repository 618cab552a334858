package cluster

import (
	"errors"
	"log/slog"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla"
	"ottla/protocol/config"
)

// settingsLog collects what nodes log.
type settingsLog struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *settingsLog) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *settingsLog) count(part string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Count(l.text.String(), part)
}

// configured is the config of node i with NAME=VALUE pairs that are separated by spaces. Every node but
// the first joins the first. A nil log discards.
func (c *cluster) configured(i int, log *settingsLog, properties string) ottla.Config {
	nodeConfig := c.config(i)
	if i > 0 {
		nodeConfig.Join = []string{c.address(0)}
	}
	if log != nil {
		nodeConfig.Logger = slog.New(slog.NewTextHandler(log, nil))
	}
	nodeConfig.Properties = map[string]string{}
	for _, pair := range strings.Fields(properties) {
		name, value, _ := strings.Cut(pair, "=")
		nodeConfig.Properties[name] = value
	}
	return nodeConfig
}

// admitted opens up to most connections from a host to the first node, and counts those that are served.
func (c *cluster) admitted(from string, most int) (served int) {
	c.t.Helper()
	defer synctest.Wait() // until the node has seen them close
	request := kmsg.NewRequestFormatter().AppendRequest(nil, kmsg.NewPtrMetadataRequest(), 1)
	for range most {
		conn, err := c.network.Host(from)(c.t.Context(), "tcp", c.address(0))
		if err != nil {
			c.t.Fatal(err)
		}
		defer func(conn net.Conn) { _ = conn.Close() }(conn)
		if _, err := conn.Write(request); err != nil {
			continue
		}
		if _, err := conn.Read(make([]byte, 4096)); err == nil {
			served++
		}
	}
	return served
}

func TestConnectionLimitsChangeWhileTheNodeRuns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1)
		c.start(0, c.configured(0, nil, "max.connections.per.ip=9 max.connections.per.ip.overrides=10.1.1.2:1"))
		admin := c.nodes[0].admin(t)
		expect := func(from string, want int) {
			t.Helper()
			if got := c.admitted(from, 12); got != want {
				t.Errorf("%d connections from %s were served, want %d", got, from, want)
			}
		}
		expect("10.1.1.1", 9)
		expect("10.1.1.2", 1)
		mustAlter(t, admin, config.DynamicDefault, 0, "max.connections.per.ip", new("6"))
		expect("10.1.1.1", 6)
		mustAlter(t, admin, config.DynamicBroker, 1, "max.connections.per.ip.overrides", new("10.1.1.1:0,10.1.1.3:11"))
		expect("10.1.1.1", 0)
		expect("10.1.1.2", 6)
		expect("10.1.1.3", 11)
		mustAlter(t, admin, config.DynamicBroker, 1, "max.connections", new("8"))
		admin.Close()
		synctest.Wait()
		expect("10.1.1.3", 8)

		closeNode(t, c.nodes[0].Node)
		c.start(0, c.configured(0, nil, ""))
		expect("10.1.1.3", 8)
		mustAlter(t, c.nodes[0].admin(t), config.DynamicBroker, 1, "max.connections", nil)
		expect("10.1.1.3", 11)
	})
}

func TestDynamicSettingsWithoutEffectAreLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, log := newCluster(t, 1), &settingsLog{}
		c.start(0, c.configured(0, log, ""))
		admin := c.nodes[0].admin(t)
		c.nodes[0].topic(t, "t", 1, "preallocate", "true", "retention.ms", "1000")
		legacy, err := admin.AlterBrokerConfigsState(t.Context(), []kadm.AlterConfig{{Name: "num.io.threads", Value: new("9")}}, 1)
		if err != nil || legacy[0].Err != nil {
			t.Fatal(legacy, err)
		}
		mustAlter(t, admin, config.DynamicDefault, 0, "my.password", new("s3cret"))
		mustAlter(t, admin, config.DynamicBroker, 1, "listeners", new("PLAINTEXT://:9099"))
		mustAlter(t, admin, config.DynamicBroker, 1, "ottla.balance.enable", new("false"))
		for start := 1; start <= 2; start++ {
			for _, name := range []string{
				"preallocate", "num.io.threads", "my.password", "listeners", "ottla.balance.enable",
			} {
				if got := log.count(`"` + name + " has no effect"); got != start {
					t.Errorf("after start %d: %d warnings about %s", start, got, name)
				}
			}
			closeNode(t, c.nodes[0].Node)
			c.start(0, c.configured(0, log, ""))
		}
		if log.count(`"retention.ms`)+log.count("s3cret") > 0 {
			t.Errorf("the log has a value, or a setting that is in force:\n%s", log.text.String())
		}
	})
}

func TestDynamicSecurityIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1)
		c.start(0, c.configured(0, nil, ""))
		admin := c.nodes[0].admin(t)
		for name, value := range map[string]string{
			"listeners":                      "PLAINTEXT://:9092,SASL_SSL://:9093",
			"listener.security.protocol.map": "PLAINTEXT:SSL",
			"authorizer.class.name":          "com.example.Authorizer",
		} {
			if err := alterOne(t, admin, config.DynamicBroker, 1, name, &value); !errors.Is(err, kerr.InvalidRequest) {
				t.Errorf("IncrementalAlterConfigs of %s: %v", name, err)
			}
			legacy, err := admin.AlterBrokerConfigsState(t.Context(), []kadm.AlterConfig{{Name: name, Value: &value}}, 1)
			if err != nil || !errors.Is(legacy[0].Err, kerr.InvalidRequest) {
				t.Errorf("AlterConfigs of %s: %v, %v", name, legacy, err)
			}
		}
	})
}

func TestBrokersDoNotFlapWithKafkasHeartbeatInterval(t *testing.T) {
	const slow = " broker.heartbeat.interval.ms=2000"
	for name, files := range map[string]struct{ controller, broker string }{
		"both nodes":             {slow, slow},
		"only the broker":        {"", slow},
		"contradictory pair":     {slow + " broker.session.timeout.ms=2000", slow + " broker.session.timeout.ms=2000"},
		"broker has Kafka's two": {"", slow + " broker.session.timeout.ms=9000"},
		"impatient controller":   {"broker.session.timeout.ms=200", ""},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, log := newCluster(t, 2), &settingsLog{}
				c.network.SetLatency(time.Millisecond)
				c.start(0, c.configured(0, log, files.controller))
				c.start(1, c.configured(1, log, "process.roles=broker "+files.broker))
				time.Sleep(30 * time.Second)
				if n := log.count("broker is fenced"); n > 0 {
					t.Fatalf("a healthy broker was fenced %d times", n)
				}
				if log.count("broker.session.timeout.ms") == 0 {
					t.Error("the log does not say which values are in force")
				}
				c.isolate(1)
				time.Sleep(10 * time.Second)
				if log.count("broker is fenced") == 0 {
					t.Error("a silent broker was not fenced")
				}
				c.heal()
			})
		})
	}
}

func TestControlledShutdownCanBeSwitchedOff(t *testing.T) {
	for _, enabled := range []string{"true", "false"} {
		synctest.Test(t, func(t *testing.T) {
			c, log := newCluster(t, 2), &settingsLog{}
			c.start(0, c.configured(0, log, ""))
			c.start(1, c.configured(1, nil, "process.roles=broker controlled.shutdown.enable="+enabled))
			closeNode(t, c.nodes[1].Node)
			time.Sleep(5 * time.Second)
			if expired := log.count("broker is fenced") > 0; expired != (enabled == "false") {
				t.Errorf("controlled.shutdown.enable=%s, and the session expired: %v", enabled, expired)
			}
		})
	}
}

func TestABrokerCreatesTopicsWithItsOwnDefaults(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 2)
		c.start(0, c.configured(0, nil, "process.roles=controller"))
		c.start(1, c.configured(1, nil, "process.roles=broker num.partitions=4"))
		cl := c.nodes[1].client(t, kgo.AllowAutoTopicCreation())
		if err := cl.ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr(); err != nil {
			t.Fatal(err)
		}
		if got := len(c.partitions(c.nodes[1], "t")); got != 4 {
			t.Errorf("%d partitions, want 4", got)
		}
	})
}

func TestProducersExpireAfterADynamicChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1)
		c.start(0, c.configured(0, nil, "log.retention.check.interval.ms=1000"))
		c.nodes[0].topic(t, "t", 1)
		c.fill(c.nodes[0], "t", 0, 1)
		admin := c.nodes[0].admin(t)
		producers := func() int {
			time.Sleep(5 * time.Second)
			described, err := admin.DescribeProducers(t.Context(), kadm.TopicsSet{"t": {0: {}}})
			if err != nil {
				t.Fatal(err)
			}
			return len(described.SortedProducers())
		}
		if got := producers(); got != 1 {
			t.Fatalf("%d producers before the change", got)
		}
		mustAlter(t, admin, config.DynamicDefault, 0, "producer.id.expiration.ms", new("1000"))
		if got := producers(); got != 0 {
			t.Errorf("%d producers after the change", got)
		}
	})
}

func TestMetadataSnapshotsFollowTheirSetting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, log := newCluster(t, 1), &settingsLog{}
		c.start(0, c.configured(0, log, "metadata.log.max.record.bytes.between.snapshots=1000"))
		c.nodes[0].topic(t, "t", 100)
		await(t, time.Minute, "a snapshot is written", func() bool { return log.count("metadata snapshot") > 0 })
	})
}
