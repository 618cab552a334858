//go:build skew

package skew

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"ottla/controller/record"
)

func TestATableIsContinuedThroughAnUpgradeAndARollback(t *testing.T) {
	forEachReleaseWithAStore(t, func(h *storeHistory, old build) {
		n := h.newNode()
		n.Args = append(n.Args, "--set", "ottla.iceberg.commit.interval.ms=3600000")
		expectRows := func(table string, rows int) {
			h.t.Helper()
			n.ottla(h.now, 0, fmt.Sprintf(`(?m)^%s +\S+ +[a-z ]+ +%d +0 `, table, rows), "storage", "status")
		}
		n.start(old)
		for _, topic := range []string{"kept", "deleted"} {
			n.ottla(old, 0, "", "topic", "create", topic, "-p", "1", "--config", "ottla.iceberg.mode=key_value")
		}
		n.ottla(old, 0, "", "storage", "flush")
		n.pipe(old, "a\n", "produce", "deleted")
		if old.level < record.LevelOfCustody { // the broker does not wait for the table
			n.ottla(h.now, 1, "nothing was deleted: a broker runs ottla 0.3", "topic", "delete", "deleted")
			n.ottla(old, 0, "", "storage", "flush")
			n.ottla(h.now, 0, "", "topic", "delete", "deleted", "--force")
		} else {
			n.ottla(h.now, 0, "", "topic", "delete", "deleted")
		}
		expectRows("deleted", 1)

		rows := 0
		write := func(b build) {
			h.t.Helper()
			n.pipe(b, "a\n", "produce", "kept")
			n.ottla(b, 0, "", "storage", "flush")
			rows++
			expectRows("kept", rows)
		}
		for _, b := range []build{old, h.now, old, h.now} {
			n.stop()
			n.start(b)
			write(b)
		}
		if old.level < record.LevelOfCustody {
			n.awaitClock()
			n.ottla(h.now, 0, "the upgrade is finalized", "cluster", "finalize")
		}
		await(h.t, "no metadata file has a legacy name", func() bool {
			for _, file := range filesIn(h.t, strings.TrimPrefix(h.url, "file://")) {
				if name := filepath.Base(file); strings.HasPrefix(name, "o") && strings.HasSuffix(name, ".metadata.json") {
					return false
				}
			}
			return true
		})
		expectRows("deleted", 1)
		n.stop()
		n.start(h.now)
		n.ottla(h.now, 0, "^all is well", "cluster", "health", "--wait", "1m")
		write(h.now)
		n.ottla(h.now, 0, "none is missing or corrupt", "storage", "verify", "--deep")
	})
}

func TestATypedTableKeepsItsColumnsAfterAnUpgrade(t *testing.T) {
	forEachReleaseWithAStore(t, func(h *storeHistory, old build) {
		if old.level >= record.LevelOfCustody {
			return
		}
		n := h.newNode()
		n.start(old)
		n.ottla(old, 0, "", "topic", "create", "people", "--iceberg=schema")
		for _, subject := range []string{"people-key", "people-value"} {
			n.pipe(old, `{"type": "record", "name": "R", "fields": [
				{"name": "born", "type": {"type": "int", "connect.name": "io.debezium.time.Date"}}]}`,
				"schema", "register", subject, "-", "--type", "avro")
		}
		write := func(b build, rows int) (schemas string) {
			n.pipe(b, `{"born": 1}|{"born": 1}`+"\n",
				"produce", "people", "-K", "|", "--key-schema", "people-key", "--schema", "people-value")
			n.ottla(b, 0, fmt.Sprintf(`people +%d +0 `, rows), "storage", "flush", "people")
			return currentColumns(h.t, strings.TrimPrefix(h.url, "file://"))
		}
		want := write(old, 1)
		n.stop()
		n.start(h.now)
		write(h.now, 2)
		n.ottla(h.now, 1, "finalize", "topic", "alter", "people", "--set", "ottla.iceberg.partition.by=hour")
		n.awaitClock()
		n.ottla(h.now, 0, "the upgrade is finalized", "cluster", "finalize")
		n.ottla(h.now, 0, "", "topic", "alter", "people", "--set", "ottla.iceberg.partition.by=hour")
		if got := write(h.now, 3); got != want || !strings.Contains(got, "born") {
			h.t.Errorf("the columns were %s, and are %s", want, got)
		}
	})
}

func TestATableOfAReleaseWidensOnlyInTheModeJSON(t *testing.T) {
	forEachReleaseWithAStore(t, func(h *storeHistory, old build) {
		n, rows := h.newNode(), 0
		n.start(old)
		n.ottla(old, 0, "", "topic", "create", "pay", "--iceberg=schema")
		flush := func(b build, want string) {
			rows++
			n.ottla(b, 0, fmt.Sprintf(`pay +%d +0 `, rows), "storage", "flush", "pay")
			want = `"name":"amount","required":false,"type":"` + want + `"`
			if got := currentColumns(h.t, strings.TrimPrefix(h.url, "file://")); !strings.Contains(got, want) {
				h.t.Errorf("after %d rows the columns are %s, want %s", rows, got, want)
			}
		}
		write := func(b build, jsonType, amount, column string) {
			n.pipe(b, `{"type": "object", "properties": {"amount": {"type": "`+jsonType+`"}}}`,
				"schema", "register", "pay-value", "-", "--type", "json")
			n.pipe(b, `{"amount": `+amount+"}\n", "produce", "pay", "--schema", "pay-value")
			flush(b, column)
		}
		write(old, "integer", "10", "long")
		n.stop()
		n.start(h.now)
		afterFraction := "double" // a release that widens has created the table so
		if old.level < record.LevelOfWidening {
			afterFraction = "long"
			n.ottla(h.now, 1, "finalize", "topic", "alter", "pay", "--set", "ottla.iceberg.mode=json")
		}
		n.awaitClock()
		n.ottla(h.now, 0, "the upgrade is finalized", "cluster", "finalize")
		write(h.now, "number", "9.5", afterFraction)

		n.ottla(h.now, 0, "", "topic", "alter", "pay", "--set", "ottla.iceberg.mode=json")
		n.pipe(h.now, `{"amount": 0.5}`+"\n", "produce", "pay")
		flush(h.now, "double")
	})
}

// currentColumns returns the fields of the only table in a store.
func currentColumns(t *testing.T, store string) string {
	t.Helper()
	hints, err := filepath.Glob(store + "/tables/*/metadata/version-hint.text")
	if err != nil || len(hints) != 1 {
		t.Fatalf("the store has the tables %v: %v", hints, err)
	}
	version, hintErr := os.ReadFile(hints[0])
	content, readErr := os.ReadFile(fmt.Sprintf("%s/v%s.metadata.json", filepath.Dir(hints[0]), version))
	var m struct {
		Schemas []struct{ Fields json.RawMessage }
	}
	if err := errors.Join(hintErr, readErr, json.Unmarshal(content, &m)); err != nil {
		t.Fatal(err)
	}
	return string(m.Schemas[len(m.Schemas)-1].Fields)
}
