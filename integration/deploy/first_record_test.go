//go:build deploy && linux

package deploy

import (
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"testing"
	"time"

	"ottla/integration/kafka"
)

// BenchmarkFirstRecord reports the median time from a broker's start to a record consumed in a group, for the pytest
// fixture and for Apache Kafka. Kafka gets the JVM options for a quick start, no delay for a group's first join, and as
// few offsets partitions as the fixture. Its time includes the formatting of its directory. Neither includes pytest's
// start. Run `make dist`, and then:
//
//	go test -tags deploy ./integration/deploy -run '^$' -bench FirstRecord -benchtime 3x -dist "$PWD/dist"
func BenchmarkFirstRecord(b *testing.B) {
	machine := map[string]string{"amd64": "x86_64", "arm64": "aarch64"}[runtime.GOARCH]
	wheels, err := filepath.Glob(filepath.Join(*distFlag, "ottla-*linux*"+machine+".whl"))
	if err != nil || len(wheels) != 1 {
		b.Fatalf("want one wheel for this machine in the directory of -dist, found %v: %v", wheels, err)
	}
	a := newApplication(b, wheels[0])
	a.run(pythonEnvironment + " ./ottla-*.whl")
	libs, err := kafka.Fetch(b.Context())
	a.must(err)
	test := func(broker string) float64 {
		out := a.run("KAFKA=" + broker + " pytest -s test_first_record.py")
		seconds, err := strconv.ParseFloat(regexp.MustCompile(`seconds: (\S+)`).FindStringSubmatch(out)[1], 64)
		a.must(err)
		return seconds
	}
	var ours, theirs []float64
	for b.Loop() {
		ours = append(ours, test(""))
		started := time.Now()
		cluster, err := libs.Start(b.Context(), b.TempDir(),
			kafka.Options{Nodes: 1, Small: true, Properties: []string{"offsets.topic.num.partitions=3"}})
		a.must(err)
		b.Cleanup(cluster.Kill)
		start := time.Since(started).Seconds()
		theirs = append(theirs, start+test(cluster.Brokers[0].Address))
		cluster.Kill()
	}
	b.Logf("ottla %.2f s, Apache Kafka %.2f s", ours, theirs)
	slices.Sort(ours)
	slices.Sort(theirs)
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(ours[len(ours)/2], "ottla-s")
	b.ReportMetric(theirs[len(theirs)/2], "kafka-s")
}
