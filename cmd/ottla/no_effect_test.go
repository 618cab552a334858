package main

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla"
	"ottla/internal/admin/clusteradmin"
	"ottla/internal/admin/groupadmin"
	"ottla/log/vfs"
)

func TestEveryDurationFlagTakesDays(t *testing.T) {
	found := 0
	for _, c := range commandTree(t) {
		c.Flags().VisitAll(func(f *pflag.Flag) {
			if f.Value.Type() != "duration" {
				return
			}
			found++
			if err := f.Value.Set("1d12h"); err != nil || f.Value.String() != "36h0m0s" {
				t.Errorf("%s --%s 1d12h is %s, %v", c.CommandPath(), f.Name, f.Value, err)
			}
		})
	}
	if found == 0 {
		t.Error("no flag is a duration")
	}
}

func TestKeySeparatorsHaveEscapes(t *testing.T) {
	for text, want := range map[string]string{
		`\t`: "\t", `\0`: "\x00", `\x1f`: "\x1f", `\001`: "\x01", `\u0001`: "\x01",
		`\\t`: `\t`, `\`: `\`, `\|`: `\|`, "::": "::",
	} {
		if got, err := parseSeparator(text); string(got) != want || err != nil {
			t.Errorf("%s is %q, %v", text, got, err)
		}
	}
}

func TestNoArgumentIsIgnoredInSilence(t *testing.T) {
	t.Parallel()
	n := startFailingNode(t)
	defer n.stop(t)
	b := broker{address: n.Addr().String()}
	if out := b.says(t, "k\tv\n", `produce t -K \t -H a=2`); out != "" {
		t.Errorf("produce says %q", out)
	}
	b.says(t, "", "consume t -e -o json -g g", `"key":"k","value":"v"`,
		`{"key":"a","value":"2"}`)
	b.says(t, "a:1\nb\nc\n", "produce t -K :", "line 2 does not contain", "2 of 3 lines")
	b.says(t, "b\n", "produce t -K : -k x", "no line contained")
	b.says(t, "", "topic alter t --set retention.ms=7d")
	b.says(t, "", "config get topic/t retention.ms", "604800000")
	for _, c := range [][2]string{
		{"produce t", "the input is empty"},
		{"consume t -e -s 0 -s end", "--offset takes one value"},
		{"consume t -e -g g -s start", "--offset has no effect on 1 partition"},
		{"topic alter t --unset flush.ms", "does not set flush.ms"},
		{"config unset broker/1 log.retention.ms", "does not set log.retention.ms"},
		{"config set group/g-* consumer.session.timeout.ms=1m", "no group g-*"},
		{"config set group/g consumer.session.timeout.ms=1m", "while g is a classic group"},
		{"config set client-metrics/first metrics=a", "push no metrics until they restart"},
		{"config set client-metrics/m interval.ms=1m", "asks for no metrics"},
		{"queue create q4 --no-dead-letters --ttl --ttl-action dead-letter", "expired records are dropped"},
		{"quota unset user=a producer_byte_rate", "user=a has no producer_byte_rate"},
		{"queue create q --ttl=false --ttl-action drop", "no effect without --ttl"},
		{"queue create q3 --default-delay 1d --default-ttl 1h", "expire before they are due"},
		{"group reset-offsets typo --topic t --to start", "had no committed offsets"},
		{"consume t -e -s @-2", "v 1 b"},
		{"group reset-offsets typo --topic t --to @-1", "t 0 0 5"},
		{"topic create c --config cleanup.policy=compact --config retention.ms=1d", "retention.ms has no effect on"},
		{"topic alter c --set retention.bytes=1000", "retention.bytes has no effect on topic c"},
		{"config set topic/c retention.ms=2d", "does not include delete"},
		{"config set topic/t max.compaction.lag.ms=2d", "does not include compact"},
		{"cluster drain --end 1", "neither drained nor"},
		{"cluster balance -o json", `"replicas_moved": 0`},
		{"group list --state empty --type Classic", "g Empty"},
	} {
		b.says(t, "", c[0], c[1])
	}
	for _, line := range []string{
		"topic alter c --set retention.ms=-1", "config set topic/c cleanup.policy=compact,delete retention.ms=1d",
	} {
		if out := b.says(t, "", line); out != "" {
			t.Errorf("ottla %s says %q", line, out)
		}
	}
	for _, target := range [][2]string{
		{"topic/t", "flush.ms"}, {"broker/1", "log.retention.ms"}, {"cluster", "log.retention.ms"},
		{"group/q", "share.session.timeout.ms"}, {"client-metrics/m", "interval.ms"},
	} {
		b.says(t, "", "config set "+target[0]+" "+target[1]+"=1m")
		if out := b.says(t, "", "config unset "+target[0]+" "+target[1]); out != "" {
			t.Errorf("unsetting %v says %q", target, out)
		}
	}
	for line, want := range map[string]string{
		"consume t -s @-3600000":                   "invalid --offset",
		"topic alter t --unset retention":          "no such config",
		"config unset topic/t retention.ms=5":      "no such config",
		"quota unset user=a producer_bytes":        "unknown quota",
		"group list --state active":                "invalid --state",
		"group list --type connect":                "invalid --type",
		"txn list --state open":                    "invalid --state",
		"queue create q2 --backoff -1m":            "must not be negative",
		"queue unblock q --offset 0 --retry=false": "give --retry or --skip",
		"cluster drain --end 9":                    "not registered",
	} {
		b.refuses(t, line, want)
	}
	for _, args := range [][]string{
		{"dump", t.TempDir()}, {"log", "verify", t.TempDir()}, {"help", "topic", "nope"}, {"completion", "nope"},
	} {
		root := newRoot()
		root.SetOut(io.Discard)
		root.SetArgs(args)
		if checkBuiltInCommands(root); root.ExecuteContext(t.Context()) == nil {
			t.Errorf("%v succeeds", args)
		}
	}
	for target, form := range map[string]url.Values{
		"/console/acls/new": {"principal": {"user:a"}, "permission": {"deny"}, "type": {"topic"}, "name": {"t"},
			"operation": {"read"}},
		"/console/quota": {"entity": {"user"}, "user": {"User:a"}, "producer_byte_rate": {"1"}},
	} {
		if status, page := n.browse(t, target, form); status != 400 || !strings.Contains(page, "matches no client") {
			t.Errorf("%s answers %d:\n%s", target, status, page)
		}
	}
	n.browse(t, "/console/queues/new", url.Values{"name": {"slow"}, "lock-seconds": {"5m"}})
	b.says(t, "", "config get group/slow share.record.lock.duration.ms", "300000")
}

func TestACommandThatAlsoDoesSomethingUsefulOnlyWarns(t *testing.T) {
	t.Parallel()
	n := startFailingNode(t)
	defer n.stop(t)
	b := broker{address: n.Addr().String()}
	for i, c := range []struct{ flags, input, warning, want string }{
		{`-K \t`, "k\\tv\tw\n", "as it is written", `"key":"k","value":"v\tw"`},
		{`-K \t`, "k\tv\\tw\na\\tb\tc\n", "", `"key":"a\\tb","value":"c"`},
		{`-K \\`, `k\\v`, "as it is written", `"key":"k","value":"v"`},
		{`-K \n`, `k\nv`, "", `"key":"k","value":"v"`},
	} {
		b.says(t, c.input, fmt.Sprint("produce t", i, " ", c.flags), c.warning)
		b.says(t, "", fmt.Sprint("consume -e -o json -g g t", i), c.want)
	}
	for _, c := range [][]string{
		{"topic alter t0 --set flush.ms=1234 --unset retention", "no such config"},
		{"config get topic/t0 flush.ms", "1234"},
		{"config unset topic/t0 flush.ms retention", "no such config"},
		{"quota set user=a producer_byte_rate=1"},
		{"quota unset user=a producer_byte_rate producer_bytes", "has no producer_bytes"},
	} {
		b.says(t, "", c[0], c[1:]...)
	}
	full := t.TempDir()
	if err := os.WriteFile(filepath.Join(full, "00000000000000000000.log"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := run(t.Context(), strings.NewReader(""), "dump", t.TempDir(), full); err != nil {
		t.Error(err)
	}
}

func TestFlagsThatWouldBeIgnoredAreRefused(t *testing.T) {
	t.Parallel()
	b := startBroker(t)
	for line, want := range map[string]string{
		"produce t --idempotent --acks 1":                       "--idempotent needs --acks all",
		"produce t -H a=1 -H a=2":                               "more than once",
		"produce t -p -2":                                       "is negative",
		"consume t -e -c -2":                                    "--offset -2 starts before the end",
		"consume t -e --group=":                                 "--group is empty",
		"topic alter t --set segment.ms=1d --set segment.ms=2d": "given twice",
		"topic alter t -p 0 --set flush.ms=1":                   "at least 1",
		"group reset-offsets g --topic= --to start":             "--topic is empty",
		"group list --state Empty,active":                       `invalid --state "active"`,
		"txn list --longer -1m":                                 "must not be negative",
		"queue create q -p 0":                                   "at least 1",
		"queue create q --order key -c ottla.share.order=none":  "contradicts",
		"queue explain q -p -2 --offset 0":                      "is negative",
		"queue redrive q --to=":                                 "--to is empty",
		"cluster recover --data d --brokers 127.0.0.1:1":        "does not apply",
		"topic list --sasl-user u --sasl-token-file token":      "does not go with --sasl-user",
	} {
		b.failsWith(t, line, want)
	}
}

func TestAConfigWinsOverWhatAQueueFlagImplies(t *testing.T) {
	const mode = "share.release.backoff.mode"
	for _, c := range commandTree(t) {
		if c.CommandPath() != "ottla queue create" {
			continue
		}
		if err := c.ParseFlags([]string{"--backoff", "1s"}); err != nil {
			t.Fatal(err)
		}
		for pair, want := range map[string]string{"share.record.lock.duration.ms=30000": "fixed", mode + "=exponential": "exponential"} {
			if configs, err := queueConfigs(c, []string{pair}); err != nil || configs[mode] != want {
				t.Errorf("with --config %s: %v, %v", pair, configs, err)
			}
		}
		return
	}
	t.Fatal("there is no such command")
}

func TestATopicWithoutAQueueIsKnownToHaveNone(t *testing.T) {
	t.Parallel()
	n := startFailingNode(t)
	defer n.stop(t)
	configs, known := groupadmin.ConfigsOfQueues(t.Context(), testClient(t, n.Addr().String()), "t")
	if len(configs) > 0 || !known {
		t.Errorf("got %v, %v", configs, known)
	}
}

func TestTheAdviceToAbortQuotesATransactionalID(t *testing.T) {
	var b strings.Builder
	report := &clusteradmin.TxnReport{ID: "$(a)\x01", State: "Ongoing", Partitions: []clusteradmin.TxnPartition{{HeldBack: 1}}}
	writeTxnPartitions(&b, report, time.Time{})
	if want := `abort $'\x24\x28\x61\x29\x01'`; !strings.Contains(b.String(), want) {
		t.Errorf("got %s, want %s", &b, want)
	}
}

func testClient(t *testing.T, address string) *kgo.Client {
	cl, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.ClientID("worker-1"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cl.Close)
	return cl
}

func TestMembersOfOtherProtocolsAreShown(t *testing.T) {
	t.Parallel()
	n := startFailingNode(t)
	defer n.stop(t)
	b, cl := broker{address: n.Addr().String()}, testClient(t, n.Addr().String())
	for _, protocolType := range []string{"connect", "sr"} {
		join := &kmsg.JoinGroupRequest{Group: protocolType, ProtocolType: protocolType, SessionTimeoutMillis: 600_000,
			RebalanceTimeoutMillis: 600_000, InstanceID: new("one"),
			Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "v0", Metadata: []byte("{}")}}}
		joined, err := awaitCoordinator(t.Context(), func() (*kmsg.JoinGroupResponse, error) {
			resp, err := join.RequestWith(t.Context(), cl)
			if err != nil {
				return nil, err
			}
			return resp, kerr.ErrorForCode(resp.ErrorCode)
		})
		if err != nil {
			t.Fatal(err)
		}
		// A group is described once its first record is committed. SyncGroup waits for that, and JoinGroup does not.
		assign := &kmsg.SyncGroupRequest{Group: protocolType, Generation: joined.Generation, MemberID: joined.MemberID,
			InstanceID: join.InstanceID, ProtocolType: joined.ProtocolType, Protocol: joined.Protocol}
		if resp, err := assign.RequestWith(t.Context(), cl); err != nil || resp.ErrorCode != 0 {
			t.Fatal(resp, err)
		}
		b.says(t, "", "group describe "+protocolType, joined.MemberID+" worker-1")
		for _, target := range []string{"/console/group?name=", "/console/group/members?name="} {
			if _, page := n.browse(t, target+protocolType, nil); !strings.Contains(page, joined.MemberID) {
				t.Errorf("%s%s lacks the member:\n%s", target, protocolType, page)
			}
		}
	}
}

func TestTelemetryIsAdvertisedOnlyWhileASubscriptionExists(t *testing.T) {
	t.Parallel()
	n := startFailingNode(t)
	defer n.stop(t)
	b, cl := broker{address: n.Addr().String()}, testClient(t, n.Addr().String())
	for _, step := range []struct {
		line string
		want []int16
	}{
		{"topic create t --config retention.ms=1d", nil},
		{"config set client-metrics/all metrics=*", []int16{71, 72}},
		{"config unset client-metrics/all metrics", nil},
	} {
		b.says(t, "", step.line)
		req := &kmsg.ApiVersionsRequest{ClientSoftwareName: "test", ClientSoftwareVersion: "1", NodeID: -1}
		resp, err := req.RequestWith(t.Context(), cl)
		if err != nil || resp.ErrorCode != 0 {
			t.Fatal(resp, err)
		}
		var got []int16
		for _, k := range resp.ApiKeys {
			if k.ApiKey == 71 || k.ApiKey == 72 {
				got = append(got, k.ApiKey)
			}
		}
		if !slices.Equal(got, step.want) {
			t.Errorf("after %q the keys are %v, want %v", step.line, got, step.want)
		}
	}
}

func TestTheConsoleShowsTheAddressesOfClients(t *testing.T) {
	node, err := ottla.Start(t.Context(), ottla.Config{
		Data: "/data", FS: vfs.NewMem(), HTTP: "127.0.0.1:0", Logger: slog.New(slog.DiscardHandler),
		Properties: map[string]string{
			"listeners":                      "OUTSIDE://127.0.0.1:0,NODES://127.0.0.1:0,VPN://127.0.0.1:0",
			"advertised.listeners":           "OUTSIDE://outside.invalid:91,NODES://127.0.0.1:0,VPN://vpn.invalid:92",
			"listener.security.protocol.map": "OUTSIDE:PLAINTEXT,NODES:PLAINTEXT,VPN:PLAINTEXT",
			"inter.broker.listener.name":     "NODES",
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := node.Close(context.Background()); err != nil {
			t.Error(err)
		}
	}()
	internal := fmt.Sprintf(">%s<", node.Listeners()[1].Addr)
	for target, withInternal := range map[string]bool{"/": false, "/console/nodes": false, "/console/node?id=1": true} {
		_, page := (&failingNode{Node: node}).browse(t, target, nil)
		if !strings.Contains(page, "outside.invalid:91") || !strings.Contains(page, "vpn.invalid:92") ||
			strings.Contains(page, internal) != withInternal {
			t.Errorf("%s:\n%s", target, page)
		}
	}
}

func TestServeSetTakesDurations(t *testing.T) {
	props, err := (&serveFlags{set: []string{"log.retention.hours=7d"}}).properties()
	if err != nil || props["log.retention.hours"] != "168" {
		t.Errorf("got %v, %v", props, err)
	}
}
