package runtime

import (
	"strings"
	"testing"
	"testing/synctest"

	"ottla/log/batch"
)

func TestAFailedLoadIsReportedUntilItLoadsOrMoves(t *testing.T) {
	for name, end := range map[string]func(*rig, *partition){
		"loads": func(g *rig, p *partition) {
			p.batches, p.end, p.high = p.batches[:1], 1, 1
			g.lead(0, 2)
		},
		"moves": func(g *rig, _ *partition) { g.Resign(0, 2) },
	} {
		t.Run(name, func(t *testing.T) {
			loaded(t, func(p *partition) {
				p.add(build(batch.NewBuilder(), "x=1"), 0)
				p.add(build(batch.NewBuilder(), "a="+bad), 0)
				p.high = p.end
			}, func(t *testing.T, g *rig, p *partition) {
				got := g.Metrics.LoadFailures()
				if len(got) != 1 || got[0].Partition != 0 || !strings.Contains(got[0].Err.Error(), "offset 1") {
					t.Errorf("failures: %v", got)
				}
				end(g, p)
				if synctest.Wait(); len(g.Metrics.LoadFailures()) > 0 {
					t.Errorf("failures afterwards: %v", g.Metrics.LoadFailures())
				}
			})
		})
	}
}
