//go:build sabotage

package operator

import (
	"slices"
	"testing"

	tiering "ottla/internal/storage/sabotage"
	"ottla/log/sabotage"
)

// attempts is how many histories a planted bug may live through.
const attempts = 200

// planted lists bugs that each take one safeguard out. To save time, the search leaves out the seeds whose
// plans lack what a bug needs.
var planted = []struct {
	bug     sabotage.Bug
	offends invariant
	steps   []string
	nodes   int
	forever bool
	from    uint64 // where the search begins, for a bug that few histories meet
}{
	{bug: tiering.CustodyTrustsCatalog, offends: recordsStay, steps: []string{"lose range objects", "local retention"}},
	{bug: tiering.TierIgnoresTails, offends: reportsAreTrue, steps: []string{"wipe"}, nodes: 3},
	{bug: tiering.TierTrustsStaleCatalog, offends: offsetsAreUnique, steps: []string{"recover"}, nodes: 3, from: 108},
	{bug: tiering.JournalLossIgnored, offends: adviceWorks, steps: []string{"lose journal"}},
	{bug: tiering.RestoreForgetsRetention, offends: recordsStay, forever: true},
	{bug: tiering.RestoreSkipsHandover, offends: recordsStay, steps: []string{"forced restore"}},
	{bug: tiering.StoreTrustsID, offends: recordsStay, steps: []string{"move store"}, nodes: 3, from: 51},
	{bug: tiering.StoreAcceptsOutdatedCopy, offends: recordsStay, steps: []string{"move store", "former URL"}, nodes: 1},
	{bug: tiering.StoreTrustsClone, offends: adviceWorks, steps: []string{"clone"}, nodes: 1},
	{bug: tiering.SwitchOffUnprepared, offends: recordsStay, steps: []string{"tiering"}, nodes: 3, from: 415},
}

// TestPlantedBugsAreFound wants a history for each bug that fails with it, and passes without it.
func TestPlantedBugsAreFound(t *testing.T) {
	const variable = "OTTLA_SABOTAGE"
	for _, c := range planted {
		t.Run(string(c.bug), func(t *testing.T) {
			counts := map[string]int{}
			for seed, played := max(c.from, *firstSeed), 0; played < attempts; seed++ {
				p := newPlan(seed)
				lacksStep := slices.ContainsFunc(c.steps, func(name string) bool {
					return !slices.ContainsFunc(p.steps, func(s step) bool { return s.name == name })
				})
				if lacksStep || (c.nodes != 0 && c.nodes != p.nodes) || (c.forever && !p.forever) {
					continue
				}
				played++
				t.Setenv(variable, string(c.bug))
				v := run(t, "store", p, counts)
				t.Setenv(variable, "")
				if v == nil {
					continue
				}
				t.Logf("history %d, seed %d: %s: %s", played, seed, v.invariant, v.detail)
				if v.invariant == c.offends && run(t, "store", p, counts) == nil {
					return
				}
			}
			t.Errorf("%s has not found it in %d histories", c.offends, attempts)
		})
	}
}
