package runtime

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

func TestOrderedDecisionSharesTheFateOfEarlierRecords(t *testing.T) {
	inBubble(t, Options[*toy]{}, func(t *testing.T, g *rig, p *partition) {
		ordered := func(name string) {
			g.Write(0, func(*toy, time.Time) Effects {
				e := g.effects(name)
				e.Ordered = true
				return e
			}, func(err error) { t.Error(err) })
		}
		ordered("idle")
		expect(t, g.answers(), "idle ok")

		release := g.busy(0)
		g.put(0, "a", "1")
		ordered("same batch")
		release()
		synctest.Wait()
		ordered("later")
		expect(t, g.answers())
		p.commit(1)
		expect(t, g.answers(), "a=1 ok", "same batch ok", "later ok")

		p.refuse(kerr.NotEnoughReplicas)
		release = g.busy(0)
		g.put(0, "a", "2")
		ordered("rolled back")
		release()
		expect(t, g.answers(), "a=2 COORDINATOR_NOT_AVAILABLE", "rolled back COORDINATOR_NOT_AVAILABLE")
	})
}
