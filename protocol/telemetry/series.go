package telemetry

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	common "go.opentelemetry.io/proto/slim/otlp/common/v1"
	otlp "go.opentelemetry.io/proto/slim/otlp/metrics/v1"
	"google.golang.org/protobuf/proto"

	"ottla/protocol"
)

const (
	// namePrefix keeps what clients push apart from the node's own metrics.
	namePrefix = "kafka_client_"
	// standardPrefix begins the names of the metrics that KIP-714 defines, and is left out.
	standardPrefix = "org.apache.kafka."

	maxSeriesPerClient = 5000
	maxLabelBytes      = 256  // a longer value is truncated
	maxSeriesBytes     = 1024 // of a series' name and own labels together; a larger one is dropped
	maxNesting         = 16   // of protobuf messages
)

// clientLabels are on every series, and a client's own attributes cannot replace them.
var clientLabels = []string{"client_id", "client_instance_id", "principal"}

// series is the current value of one metric of one client. Only value and pushed ever change.
type series struct {
	source         string // the name that the client gave it
	name           string
	labels, values []string
	counter        bool
	value          float64
	pushed         bool // by the push that is being stored
}

func decode(raw []byte) (*otlp.MetricsData, error) {
	var data otlp.MetricsData
	options := proto.UnmarshalOptions{DiscardUnknown: true, RecursionLimit: maxNesting}
	if err := options.Unmarshal(raw, &data); err != nil {
		return nil, protocol.Errorf(kerr.InvalidRecord, "the payload is not OTLP metrics data: %v", err)
	}
	return &data, nil
}

// store applies a push. A gauge that the push lacks is removed, but a counter keeps its total.
func (m *Manager) store(in *instance, data *otlp.MetricsData) {
	if in.series == nil {
		in.series = map[string]*series{}
	}
	for _, s := range in.series {
		s.pushed = false
	}
	for _, resource := range data.GetResourceMetrics() {
		for _, scope := range resource.GetScopeMetrics() {
			for _, metric := range scope.GetMetrics() {
				if in.selection.wants(metric.GetName()) {
					m.storeMetric(in, metric, resource.GetResource().GetAttributes())
				}
			}
		}
	}
	m.dropSeries(in, func(s *series) bool { return !s.pushed && !s.counter })
}

// maxAttributes bounds the work for one data point.
const maxAttributes = 32

func (m *Manager) storeMetric(in *instance, metric *otlp.Metric, shared []*common.KeyValue) {
	sum := metric.GetSum()
	points := slices.Concat(metric.GetGauge().GetDataPoints(), sum.GetDataPoints())
	if sum == nil && metric.GetGauge() == nil { // histograms, which neither Java nor librdkafka sends
		m.dropped++
	}
	delta := sum.GetAggregationTemporality() == otlp.AggregationTemporality_AGGREGATION_TEMPORALITY_DELTA
	for _, point := range points {
		if len(metric.GetName()) > maxSeriesBytes || len(shared)+len(point.GetAttributes()) > maxAttributes {
			m.dropped++
			continue
		}
		fresh, key := newSeries(metric.GetName(), sum.GetIsMonotonic(), slices.Concat(shared, point.GetAttributes()))
		s := in.series[key]
		if s == nil {
			if len(key) > maxSeriesBytes || len(in.series) >= maxSeriesPerClient || m.series >= m.MaxSeries {
				m.dropped++
				continue
			}
			s, in.series[key] = fresh, fresh
			m.series++
		}
		if !delta {
			s.value = 0
		}
		s.value += point.GetAsDouble() + float64(point.GetAsInt()) // at most one of them is set
		s.pushed = true
	}
}

func (m *Manager) dropSeries(in *instance, drop func(*series) bool) {
	m.series -= len(in.series)
	maps.DeleteFunc(in.series, func(_ string, s *series) bool { return drop(s) })
	m.series += len(in.series)
}

// newSeries translates a name and its attributes. Two series that Prometheus would take for the
// same have the same key.
func newSeries(source string, counter bool, attributes []*common.KeyValue) (s *series, key string) {
	s = &series{source: source, counter: counter}
	s.name = namePrefix + identifier(strings.TrimPrefix(source, standardPrefix))
	// The suffix alone tells the type, so that no two clients can disagree about it.
	if total := strings.HasSuffix(s.name, "_total"); counter && !total {
		s.name += "_total"
	} else if total && !counter {
		s.name += "_value"
	}
	labels := map[string]string{}
	for _, a := range attributes {
		name := strings.TrimLeft(identifier(labelValue(a.GetKey())), "_0123456789")
		if value := attributeValue(a.GetValue()); name != "" && value != "" && !slices.Contains(clientLabels, name) {
			labels[name] = value
		}
	}
	const separator = "\xff" // a byte that UTF-8 does not have
	parts := []string{s.name}
	for _, name := range slices.Sorted(maps.Keys(labels)) {
		parts = append(parts, name, labels[name])
	}
	// The labels are cut out of the key, whose size is bounded. A trimmed name would keep the
	// untrimmed one alive.
	key = strings.Join(parts, separator)
	s.labels, s.values = make([]string, 0, len(labels)), make([]string, 0, len(labels))
	for pair := range slices.Chunk(strings.Split(key, separator)[1:], 2) {
		s.labels, s.values = append(s.labels, pair[0]), append(s.values, pair[1])
	}
	return s, key
}

// identifier replaces what Prometheus does not allow in a name.
func identifier(s string) string {
	return strings.Map(func(r rune) rune {
		if 'a' <= r && r <= 'z' || 'A' <= r && r <= 'Z' || '0' <= r && r <= '9' {
			return r
		}
		return '_'
	}, s)
}

// labelValue returns a copy of s that is short and valid UTF-8.
func labelValue(s string) string {
	return strings.Clone(strings.ToValidUTF8(s[:min(len(s), maxLabelBytes)], "?"))
}

func attributeValue(v *common.AnyValue) string {
	switch v := v.GetValue().(type) {
	case *common.AnyValue_StringValue:
		return labelValue(v.StringValue)
	case *common.AnyValue_IntValue:
		return strconv.FormatInt(v.IntValue, 10)
	case *common.AnyValue_BoolValue:
		return strconv.FormatBool(v.BoolValue)
	}
	return ""
}
