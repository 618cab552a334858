package cluster

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

var shutdownPartitions = flag.Int("shutdown-partitions", 300,
	"partitions of TestSIGTERMWithManyPartitionsIsCleanAndWritesNoIndexes; with -v it reports how long the stop took")

// Per-partition files are what makes a shutdown slow, so the test counts those and not seconds.
func TestSIGTERMWithManyPartitionsIsCleanAndWritesNoIndexes(t *testing.T) {
	const perTopic = 1000
	data, partitions := t.TempDir(), *shutdownPartitions
	topic := func(i int) string { return fmt.Sprint("many", i/perTopic) }
	for round := range int64(2) {
		p := serve(t, data)
		var records []*kgo.Record
		for i := range partitions {
			if round == 0 && i%perTopic == 0 {
				p.node().topic(t, topic(i), int32(min(perTopic, partitions-i)))
			}
			records = append(records, &kgo.Record{Topic: topic(i), Partition: int32(i % perTopic), Value: []byte("x")})
		}
		cl := p.node().client(t, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MaxBufferedRecords(partitions))
		for _, r := range cl.ProduceSync(t.Context(), records...) {
			if r.Err != nil || r.Record.Offset != round {
				t.Fatalf("%s-%d: offset %d, %v; want offset %d",
					r.Record.Topic, r.Record.Partition, r.Record.Offset, r.Err, round)
			}
		}
		cl.Close()

		began := time.Now()
		p.signal(t, syscall.SIGTERM)
		<-p.Exited()
		t.Logf("SIGTERM with %d written partitions took %s", partitions, time.Since(began))
		if p.Err() != nil {
			t.Fatalf("SIGTERM: %v\n%s", p.Err(), p.stderr)
		}
		if _, err := os.Stat(filepath.Join(data, ".kafka_cleanshutdown")); err != nil {
			t.Fatalf("the shutdown was not clean: %v", err)
		}
		for _, suffix := range []string{".index", ".timeindex", ".snapshot"} {
			if files, err := filepath.Glob(filepath.Join(data, "many*", "*"+suffix)); err != nil || len(files) > 0 {
				t.Fatalf("the shutdown wrote %d %s files, %v", len(files), suffix, err)
			}
		}
	}
	if out, err := command(t, "log", "verify", data).CombinedOutput(); err != nil {
		t.Errorf("ottla log verify: %v\n%s", err, out)
	}
}
