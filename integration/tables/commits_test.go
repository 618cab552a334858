//go:build tables

package tables

import (
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/integration/lake"
)

// None of these bounds depends on the number of commits.
const (
	keptSnapshots = 40
	maxFiles      = 40 // of a snapshot
	maxManifests  = 20 // of a snapshot
)

func aThousandCommitsLeaveFewFiles(t *testing.T, c *cluster) {
	maps.Copy(c.settings, map[string]string{
		"ottla.iceberg.commit.interval.ms": "10", "ottla.iceberg.snapshots.max": fmt.Sprint(keptSnapshots),
		"ottla.storage.delete.delay.ms": "500", "ottla.storage.journal.interval.ms": "500",
	})
	c.form(1)
	c.create("t", 2, keyValueMode, keepForever)
	producer := c.client()
	var records []*kgo.Record
	for commit := 1; commit <= 1000; commit++ {
		r := &kgo.Record{
			Topic: "t", Partition: int32(commit % 2), Value: fmt.Append(nil, commit), Timestamp: day(commit / 400),
		}
		c.produce(producer, r)
		records = append(records, r)
		m := c.awaitRows(catalogOf(c.Nodes[0]), "ottla.t", commit) // so that no two records share a commit
		need(t, atMost("files of a snapshot", m.current().Summary.Files, maxFiles))
		need(t, atMost("snapshots", len(m.Snapshots), keptSnapshots))
		if commit%250 == 0 {
			c.expectSnapshotsToSurviveASweep(m, records)
		}
	}
	c.expectTopic("t")
}

// expectSnapshotsToSurviveASweep needs the records in the order of their commits.
func (c *cluster) expectSnapshotsToSurviveASweep(m metadata, records []*kgo.Record) {
	directory := strings.TrimPrefix(m.Location, "file://")
	count := func(pattern string) int {
		files, err := filepath.Glob(filepath.Join(directory, pattern))
		need(c.t, errors.Join(err, atLeast(pattern, len(files), 1)))
		return len(files)
	}
	// Each snapshot adds a data file, a manifest or two, a manifest list, and its metadata under two names.
	await(c.t, func() error {
		return errors.Join(atMost("data files in the store", count("data/*"), maxFiles+keptSnapshots),
			atMost("other files in the store", count("metadata/*"), maxManifests+5*keptSnapshots))
	})
	q := c.query("ottla.t")
	current := c.plan(q)
	c.t.Logf("after %d commits the snapshot has %d files and %d manifests, and the store %d data files and %d others",
		len(records), current.Files, current.Manifests, count("data/*"), count("metadata/*"))
	need(c.t, atMost("files", current.Files, maxFiles))
	need(c.t, atMost("manifests", current.Manifests, maxManifests))

	const spare = 3 // merges that are still due expire the very oldest
	snapshots := c.awaitRows(catalogOf(c.Nodes[0]), "ottla.t", len(records)).Snapshots[spare:]
	if !slices.ContainsFunc(snapshots[1:], snapshot.isMerge) {
		c.t.Error("no merge has replaced files of the old snapshot")
	}
	q.Snapshot = snapshots[0].ID
	c.expect(q, rowsOf(records[:snapshots[0].Summary.Rows]))
}

func aStreamSkipsMerges(t *testing.T, c *cluster) {
	c.form(1)
	c.create("t", 2, keyValueMode, keepForever)
	producer := c.client()
	write := func() { c.produce(producer, batch("t", 2, 5, "plain", day(0))...) }
	c.commitUntilMerged("t", write)
	write()
	c.flush("t")
	q := c.query("ottla.t")
	q.Stream = true
	c.expect(q, rowsOf(c.consume("t")))
	for _, reader := range c.readers {
		if reader.Name == "spark" {
			var files lake.Result
			need(t, reader.Call(c.query("ottla.t$files"), &files))
			need(t, atLeast("rows of Spark's metadata table", len(files.Rows), 1))
		}
	}
}

// commitUntilMerged commits what write produces, again and again, until a snapshot has replaced data files.
func (c *cluster) commitUntilMerged(topic string, write func()) {
	c.t.Helper()
	await(c.t, func() error {
		write()
		c.flush(topic)
		if !slices.ContainsFunc(c.awaitRows(catalogOf(c.Nodes[0]), "ottla."+topic, 1).Snapshots, snapshot.isMerge) {
			return fmt.Errorf("no files of %s have been merged", topic)
		}
		return nil
	})
}
