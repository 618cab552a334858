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
	steps   []string
	cluster bool
	forever bool
}{
	{bug: tiering.CustodyTrustsCatalog, steps: []string{"lose range objects", "local retention"}},
	{bug: tiering.TierChecksNothing, steps: []string{"lose range objects"}},
	{bug: tiering.TierIgnoresTails, steps: []string{"wipe"}, cluster: true},
	{bug: tiering.JournalLossIgnored, steps: []string{"lose journal"}},
	{bug: tiering.RestoreForgetsRetention, forever: true},
	{bug: tiering.RestoreSkipsHandover, steps: []string{"forced restore"}},
	{bug: tiering.TierTrustsStaleCatalog, steps: []string{"leave down", "recover"}, cluster: true},
	{bug: tiering.StoreTrustsID, steps: []string{"move store"}, cluster: true},
	{bug: tiering.StoreAcceptsOutdatedCopy, steps: []string{"move store", "former URL"}},
	{bug: tiering.StoreTrustsClone, steps: []string{"clone"}},
	{bug: tiering.SwitchOffUnprepared, steps: []string{"tiering", "replication factor"}, cluster: true},
}

// TestPlantedBugsAreFound wants a history for each bug that fails with it, and passes without it.
func TestPlantedBugsAreFound(t *testing.T) {
	const variable = "OTTLA_SABOTAGE"
	for _, c := range planted {
		t.Run(string(c.bug), func(t *testing.T) {
			counts := map[string]int{}
			for seed, played := *firstSeed, 0; played < attempts; seed++ {
				p := newPlan(seed)
				lacksStep := slices.ContainsFunc(c.steps, func(name string) bool {
					return !slices.ContainsFunc(p.steps, func(s step) bool { return s.name == name })
				})
				if lacksStep || (c.cluster && p.nodes == 1) || (c.forever && !p.forever) {
					continue
				}
				played++
				t.Setenv(variable, string(c.bug))
				v := run(t, p, counts)
				t.Setenv(variable, "")
				if v != nil && run(t, p, counts) == nil {
					t.Logf("history %d, seed %d: %s: %s", played, seed, v.invariant, v.detail)
					return
				}
			}
			t.Errorf("%d histories have not found it", attempts)
		})
	}
}
