package docs

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"ottla/internal/throwaway"
	"ottla/protocol/config"
)

// throwawayCluster is `ottla serve --throwaway`, driven as the packages for test suites drive it.
type throwawayCluster struct {
	throwaway.Addresses
	t        testing.TB
	commands io.Writer
	answers  *bufio.Reader
	stop     func()
}

type throwawayAnswer struct {
	Error       string
	ID, Strikes int
	Records     []struct{ Value []byte }
}

func startThrowaway(t testing.TB, flags ...string) *throwawayCluster {
	t.Helper()
	path, err := binary()
	must(t, err)
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Minute)
	cmd := exec.CommandContext(ctx, path, append([]string{"serve", "--throwaway"}, flags...)...)
	cmd.Stderr, cmd.Cancel = t.Output(), func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	in, inErr := cmd.StdinPipe()
	out, outErr := cmd.StdoutPipe()
	must(t, errors.Join(inErr, outErr, cmd.Start()))
	c := &throwawayCluster{t: t, commands: in, answers: bufio.NewReader(out)}
	c.stop = func() {
		if cancel(); cmd.ProcessState == nil {
			if err := cmd.Wait(); !cmd.ProcessState.Success() {
				t.Errorf("the cluster has ended with %v", err)
			}
		}
	}
	t.Cleanup(c.stop)
	c.read(&c.Addresses)
	return c
}

func (c *throwawayCluster) read(into any) {
	c.t.Helper()
	line, err := c.answers.ReadBytes('\n')
	must(c.t, err)
	must(c.t, json.Unmarshal(line, into))
}

func (c *throwawayCluster) try(format string, args ...any) (answer throwawayAnswer) {
	c.t.Helper()
	_, err := fmt.Fprintf(c.commands, format+"\n", args...)
	must(c.t, err)
	c.read(&answer)
	return answer
}

func (c *throwawayCluster) do(format string, args ...any) throwawayAnswer {
	c.t.Helper()
	answer := c.try(format, args...)
	if answer.Error != "" {
		c.t.Fatalf("%s: %s", fmt.Sprintf(format, args...), answer.Error)
	}
	return answer
}

func (c *throwawayCluster) refuses(command, reason string) {
	c.t.Helper()
	if got := c.try("%s", command).Error; !strings.Contains(got, reason) {
		c.t.Errorf("%s: got the error %q, want %q", command, got, reason)
	}
}

func (c *throwawayCluster) client(opts ...kgo.Opt) *kgo.Client {
	cl, err := kgo.NewClient(append([]kgo.Opt{
		kgo.SeedBrokers(strings.Split(c.BootstrapServers, ",")...), kgo.AllowAutoTopicCreation(),
		kgo.MetadataMinAge(20 * time.Millisecond), kgo.RecordDeliveryTimeout(time.Minute),
	}, opts...)...)
	must(c.t, err)
	c.t.Cleanup(cl.Close)
	return cl
}

