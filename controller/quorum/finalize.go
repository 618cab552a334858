package quorum

import (
	"encoding/json"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/decide"
	"ottla/protocol"
)

// reviewStaticMinISR keeps the metadata's copy of the properties' min.insync.replicas current. It runs before
// reviewUpgrade, which compares that copy with the cluster's value.
func (q *Machine) reviewStaticMinISR() {
	if !q.o.AutoManage || !q.mayDecide() || !q.mayPropose() {
		return
	}
	env := decide.Env{At: protocol.Offset(q.lastIndex + 1), Static: q.o.Static}
	if rs := decide.ReviewStaticMinISR(env, q.speculative); len(rs) > 0 {
		if err := q.proposeAll(pending{}, rs, true); err != nil {
			q.o.Logger.Warn("failed to store min.insync.replicas of the properties", "error", err)
		}
	}
}

// reviewUpgrade keeps the upgrade clock, and finalizes an upgrade whose time has come. It must run
// before waiting requests are decided; see decide.ReviewUpgrade.
func (q *Machine) reviewUpgrade() {
	q.finalizeAt = time.Time{}
	if !q.o.AutoManage || !q.mayDecide() || !q.mayPropose() {
		return
	}
	before := q.speculative.MetadataLevel()
	rs, due := decide.ReviewUpgrade(q.o.Static, q.speculative, q.now)
	if q.finalizeAt = due; len(rs) == 0 {
		return
	}
	if err := q.propose(pending{}, rs); err != nil {
		q.o.Logger.Warn("failed to record the progress of the upgrade", "error", err)
		return
	}
	if level := q.speculative.MetadataLevel(); level > before {
		q.o.Logger.Info("finalizing the upgrade: raising ottla.metadata", "from", before, "to", level)
	} else if u := decide.DescribeUpgrade(q.o.Static, q.speculative); u != nil && len(u.Outdated) == 0 {
		q.o.Logger.Info("all nodes run the new version; its features wait for `ottla cluster finalize` or for "+
			"ottla.finalize.after.ms, and until then the previous version can return", "features", u.Features)
	}
}

// describeUpgrade adds protocol.UpgradeTag to resp while an upgrade is not finalized.
func (q *Machine) describeUpgrade(resp *kmsg.DescribeQuorumResponse) {
	u := decide.DescribeUpgrade(q.o.Static, q.speculative)
	if !q.o.AutoManage || u == nil {
		return
	}
	value, err := json.Marshal(u)
	if err != nil {
		q.o.Logger.Error("cannot describe the upgrade", "error", err)
		return
	}
	resp.UnknownTags.Set(protocol.UpgradeTag, value)
}
