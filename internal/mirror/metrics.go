package mirror

import (
	"github.com/prometheus/client_golang/prometheus"

	"ottla/internal/meta/mirror/state"
)

func describeGauge(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc("ottla_mirror_"+name, help, append([]string{"mirror"}, labels...), nil)
}

var (
	lagRecords = describeGauge("lag_records",
		"Offsets that the source is known to have beyond the partitions that this broker leads.")
	lagSeconds = describeGauge("lag_seconds",
		"Longest time since a partition that this broker leads had all of the source's records.")
	copyRate        = describeGauge("bytes_per_second", "Recent rate at which this broker copies from the source.")
	partitionStates = describeGauge("partitions",
		"Mirrored partitions that this broker leads, by state (mirroring, forwarding, promoting, stopped, failing).",
		"state")
	problemCount = describeGauge("problems",
		"Faults in copying topics, ACLs and group offsets, and records left on the source after a promotion.")
)

// Describe implements prometheus.Collector.
func (s *Service) Describe(descs chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{lagRecords, lagSeconds, copyRate, partitionStates, problemCount} {
		descs <- d
	}
}

// Collect implements prometheus.Collector.
func (s *Service) Collect(metrics chan<- prometheus.Metric) {
	for name, m := range s.view.Load().sessions {
		emit := func(d *prometheus.Desc, value float64, labels ...string) {
			metrics <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, value, append([]string{name}, labels...)...)
		}
		sum, states := m.measure()
		if sum.records > 0 || !sum.noRecords { // an unknown lag has no series
			emit(lagRecords, float64(sum.records))
		}
		if !sum.noMillis { // the unknown one may be the longest
			emit(lagSeconds, float64(sum.ms)/1000)
		}
		emit(copyRate, sum.bytesPerSecond)
		for label, count := range states {
			emit(partitionStates, count, label)
		}
		emit(problemCount, float64(m.countProblems()))
	}
}

func (m *session) countProblems() int {
	count := len(m.localReport().Problems)
	if m.coordinates() {
		for _, t := range m.promotedTopics() {
			count += len(t.LeftBehind)
		}
	}
	return count
}

func (m *session) measure() (sum lagSum, states map[string]float64) {
	const stopped, failing = "stopped", "failing"
	states = map[string]float64{
		string(state.Mirroring): 0, string(state.Forwarding): 0, string(state.Promoting): 0, stopped: 0, failing: 0,
	}
	for t, id := range m.led(m.mirrored(nil)) {
		p := m.progressOf(t, id)
		sum.add(assessed{Partition: p, problem: p.Error})
		switch _, isStopped := t.Stopped[id.Partition]; {
		case isStopped:
			states[stopped]++
		case p.Error != "":
			states[failing]++
		default:
			states[string(t.Phase)]++
		}
	}
	return sum, states
}
