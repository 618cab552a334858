package cluster

import (
	"strings"
	"testing"
	"time"

	"ottla/controller/recovery"
	"ottla/internal/admin/loss"
	"ottla/internal/admin/trashadmin"
	"ottla/protocol/config"
)

func TestTheOperatorSeesWhichTopicsARecoveryHolds(t *testing.T) {
	withTrash(t, 3, func(r trashRig) {
		r.createTopic("earlier", 1)
		r.createTopic("later", 1)
		r.remove("earlier")
		r.crashAll()
		o := recoveryOn(r.disk)
		o.Dirs = []string{r.nodeConfig(0).Data}
		report, err := recovery.Recover(o)
		r.check(err)
		same(r.t, "the report's trash", strings.Join(report.Trash, " "), "earlier")

		r.start(0, r.nodeConfig(0))
		time.Sleep(2 * time.Second) // the hold counts whole seconds
		r.remove("later")
		cl := r.nodes[0].client(r.t)
		listed, err := trashadmin.List(r.t.Context(), cl)
		r.check(err)
		same(r.t, "held", [2]bool{listed.Topics[0].Held, listed.Topics[1].Held}, [2]bool{true, false})
		same(r.t, "explained", strings.Contains(trashadmin.Hint(listed), "dismiss"), true)

		expectErased := func(topic string, edits loss.Edits) {
			r.t.Helper()
			got := strings.Join(loss.Forecast(r.t.Context(), cl, config.Broker, "", edits), " ")
			if !strings.Contains(got, "erases 1 topic in the trash ("+topic+")") {
				r.t.Errorf("the forecast is %q, want only %s", got, topic)
			}
		}
		expectErased("later", loss.Edits{"ottla.trash.ms": new("1")})
		expectClusterChange(r.t, r.nodes[0], "ottla.trash.ms", "1", "")
		time.Sleep(5 * time.Second)
		r.expectTrash("earlier")

		expectErased("earlier", loss.Edits{config.RecoveryIncomplete: nil})
		expectClusterChange(r.t, r.nodes[0], config.RecoveryIncomplete, "", "")
		time.Sleep(5 * time.Second)
		r.expectTrash()
	})
}
