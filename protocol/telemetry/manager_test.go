package telemetry

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kerr"
	common "go.opentelemetry.io/proto/slim/otlp/common/v1"
	otlp "go.opentelemetry.io/proto/slim/otlp/metrics/v1"
	"google.golang.org/protobuf/proto"

	"ottla/log/batch"
	"ottla/protocol"
	"ottla/protocol/config"
)

// fixture is a manager with its own clock and subscriptions.
type fixture struct {
	*Manager
	t       testing.TB
	clock   time.Time
	offset  protocol.Offset
	configs map[string]map[string]string
}

func (f *fixture) Offset() protocol.Offset                              { return f.offset }
func (f *fixture) ConfigResources(config.Scope) []string                { return slices.Sorted(maps.Keys(f.configs)) }
func (f *fixture) Config(_ config.Scope, name string) map[string]string { return f.configs[name] }

func newFixture(t testing.TB) *fixture {
	f := &fixture{Manager: NewManager(Limits{MaxBytes: 4096, MaxSeries: 4}), t: t, clock: time.Unix(1e9, 0)}
	f.configs, f.now = map[string]map[string]string{}, func() time.Time { return f.clock }
	return f
}

func (f *fixture) subscribe(name, metrics, interval, match string) {
	f.configs[name] = map[string]string{"metrics": metrics, "interval.ms": interval, "match": match}
	f.offset++
}

var billing = Client{Principal: protocol.Anonymous, ID: "billing"}

// join asks as a new client, and returns a push that is ready for its payload.
func (f *fixture) join(c Client) (Push, Request) {
	f.t.Helper()
	id, r, err := f.Get(f, c, InstanceID{})
	if err != nil || id.reserved() {
		f.t.Fatalf("id %v: %v", id, err)
	}
	return Push{Instance: id, Subscription: r.ID}, r
}

// push sends the metrics a second after the last request.
func (f *fixture) push(p Push, metrics ...*otlp.Metric) {
	f.t.Helper()
	f.clock, p.Payload = f.clock.Add(time.Second), payload(f.t, metrics...)
	if err := f.Push(f, billing, p); err != nil {
		f.t.Fatal(err)
	}
}

// scrape lists the series, without the labels that every series has.
func (f *fixture) scrape() (lines []string) {
	f.t.Helper()
	registry := prometheus.NewRegistry()
	registry.MustRegister(f.Manager)
	families, err := registry.Gather()
	if err != nil {
		f.t.Fatal(err)
	}
	for _, family := range families {
		for _, m := range family.Metric {
			line, pushed := strings.CutPrefix(family.GetName(), namePrefix)
			for _, l := range m.Label {
				if !slices.Contains(clientLabels, l.GetName()) {
					line += " " + l.GetName() + "=" + l.GetValue()
				}
			}
			if pushed {
				lines = append(lines, fmt.Sprint(line, " ", m.GetGauge().GetValue()+m.GetCounter().GetValue()))
			}
		}
	}
	return lines
}

func (f *fixture) expect(want ...string) {
	f.t.Helper()
	if got := f.scrape(); !slices.Equal(got, want) {
		f.t.Errorf("scraped %q, want %q", got, want)
	}
}

func points(value int64, attributes ...string) []*otlp.NumberDataPoint {
	p := &otlp.NumberDataPoint{Value: &otlp.NumberDataPoint_AsInt{AsInt: value}}
	for pair := range slices.Chunk(attributes, 2) {
		text := &common.AnyValue{Value: &common.AnyValue_StringValue{StringValue: pair[1]}}
		p.Attributes = append(p.Attributes, &common.KeyValue{Key: pair[0], Value: text})
	}
	return []*otlp.NumberDataPoint{p}
}

func gauge(name string, value int64, attributes ...string) *otlp.Metric {
	return &otlp.Metric{Name: name, Data: &otlp.Metric_Gauge{Gauge: &otlp.Gauge{DataPoints: points(value, attributes...)}}}
}

func increase(name string, by int64) *otlp.Metric {
	return &otlp.Metric{Name: name, Data: &otlp.Metric_Sum{Sum: &otlp.Sum{
		DataPoints: points(by), IsMonotonic: true,
		AggregationTemporality: otlp.AggregationTemporality_AGGREGATION_TEMPORALITY_DELTA,
	}}}
}