// clientOf logs in to a cluster that has --secure.
func (c *throwawayCluster) clientOf(user, password string) *kgo.Client {
	authority, err := os.ReadFile(c.ClientSettings.Librdkafka["ssl.ca.location"])
	must(c.t, err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(authority)
	return c.client(kgo.DialTLSConfig(&tls.Config{RootCAs: roots}),
		kgo.SASL(scram.Auth{User: user, Pass: password}.AsSha512Mechanism()))
}

func (c *throwawayCluster) produce(cl *kgo.Client, topic string) error {
	return cl.ProduceSync(c.t.Context(), &kgo.Record{Topic: topic, Value: []byte("value")}).FirstErr()
}

// answersHTTP reports whether a node answers before a time is over.
func (c *throwawayCluster) answersHTTP(node int, within time.Duration) bool {
	resp, err := (&http.Client{Timeout: within}).Get("http://" + c.Nodes[node-1].HTTP + "/healthz")
	return err == nil && resp.Body.Close() == nil
}

func TestASecuredThrowawayClusterDeniesAUserWithoutACLs(t *testing.T) {
	t.Parallel()
	c := startThrowaway(t, "--nodes=3", "--secure")
	admin := c.clientOf(c.Security.Username, c.Security.Password)
	must(t, c.produce(admin, "orders"))
	created, err := kadm.NewClient(admin).AlterUserSCRAMs(t.Context(), nil,
		[]kadm.UpsertSCRAM{{User: "alice", Mechanism: kadm.ScramSha512, Iterations: 4096, Password: "secret"}})
	must(t, errors.Join(err, created.Error()))
	c.do("restart 2")
	if err := c.produce(c.clientOf("alice", "secret"), "orders"); !errors.Is(err, kerr.TopicAuthorizationFailed) {
		t.Errorf("a user without ACLs got %v", err)
	}
	if got := c.do(`{"do":"records","topic":"orders","count":1}`).Records; len(got) != 1 {
		t.Errorf("the topic has %q", got)
	}
	for login, want := range map[string]int{"": 401, c.ClientSettings.Java["basic.auth.user.info"] + "@": 200} {
		resp, err := http.Get(strings.Replace(c.RegistryURL, "//", "//"+login, 1) + "/subjects")
		must(t, err)
		must(t, resp.Body.Close())
		if resp.StatusCode != want {
			t.Errorf("the registry answered %s, want %d", resp.Status, want)
		}
	}
}

func TestAThrowawayClusterWithALoginAndACLsNeedsNoSuperUser(t *testing.T) {
	t.Parallel()
	c := startThrowaway(t, "--nodes=1", "--set=authorizer.class.name="+config.StandardAuthorizer,
		"--set=listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT", "--set=sasl.enabled.mechanisms=PLAIN",
		"--set=sasl.mechanism.inter.broker.protocol=PLAIN", "--set=listener.name.plaintext.plain.sasl.jaas.config="+
			`org.apache.kafka.common.security.plain.PlainLoginModule required `+
			`username="n" password="n" user_n="n" user_a="a";`)
	c.do("restart 1")
	cl := c.client(kgo.SASL(plain.Auth{User: "a", Pass: "a"}.AsMechanism()))
	if err := c.produce(cl, "orders"); !strings.Contains(fmt.Sprint(err), "AUTHORIZATION") {
		t.Errorf("a user without ACLs got %v", err)
	}
}

// forward serves a proxy until its listener is closed, and counts its connections.
func forward(proxy net.Listener, to string, connections *atomic.Int32) {
	for {
		near, err := proxy.Accept()
		if err != nil {
			return
		}
		connections.Add(1)
		go func() {
			defer near.Close()
			far, err := net.Dial("tcp", to)
			if err != nil {
				return
			}
			go func() {
				defer far.Close()
				_, _ = io.Copy(far, near) // either side may end the connection
			}()
			_, _ = io.Copy(near, far)
		}()
	}
}

func TestOnlyTheClientsOfAThrowawayClusterUseItsProxy(t *testing.T) {
	t.Parallel()
	var proxies []net.Listener
	var addresses []string
	for range 3 {
		proxy, err := net.Listen("tcp", "127.0.0.1:0")
		must(t, err)
		defer proxy.Close()
		proxies, addresses = append(proxies, proxy), append(addresses, proxy.Addr().String())
	}
	c := startThrowaway(t, "--nodes=3", "--advertise="+strings.Join(addresses, ",")) // no proxy answers yet
	c.do("restart 3")
	c.do(`{"do":"reset"}`)
	var connections atomic.Int32
	for i, proxy := range proxies {
		go forward(proxy, c.Nodes[i].Kafka, &connections)
	}
	must(t, c.produce(c.client(), "orders"))
	if connections.Load() == 0 {
		t.Error("the client has bypassed the proxy")
	}
}

func TestAThrowawayNodeTakesAFixedPort(t *testing.T) {
	t.Parallel()
	port := takePorts(t)
	for _, flag := range []string{"--port=", "--set=port=", "--set=listeners=PLAINTEXT://127.0.0.1:"} {
		c := startThrowaway(t, "--nodes=1", fmt.Sprint(flag, port))
		if want := fmt.Sprint("127.0.0.1:", port); c.BootstrapServers != want {
			t.Fatalf("%s: the address is %s, want %s", flag, c.BootstrapServers, want)
		}
		c.do("restart 1")
		must(t, c.produce(c.client(), "orders"))
		path, _ := binary() // startThrowaway has checked it
		out, err := exec.Command(path, "serve", "--throwaway", "--nodes=1", fmt.Sprint(flag, port)).CombinedOutput()
		if err == nil || !strings.Contains(string(out), "address already in use") {
			t.Errorf("%s: a second cluster on the port said %q: %v", flag, out, err)
		}
		c.stop()
	}
}

func TestAThrowawayNodeIsPausedUntilItsLastPauseEnds(t *testing.T) {
	t.Parallel()
	c := startThrowaway(t, "--nodes=1")
	first, second := c.do(`{"do":"pause","node":1}`), c.do(`{"do":"pause","node":1,"topic":null}`)
	c.refuses(`{"do":"records","topic":"t"}`, "needs a majority")
	c.do(`{"do":"end","id":%d}`, first.ID)
	c.do(`{"do":"end","id":%d}`, first.ID)
	if c.answersHTTP(1, 100*time.Millisecond) {
		t.Error("the node runs during its second pause")
	}
	if got := c.do(`{"do":"end","id":%d}`, second.ID); got.Strikes != 1 || !c.answersHTTP(1, time.Minute) {
		t.Errorf("the node has not resumed, or has %d strikes", got.Strikes)
	}
	third := c.do(`{"do":"pause","node":1}`)
	c.do(`{"do":"restart","node":1}`)
	must(t, c.produce(c.client(), "orders"))
	c.do(`{"do":"end","id":%d}`, third.ID)
	c.do(`{"do":"kill","node":1}`)
	for command, reason := range map[string]string{
		`{"do":"pause","node":1}`:                 "cannot pause node 1",
		`{"do":"disconnect","topic":""}`:          "is empty",
		`{"do":"disconnect","client_id":""}`:      "is empty",
		`{"do":"delay","ms":1,"request":""}`:      "is empty",
		`{"do":"pause","node":2}`:                 "there is no node 2",
		`{"do":"pause","Node":2}`:                 "unknown field",
		`{"do":"cut","node":1,"other":0}`:         "there is no node 0",
		`{"do":"move_leader","topic":"t","to":4}`: "there is no node 4",
		`{"do":"kill"}`:                           "needs a node",
		`{"do":"reset","topic":"t"}`:              "unknown field",
		`{"do":"end"}`:                            "needs the id",
		`{"do":"end","id":99}`:                    "no fault 99",
		`{"do":"dance"}`:                          "unknown command",
		`{"node":1}`:                              "needs a verb",
		`{"do":`:                                  "not valid JSON",
	} {
		c.refuses(command, reason)
	}
}

func TestNoRecordCrossesACutOfAThrowawayCluster(t *testing.T) {
	t.Parallel()
	c := startThrowaway(t, "--nodes=3")
	_, err := kadm.NewClient(c.client()).CreateTopic(t.Context(), 1, 3, nil, "orders")
	must(t, err)
	c.do(`{"do":"move_leader","topic":"orders","to":1}`)
	cl := c.client(kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite())
	must(t, c.produce(cl, "orders"))
	c.do(`{"do":"records","topic":"orders","count":1}`) // so the followers wait for the next one
	c.do(`{"do":"cut","node":1}`)
	must(t, c.produce(cl, "orders"))
	if got := c.do(`{"do":"records","topic":"orders","count":1}`).Records; len(got) != 1 {
		t.Errorf("the new leader has %d records", len(got))
	}
}

func TestAResetRepairsAThrowawayCluster(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "topics.yaml")
	must(t, os.WriteFile(file, []byte("topics: [{name: orders, partitions: 3, replication-factor: 3}]"), 0o600))
	c := startThrowaway(t, "--nodes=3", "--apply="+file)
	must(t, c.produce(c.client(), "orders"))
	must(t, c.produce(c.client(), "other"))
	c.do(`{"do":"cut","node":1}`)
	c.refuses(`{"do":"move_leader","topic":"orders","to":1}`, "node 1 is killed, paused or cut off")
	c.do("restart 1") // it cannot get ready
	c.do(`{"do":"pause","node":2}`)
	c.refuses(`{"do":"records","topic":"orders"}`, "needs a majority")
	c.do("kill 3")
	c.do(`{"do":"reset"}`)

	topics, err := kadm.NewClient(c.client()).ListTopics(t.Context())
	must(t, err)
	if len(topics) != 1 || len(topics["orders"].Partitions) != 3 {
		t.Errorf("the topics are %v", topics)
	}
	if got := c.do(`{"do":"records","topic":"orders"}`).Records; len(got) != 0 {
		t.Errorf("the topic still has %q", got)
	}
	must(t, c.produce(c.client(), "orders"))
}

func TestAPausedThrowawayNodeEndsWithItsParent(t *testing.T) {
	runThrowaway(t, `start --nodes 1; ask '{"do":"pause","node":1}'; kill -9 $(cat pid); gone`, `"ok":true`)
}

// BenchmarkThrowaway measures until the first line, and a reset after a test with one topic:
//
//	go test ./integration/docs -run '^$' -bench Throwaway -benchtime 10x
func BenchmarkThrowaway(b *testing.B) {
	_, err := binary()
	must(b, err)
	for _, flags := range []string{"--nodes=1", "--nodes=3", "--nodes=3 --secure"} {
		b.Run("start "+flags, func(b *testing.B) {
			for b.Loop() {
				c := startThrowaway(b, strings.Fields(flags)...)
				b.StopTimer()
				c.stop()
				b.StartTimer()
			}
		})
	}
	for _, flag := range []string{"--nodes=1", "--nodes=3"} {
		b.Run("reset "+flag, func(b *testing.B) {
			c := startThrowaway(b, flag)
			for b.Loop() {
				b.StopTimer()
				cl := c.client()
				must(b, c.produce(cl, "orders"))
				cl.Close()
				b.StartTimer()
				c.do(`{"do":"reset"}`)
			}
		})
	}
}
