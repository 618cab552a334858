//go:build clients

package clients

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/integration/kafka"
)

const (
	flinkVersion      = "2.2.1" // the newest for which the Kafka connector has a release
	flinkKafkaVersion = "5.0.0-2.2"
	sparkVersion      = "4.3.0"
)

// A Flink job fails after a checkpoint, with a record in an open transaction. Once it is restored, a
// read_committed consumer sees every record once.
func TestFlinkCopiesExactlyOnceThroughAFailure(t *testing.T) {
	libs := fetchArtifacts(t, "flink-"+flinkVersion+"-"+flinkKafkaVersion,
		"org.apache.flink:flink-clients:"+flinkVersion,
		"org.apache.flink:flink-streaming-java:"+flinkVersion,
		"org.apache.flink:flink-connector-base:"+flinkVersion,
		"org.apache.flink:flink-connector-kafka:"+flinkKafkaVersion, kafka.Logger)
	p := newPipeline(t)
	want := p.produce(numberRange(0, 100)...)
	job, stdin := startApplication(t, p.program(libs, "FlinkCopy"), "job submitted")
	committed := newTopicReader(t, p.address, "output", kgo.ReadCommitted())
	uncommitted := newTopicReader(t, p.address, "output", kgo.ReadUncommitted())
	committed.readUntil(job, func() bool { return len(committed.records) >= len(want) })

	want = append(want, p.produce(append(numberRange(100, 200), "fail")...)...)
	uncommitted.readUntil(job, func() bool { return uncommitted.count("fail") > 0 })
	if err := stdin.Close(); err != nil { // makes the job fail
		t.Fatal(err)
	}
	want = append(want, p.produce(numberRange(200, 300)...)...)
	committed.readUntil(job, func() bool {
		return !slices.ContainsFunc(want, func(value string) bool { return committed.count(value) == 0 })
	})

	p.finish(job, committed, want)
	uncommitted.readToEndMarks()
	if n := uncommitted.count("fail"); n != 2 {
		t.Errorf("the log has the failing record %d times, want one aborted and one committed", n)
	}
}

// A second structured streaming query resumes from the checkpoint of the first, and copies only the
// records that have arrived since.
func TestSparkResumesFromItsCheckpoint(t *testing.T) {
	libs := fetchArtifacts(t, "spark-"+sparkVersion, "org.apache.spark:spark-sql_2.13:"+sparkVersion,
		"org.apache.spark:spark-sql-kafka-0-10_2.13:"+sparkVersion)
	p := newPipeline(t)
	cmd := p.program(libs, "SparkCopy", "--add-opens=java.base/sun.nio.ch=ALL-UNNAMED",
		"--add-opens=java.base/java.nio=ALL-UNNAMED")
	cmd.Env = append(os.Environ(), "SPARK_LOCAL_IP=127.0.0.1")
	spark, stdin := startApplication(t, cmd, "session started")
	var want []string
	for i, prefix := range []string{"first-", "second-"} {
		for _, value := range p.produce(numberRange(i*100, (i+1)*100)...) {
			want = append(want, prefix+value)
		}
		if _, err := fmt.Fprintln(stdin, prefix); err != nil {
			t.Fatal(err)
		}
		if spark.await(t, "query ended"); t.Failed() {
			return
		}
	}
	p.finish(spark, newTopicReader(t, p.address, "output", kgo.ReadCommitted()), want)
}

func fetchArtifacts(t *testing.T, name string, artifacts ...string) kafka.Libs {
	t.Helper()
	libs, err := kafka.FetchArtifacts(t.Context(), name, artifacts...)
	if err != nil {
		t.Fatal(err)
	}
	return libs
}

// startApplication runs cmd in a temporary directory until it has printed ready, if that is not empty.
// The test's cleanup kills it and waits for it.
func startApplication(t *testing.T, cmd *exec.Cmd, ready string) (m *member, stdin io.WriteCloser) {
	t.Helper()
	cmd.Dir = t.TempDir()
	stdin, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	if m = startMember(t, cmd, ready); cmd.Process == nil {
		t.FailNow()
	}
	t.Cleanup(func() {
		m.stop(syscall.SIGKILL)
		if t.Failed() {
			t.Logf("the application printed:\n%s", m)
		}
	})
	if t.Failed() {
		t.FailNow()
	}
	return m, stdin
}

const (
	pipelinePartitions = 3
	endMark            = "end"
)

// pipeline is a node with the topics "input" and "output", for an application that copies one to the
// other.
type pipeline struct {
	t       *testing.T
	address string
	client  *kgo.Client
}

