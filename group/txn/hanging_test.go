package txn

import (
	"slices"
	"testing"

	"ottla/protocol"
)

// A transaction is aborted only if its producer has no transactional id in two scans. Any other
// open transaction may have been committed, and its marker may be delayed for a long time.
func TestOnlyTransactionsWithoutATransactionalIDAreAborted(t *testing.T) {
	one := OpenTransaction{ProducerID: 7, ProducerEpoch: 3, FirstOffset: 10}
	for name, c := range map[string]struct {
		scans    [][]string // the states of the producer's ids
		orphaned bool
		left     bool
	}{
		"no coordinator knows it":         {scans: [][]string{nil, nil}, orphaned: true},
		"one scan":                        {scans: [][]string{nil}},
		"under way":                       {scans: [][]string{{"Ongoing"}, {"Ongoing"}}},
		"committed, and the marker waits": {scans: [][]string{{"PrepareCommit"}, {"PrepareCommit"}}},
		"aborted, and the marker waits":   {scans: [][]string{{"PrepareAbort"}, {"PrepareAbort"}}},
		"known in between":                {scans: [][]string{nil, {"Ongoing"}, nil}},
		"ended elsewhere":                 {scans: [][]string{{"CompleteCommit"}, {"CompleteCommit"}}, left: true},
		"ended elsewhere, logged once":    {scans: [][]string{{"Empty"}, {"Empty"}, {"Empty"}}},
		"ended, and forgotten":            {scans: [][]string{{"Empty"}, nil}},
	} {
		t.Run(name, func(t *testing.T) {
			var seen suspects
			var orphaned, left []OpenTransaction
			for _, states := range c.scans {
				all := producerStates{7: states, 8: {"Ongoing"}}
				seen, orphaned, left = seen.next(slices.Values([]OpenTransaction{one}), all)
			}
			if len(orphaned) > 0 != c.orphaned || len(left) > 0 != c.left {
				t.Errorf("orphaned %v, left alone %v", orphaned, left)
			}
		})
	}
}

// A list that omits a partition, or comes from an earlier leader epoch, proves nothing.
func TestAllCoordinatorsHaveToAnswer(t *testing.T) {
	leaders := []Leadership{{Epoch: 3}, {Epoch: 4}}
	for _, c := range []struct {
		covered map[int32]protocol.LeaderEpoch
		all     bool
	}{
		{map[int32]protocol.LeaderEpoch{0: 3, 1: 4}, true},
		{map[int32]protocol.LeaderEpoch{0: 3}, false},
		{map[int32]protocol.LeaderEpoch{0: 3, 1: 3}, false},
		{nil, false},
	} {
		if err := checkCoverage(leaders, c.covered); (err == nil) != c.all {
			t.Errorf("%v: %v", c.covered, err)
		}
	}
}
