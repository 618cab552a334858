//go:build tables

package tables

import (
	"context"
	"flag"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"ottla/integration/lake"
	"ottla/integration/seaweed"
)

var otherReaders = flag.String("readers", "duckdb,spark", "the readers beside pyiceberg")

// suite is what the cases share, because it is slow to start.
type suite struct {
	store     *seaweed.Server
	formats   *lake.Program // testdata/formats.py
	pyiceberg *lake.Program
	readers   []*lake.Program // with pyiceberg
}

func TestTables(t *testing.T) {
	s := &suite{store: seaweed.Start(t), pyiceberg: lake.StartReader(t, "pyiceberg")}
	script, err := filepath.Abs("testdata/formats.py")
	need(t, err)
	s.formats = lake.StartPython(t, "formats.py", "-B", script)
	s.readers = []*lake.Program{s.pyiceberg}
	for name := range strings.SplitSeq(*otherReaders, ",") {
		s.readers = append(s.readers, lake.StartReader(t, name))
	}
	both := []string{inDirectory, inS3}
	for _, test := range []struct {
		name   string
		stores []string
		run    func(*testing.T, *cluster)
	}{
		{"faults", []string{inS3}, eachRecordIsThereOnce},
		{"drift", []string{inS3}, everyValueOfDriftingJSONIsFound(false)},
		{"drift-upsert", []string{inS3}, everyValueOfDriftingJSONIsFound(true)},
		{"commits", []string{inDirectory}, aThousandCommitsLeaveFewFiles},
		{"key-value", both, rowsEqualTheCommittedRecords},
		{"avro", both, rowsEqualTheDecodedRecords("AVRO")},
		{"protobuf", both, rowsEqualTheDecodedRecords("PROTOBUF")},
		{"json", both, rowsEqualTheDecodedRecords("JSON")},
		{"backfill", both, backfillReadsTheBucket},
		{"no-catalog", both, readWithoutACatalog},
		{"clickhouse", both, clickHouseReadsATable},
		{"partitions", []string{inDirectory}, filtersHoldAcrossPartitionSpecs},
		{"upsert", both, readersApplyTheDeletesOfUpserts},
		{"stream", []string{inDirectory}, aStreamSkipsMerges},
		{"stream-widening", []string{inDirectory}, aNewStreamGetsEveryValueAfterAWidening},
		{"verify", []string{inS3}, verifyFindsDamageWithABrokerDown},
		{"login", []string{inDirectory}, readWithALogin},
		{"external", []string{inS3}, readThroughAnExternalCatalog},
	} {
		for _, store := range test.stores {
			t.Run(test.name+"-"+store, func(t *testing.T) {
				t.Parallel()
				test.run(t, s.newCluster(t, store))
			})
		}
	}
}

// patience turns a hang into a failure.
const patience = 2 * time.Minute

func patient(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	t.Cleanup(cancel)
	return ctx
}

func need(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// await repeats check until it returns nil.
func await(t *testing.T, check func() error) {
	t.Helper()
	giveUp, pause := time.After(patience), 5*time.Millisecond
	for err := check(); err != nil; err = check() {
		select {
		case <-giveUp:
			t.Fatalf("still after %v: %v", patience, err)
		case <-time.After(pause):
			pause = min(pause*3/2, 200*time.Millisecond)
		}
	}
}
