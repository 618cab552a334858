package docs

import (
	"context"
	"crypto/ed25519"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla"
	"ottla/internal/admin/accessadmin"
	"ottla/internal/meta/team"
	"ottla/protocol/listener/certs"
)

// metric is one metric family of a scrape.
type metric struct {
	kind, help string
	labels     map[string]bool
}

var (
	metricComment = regexp.MustCompile(`^# (HELP|TYPE) (ottla_\w+) (.*)`)
	metricLabel   = regexp.MustCompile(`(\w+)="(?:[^"\\]|\\.)*"`)
	metricLiteral = regexp.MustCompile(`"(ottla_\w*[a-z])"`)
)

func TestGeneratedMetricsReference(t *testing.T) {
	metrics := parseMetrics(scrapeUsedNode(t))
	// A metric with labels is absent from a scrape until it has a series.
	for _, file := range files(t, "metrics.go") {
		for _, m := range metricLiteral.FindAllStringSubmatch(read(t, file), -1) {
			if metrics[m[1]] == nil {
				t.Errorf("%s defines %s, which the scrape lacks: give it a series in scrapeUsedNode", file, m[1])
			}
		}
	}
	var items strings.Builder
	for _, name := range slices.Sorted(maps.Keys(metrics)) {
		m := metrics[name]
		kind := m.kind
		if isTotal := strings.HasSuffix(name, "_total"); (isTotal && kind == "counter") || (!isTotal && kind == "gauge") {
			kind = "" // the page states this rule
		}
		if len(m.labels) > 0 {
			name += "{" + strings.Join(slices.Sorted(maps.Keys(m.labels)), ",") + "}"
		}
		summary, _, _ := strings.Cut(m.help, ". ")
		items.WriteString(item(name, strings.TrimSuffix(summary, ".")+".", kind))
	}
	Generated(t, "docs/reference/metrics.md", "metrics", items.String())
}

// parseMetrics reads ottla's own metrics from Prometheus's text format.
func parseMetrics(scrape string) map[string]*metric {
	metrics := map[string]*metric{}
	var current *metric
	for line := range strings.Lines(scrape) {
		switch m := metricComment.FindStringSubmatch(line); {
		case m != nil && m[1] == "HELP":
			current = &metric{help: m[3], labels: map[string]bool{}}
			metrics[m[2]] = current
		case m != nil:
			current.kind = m[3]
		case strings.HasPrefix(line, "ottla_"):
			for _, label := range metricLabel.FindAllStringSubmatch(line, -1) {
				current.labels[label[1]] = true
			}
			delete(current.labels, "le") // the bucket of a histogram
		}
	}
	return metrics
}

// scrapeUsedNode returns /metrics of a node that has a topic, a group that lags behind it, and a queue.
func scrapeUsedNode(t *testing.T) string {
	node, err := ottla.Start(t.Context(), ottla.Config{
		Data: t.TempDir(), HTTP: "127.0.0.1:0", Logger: slog.New(slog.DiscardHandler), Properties: securedProperties(t),
	})
	must(t, err)
	defer func() { must(t, node.Close(context.Background())) }()
	client, err := kgo.NewClient(kgo.SeedBrokers(node.ListenerAddr("PLAINTEXT").String()), kgo.AllowAutoTopicCreation())
	must(t, err)
	defer client.Close()

	must(t, client.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: []byte("one")}).FirstErr())
	var offsets kadm.Offsets
	offsets.AddOffset("orders", 0, 0, -1)
	must(t, kadm.NewClient(client).CommitAllOffsets(t.Context(), "billing", offsets))
	failAPush(t, client, "orders")
	mirrorANewNode(t, client)
	commitATable(t, client)
	payments := team.Team{Name: "payments", Prefix: "pay.", MaxBytes: 1e9}
	must(t, accessadmin.ChangeTeam(t.Context(), client, team.TeamChange{To: &payments}))

	queue, err := kgo.NewClient(kgo.SeedBrokers(node.ListenerAddr("PLAINTEXT").String()),
		kgo.ShareGroup("shipping"), kgo.ConsumeTopics("orders"))
	must(t, err)
	defer queue.Close()
	for delivered := 0; delivered == 0; { // a share group starts at the end of the log, once it has joined
		must(t, client.ProduceSync(t.Context(), &kgo.Record{Topic: "orders"}).FirstErr())
		poll, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
		fetches := queue.PollFetches(poll)
		cancel()
		if delivered = fetches.NumRecords(); !errors.Is(fetches.Err(), context.DeadlineExceeded) {
			must(t, fetches.Err())
		}
	}

	sqs, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://"+node.HTTPAddr().String(), nil)
	must(t, err)
	sqs.Header.Set("X-Amz-Target", "AmazonSQS.ListQueues")
	refused, err := http.DefaultClient.Do(sqs)
	must(t, err)
	must(t, refused.Body.Close())
	brokers, err := http.Get("http://" + node.HTTPAddr().String() + "/rest/brokers")
	must(t, err)
	must(t, brokers.Body.Close())

	response, err := http.Get("http://" + node.HTTPAddr().String() + "/metrics")
	must(t, err)
	defer response.Body.Close()
	scrape, err := io.ReadAll(response.Body)
	must(t, err)
	return string(scrape)
}

// securedProperties adds a listener that has all the metrics of TLS and SASL.
func securedProperties(t *testing.T) map[string]string {
	ca, err := certs.NewAuthority("test", time.Hour)
	must(t, err)
	pair, err := ca.Issue(certs.Request{Hosts: []string{"127.0.0.1"}})
	must(t, err)
	signer, _, err := ed25519.GenerateKey(nil)
	must(t, err)
	keys := filepath.Join(t.TempDir(), "keys.json")
	must(t, os.WriteFile(keys, fmt.Appendf(nil, `{"keys": [{"kty": "OKP", "crv": "Ed25519", "kid": "1", "x": %q}]}`,
		base64.RawURLEncoding.EncodeToString(signer)), 0o600))
	return map[string]string{
		"offsets.topic.num.partitions": "1",

		"share.coordinator.state.topic.num.partitions": "1",

		"listeners":                          "PLAINTEXT://127.0.0.1:0,SASL_SSL://127.0.0.1:0",
		"ssl.keystore.type":                  "PEM",
		"ssl.keystore.certificate.chain":     string(pair.Certificate),
		"ssl.keystore.key":                   string(pair.Key),
		"sasl.enabled.mechanisms":            "OAUTHBEARER",
		"sasl.oauthbearer.jwks.endpoint.url": "file://" + keys,
		"sasl.oauthbearer.expected.issuer":   "test",
		"sasl.oauthbearer.expected.audience": "test",
	}
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