func newPipeline(t *testing.T) *pipeline {
	t.Helper()
	address := startOttla(t).address
	client, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.RecordDeliveryTimeout(patience))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	for _, topic := range []string{"input", "output"} {
		if _, err := kadm.NewClient(client).CreateTopic(t.Context(), pipelinePartitions, 1, nil, topic); err != nil {
			t.Fatal(err)
		}
	}
	return &pipeline{t: t, address: address, client: client}
}

// program compiles a class of testdata/ecosystem, and returns the command that runs it with the node's
// address and a checkpoint directory.
func (p *pipeline) program(libs kafka.Libs, class string, options ...string) *exec.Cmd {
	t := p.t
	t.Helper()
	classes := t.TempDir()
	if err := libs.Compile(t.Context(), classes, filepath.Join("testdata", "ecosystem", class+".java")); err != nil {
		t.Fatal(err)
	}
	options = append(options, "-Xmx768m", "-Djava.io.tmpdir="+t.TempDir())
	return libs.ProgramWith(t.Context(), options, classes, class, p.address, t.TempDir())
}

func numberRange(from, to int) (values []string) {
	for n := from; n < to; n++ {
		values = append(values, fmt.Sprintf("%03d", n))
	}
	return values
}

// produce spreads values over the partitions of the input, and returns them.
func (p *pipeline) produce(values ...string) []string {
	p.t.Helper()
	p.produceTo("input", values)
	return values
}

func (p *pipeline) produceTo(topic string, values []string) {
	p.t.Helper()
	var records []*kgo.Record
	for i, value := range values {
		partition := int32(i % pipelinePartitions)
		records = append(records, &kgo.Record{Topic: topic, Partition: partition, Value: []byte(value)})
	}
	if err := p.client.ProduceSync(p.t.Context(), records...).FirstErr(); err != nil {
		p.t.Fatal(err)
	}
}

// finish kills the application, appends an end mark to each partition of the output, and checks that
// exactly the wanted values precede the marks. An open transaction would hide a mark from the reader.
func (p *pipeline) finish(application *member, output *topicReader, want []string) {
	p.t.Helper()
	application.stop(syscall.SIGKILL)
	p.produceTo("output", slices.Repeat([]string{endMark}, pipelinePartitions))
	output.readToEndMarks()
	var got []string
	for _, r := range output.records {
		if value := string(r.Value); value != endMark {
			got = append(got, value)
		}
	}
	slices.Sort(got)
	if want = slices.Sorted(slices.Values(want)); !slices.Equal(got, want) {
		p.t.Errorf("the output has %d records:\n%v\nwant %d:\n%v", len(got), got, len(want), want)
	}
}

// topicReader collects the records of a topic from its start.
type topicReader struct {
	t       *testing.T
	client  *kgo.Client
	records []*kgo.Record
}

func newTopicReader(t *testing.T, address, topic string, isolation kgo.IsolationLevel) *topicReader {
	t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(isolation),
		kgo.FetchMaxWait(200*time.Millisecond), kgo.MetadataMinAge(200*time.Millisecond))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	return &topicReader{t: t, client: client}
}

// readUntil polls until done reports true. It fails early if the writer, which may be nil, exits.
func (r *topicReader) readUntil(writer *member, done func() bool) {
	r.t.Helper()
	deadline, cancel := context.WithTimeout(r.t.Context(), patience)
	defer cancel()
	for !done() {
		if writer != nil && len(writer.ended) > 0 {
			r.t.Fatalf("the application exited after %d records", len(r.records))
		}
		if err := deadline.Err(); err != nil {
			r.t.Fatalf("still waiting after %d records: %v", len(r.records), err)
		}
		poll, cancel := context.WithTimeout(deadline, time.Second)
		fetches := r.client.PollFetches(poll)
		cancel()
		fetches.EachError(func(_ string, partition int32, err error) {
			if !errors.Is(err, context.DeadlineExceeded) && !kerr.IsRetriable(err) {
				r.t.Fatalf("fetch partition %d: %v", partition, err)
			}
		})
		r.records = append(r.records, fetches.Records()...)
	}
}

func (r *topicReader) readToEndMarks() {
	r.t.Helper()
	r.readUntil(nil, func() bool { return r.count(endMark) == pipelinePartitions })
}

func (r *topicReader) count(value string) (n int) {
	for _, record := range r.records {
		if string(record.Value) == value {
			n++
		}
	}
	return n
}