func payload(t testing.TB, metrics ...*otlp.Metric) []byte {
	scopes := []*otlp.ScopeMetrics{{Metrics: metrics}}
	b, err := proto.Marshal(&otlp.MetricsData{ResourceMetrics: []*otlp.ResourceMetrics{{ScopeMetrics: scopes}}})
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func TestMatchingSubscriptionsAreMerged(t *testing.T) {
	f := newFixture(t)
	if _, r := f.join(billing); len(r.Metrics) != 0 || r.Interval != defaultInterval {
		t.Errorf("without a subscription: %+v", r)
	}
	f.subscribe("a", "y.,x.", "2000", "")
	f.subscribe("b", "x.,z.", "1000", "client_id=bill.*")
	f.subscribe("c", "*", "100", "client_id=other")
	if _, r := f.join(billing); !slices.Equal(r.Metrics, []string{"x.", "y.", "z."}) || r.Interval != time.Second {
		t.Errorf("billing: %+v", r)
	}
	if _, r := f.join(Client{ID: "other"}); !slices.Equal(r.Metrics, []string{"*"}) {
		t.Errorf("other: %+v", r)
	}
}

func TestPushesBecomeSeries(t *testing.T) {
	f := newFixture(t)
	f.subscribe("a", "org.apache.kafka.", "1000", "")
	p, _ := f.join(billing)
	const lag, sent = "org.apache.kafka.consumer.lag", "org.apache.kafka.producer.sent"
	f.push(p, gauge(lag, 7, "topic", "t", "client_id", "forged"), increase(sent, 3), gauge("unwanted", 1))
	f.expect("consumer_lag topic=t 7", "producer_sent_total 3")
	f.push(p, gauge(lag, 5, "topic", "u"), increase(sent, 4))
	f.expect("consumer_lag topic=u 5", "producer_sent_total 7")
	f.clock = f.clock.Add(minLifetime + time.Second)
	f.expect()
	if f.series != 0 || len(f.instances) != 0 {
		t.Errorf("%d series and %d clients remain", f.series, len(f.instances))
	}
}

func TestNamesThatCollideDoNotFailTheScrape(t *testing.T) {
	f := newFixture(t)
	f.subscribe("a", "*", "1000", "")
	p, _ := f.join(billing)
	f.push(p, gauge("a.b", 1, "__x", "1", "", "2", "e", ""), gauge("a-b", 2, "x", "1"), gauge("c.total", 3), increase("c", 4))
	f.expect("a_b x=1 2", "c_total 4", "c_total_value 3")
}

func TestSeriesAndClientsAreBounded(t *testing.T) {
	f := newFixture(t)
	f.subscribe("a", "*", "1000", "")
	p, _ := f.join(billing)
	f.push(p, gauge(strings.Repeat("n", maxSeriesBytes), 0),
		gauge("a", 1), gauge("b", 1), gauge("c", 1), gauge("d", 1), gauge("e", 1))
	f.expect("a 1", "b 1", "c 1", "d 1")
	if f.dropped != 2 {
		t.Errorf("%d points count as dropped", f.dropped)
	}
	for range maxInstances {
		f.join(billing)
	}
	if f.expect(); len(f.instances) != maxInstances || f.series != 0 {
		t.Errorf("%d clients and %d series", len(f.instances), f.series)
	}
}

func TestBadPushesGetKafkasErrors(t *testing.T) {
	var bomb bytes.Buffer
	w := gzip.NewWriter(&bomb)
	if _, err := w.Write(make([]byte, 1<<20)); errors.Join(err, w.Close()) != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		change func(*Push)
		want   error
	}{
		"no id":              {func(p *Push) { p.Instance = InstanceID{} }, kerr.InvalidRequest},
		"old subscription":   {func(p *Push) { p.Subscription++ }, kerr.UnknownSubscriptionID},
		"unknown codec":      {func(p *Push) { p.Codec = 5 }, kerr.UnsupportedCompressionType},
		"too large":          {func(p *Push) { p.Payload = make([]byte, 4097) }, kerr.TelemetryTooLarge},
		"decompression bomb": {func(p *Push) { p.Codec, p.Payload = int8(batch.Gzip), bomb.Bytes() }, kerr.InvalidRecord},
		"not gzip":           {func(p *Push) { p.Codec, p.Payload = int8(batch.Gzip), []byte("x") }, kerr.InvalidRecord},
		"not protobuf":       {func(p *Push) { p.Payload = []byte{0xff} }, kerr.InvalidRecord},
	} {
		f := newFixture(t)
		f.subscribe("a", "*", "1000", "")
		p, _ := f.join(billing)
		if c.change(&p); !errors.Is(f.Push(f, billing, p), c.want) {
			t.Errorf("%s: want %v", name, c.want)
		}
	}
}

func TestClientsKeepToTheirInterval(t *testing.T) {
	f := newFixture(t)
	f.subscribe("a", "*", "1000", "")
	p, _ := f.join(billing)
	ask := func() error { _, _, err := f.Get(f, billing, p.Instance); return err }
	push := func() error { return f.Push(f, billing, p) }
	for i, step := range []struct {
		do   func() error
		want error
	}{
		{ask, kerr.ThrottlingQuotaExceeded},
		{push, nil},
		{push, kerr.ThrottlingQuotaExceeded},
		{func() error { f.clock = f.clock.Add(time.Second); return push() }, nil},
		{func() error { f.subscribe("a", "x", "1000", ""); return push() }, kerr.UnknownSubscriptionID},
		{func() error { _, r, err := f.Get(f, billing, p.Instance); p.Subscription = r.ID; return err }, nil},
		{push, nil},
		{func() error { p.Terminating = true; return push() }, nil},
		{push, kerr.InvalidRequest},
	} {
		if err := step.do(); !errors.Is(err, step.want) {
			t.Fatalf("step %d: %v, want %v", i, err, step.want)
		}
	}
}

func TestAnotherUserCannotEndAClientsPushes(t *testing.T) {
	f := newFixture(t)
	f.subscribe("a", "*", "1000", "")
	p, _ := f.join(billing)
	last := p
	last.Terminating = true
	if err := f.Push(f, Client{Principal: protocol.Principal{Type: "User", Name: "other"}}, last); err != nil {
		t.Fatal(err)
	}
	f.push(p, gauge("a", 1))
	f.expect("a 1")
}

func FuzzPush(f *testing.F) {
	f.Add(payload(f, gauge("a.b", 1, "k", "v"), increase("c", 2)), "id")
	f.Fuzz(func(t *testing.T, data []byte, clientID string) {
		x := newFixture(t)
		x.subscribe("a", "*", "1000", "")
		c := Client{ID: clientID}
		p, _ := x.join(c)
		p.Payload = data
		err := x.Push(x, c, p)
		if got := x.scrape(); len(got) != x.series || err != nil && len(got) > 0 {
			t.Errorf("%d series are counted, and %q scraped after the error %v", x.series, got, err)
		}
	})
}
