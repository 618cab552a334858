//go:build mirror

package mirror

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"

	"ottla/integration/faults/history"
)

// parse reads the lines of a producer or consumer.
func parse(lines []string) ([]history.Read, error) {
	reads := make([]history.Read, len(lines))
	for i, line := range lines {
		r := &reads[i]
		if _, err := fmt.Sscan(line, &r.Partition, &r.Offset, &r.ID.Producer, &r.ID.Seq); err != nil {
			return nil, fmt.Errorf("line %q: %w", line, err)
		}
	}
	return reads, nil
}

// asLines returns what a consumer of the whole topic prints.
func asLines(logs []partitionLog) (lines []string) {
	for p, l := range logs {
		for _, r := range l.committed {
			lines = append(lines, fmt.Sprintf("%d %d %s", p, r.offset, r.value))
		}
	}
	return lines
}

// checkProduced checks that a topic has exactly the acknowledged records, each at its acknowledged offset, and
// those of each key in their order.
func checkProduced(acknowledged, stored []string) error {
	acks, acksErr := parse(acknowledged)
	reads, readsErr := parse(stored)
	h := &history.History{Final: history.Session{Reads: reads}, Ends: map[int32]int64{}}
	for _, r := range reads {
		h.Ends[r.Partition] = r.Offset + 1
	}
	for _, a := range acks {
		op := history.Op{ID: a.ID, Partition: a.Partition, Offset: a.Offset, Outcome: history.OK, Promised: true}
		h.Ops = append(h.Ops, op)
	}
	verdict := history.Log(h)
	return cmp.Or(acksErr, readsErr, unless(verdict.Valid(), "%+v", verdict), checkOrder(reads))
}

func checkOrder(reads []history.Read) error {
	type key struct{ producer, number uint64 }
	last := map[key]history.Read{}
	for _, r := range reads {
		k := key{uint64(r.ID.Producer), r.ID.Seq % 10}
		if before, ok := last[k]; ok && (before.Partition != r.Partition || before.ID.Seq > r.ID.Seq) {
			return fmt.Errorf("out of order: %+v follows %+v, which has the same key", r, before)
		}
		last[k] = r
	}
	return nil
}

// checkConsumed checks that a group got each stored record once, and each partition in order.
func checkConsumed(consumed, stored []string) error {
	got, gotErr := parse(consumed)
	want, wantErr := parse(stored)
	slices.SortStableFunc(got, func(a, b history.Read) int { return cmp.Compare(a.Partition, b.Partition) })
	for i := range min(len(got), len(want)) {
		if got[i] != want[i] {
			return fmt.Errorf("consumed %+v in place of %+v", got[i], want[i])
		}
	}
	return cmp.Or(gotErr, wantErr, unless(len(got) == len(want), "consumed %d of %d records", len(got), len(want)))
}

// expectConsumed stops a consumer once it has reached the end of each partition, and checks what it got.
func (a application) expectConsumed(logs []partitionLog) {
	a.t.Helper()
	for p := range logs {
		upToHere := asLines(logs[:p+1])
		last := upToHere[len(upToHere)-1]
		await(a.t, func() error { return unless(slices.Contains(a.lines(), last), "%s lacks %q", a.name, last) })
	}
	if err := checkConsumed(stopAll(a), asLines(logs)); err != nil {
		a.t.Errorf("%s: %v", a.name, err)
	}
}

// checkTransactions checks that a read_committed consumer gets each committed value once, and no aborted one.
func checkTransactions(committed []string, logs ...partitionLog) error {
	seen := map[string]int{}
	for _, l := range logs {
		for _, r := range l.committed {
			seen[r.value]++
		}
	}
	for _, value := range committed {
		if seen[value] != 1 {
			return fmt.Errorf("the committed value %s is there %d times", value, seen[value])
		}
	}
	return unless(seen[aborted] == 0, "%d aborted records are visible", seen[aborted])
}

func TestCheckersFindPlantedErrors(t *testing.T) {
	lines := func(text string) []string { return strings.Split(text, ",") }
	good, reordered := lines("0 0 7 0,0 1 7 10"), lines("0 0 7 10,0 1 7 0")
	batchOf := func(data string) partitionLog { return partitionLog{batches: []storedBatch{{data: []byte(data)}}} }
	recordOf := func(value string) partitionLog { return partitionLog{committed: []record{{value: value}}} }
	need(t, checkProduced(good, good), checkConsumed(good, good), differences(batchOf("a"), batchOf("a")),
		checkTransactions(lines("a"), recordOf("a")))
	_, recounted := finalCounts(recordOf("1"), recordOf("1"))
	for want, err := range map[string]error{
		"lost":              checkProduced(good, good[:1]),
		"doubled":           checkProduced(good, lines("0 0 7 0,0 1 7 10,0 2 7 10")),
		"misplaced":         checkProduced(good, lines("0 0 7 0,0 2 7 10")),
		"out of order":      checkProduced(reordered, reordered),
		"in place of":       checkConsumed(good[1:], good),
		"consumed 3 of 2":   checkConsumed(lines("0 0 7 0,0 1 7 10,0 1 7 10"), good),
		"CRC":               differences(batchOf("a"), batchOf("b")),
		"0 batches":         differences(batchOf("a"), partitionLog{}),
		"log start offset":  differences(partitionLog{start: 1}, partitionLog{}),
		"end offset":        differences(partitionLog{end: 1}, partitionLog{}),
		"committed records": differences(recordOf("a"), recordOf("b")),
		"is there 0 times":  checkTransactions(lines("a"), recordOf("b")),
		"aborted records":   checkTransactions(nil, recordOf(aborted)),
		"goes from 1 to 1":  recounted,
	} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
}
