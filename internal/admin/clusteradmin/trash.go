package clusteradmin

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
)

// KindTrashPurged is a notice: within the last day, the cluster has purged a deleted topic before its time.
const KindTrashPurged = "trash_purged"

// KindTrashBlocking says that a transaction waits for an unavailable partition in the trash.
const KindTrashBlocking = "trash_blocking"

func blockingTrash(nodes []admin.NodeReport) (findings []admin.Finding) {
	for _, n := range nodes {
		if n.Report != nil && n.Report.Trash.Awaited != "" {
			findings = append(findings, admin.Finding{Kind: KindTrashBlocking, Node: n.ID, Message: fmt.Sprintf(
				"a transaction cannot end, and blocks its producer, because the deleted topic %s has an unavailable "+
					"partition. Start its replicas, or purge it: see `ottla trash list`", n.Report.Trash.Awaited)})
		}
	}
	return findings
}

func trashNotices(nodes []admin.NodeReport) []admin.Finding {
	for _, n := range nodes {
		if n.Report != nil && n.Report.Trash.EarlyPurge != "" {
			return []admin.Finding{{Kind: KindTrashPurged, Node: -1, Notice: true,
				Message: "deleted topics were purged from the trash before their time, last " + n.Report.Trash.EarlyPurge}}
		}
	}
	return nil
}

// awaitTrash waits while a running broker has the last copy of a partition in the trash, which no layout shows.
func (r Removal) awaitTrash(ctx context.Context, cl *kgo.Client, l *layout, id int32) (err error) {
	for err == nil && l.isLive(id) {
		var n admin.NodeReport
		n.Read(ctx, cl.Broker(int(id)), false)
		if errors.Is(n.Err, admin.ErrNoReport) || (n.Err == nil && n.Report.Trash.LastCopies == 0) {
			return nil
		}
		if n.Err == nil { // a silent broker answers again, or is fenced
			r.Progress(DecommissionProgress{Node: id, Step: MovingReplicas, Replicas: n.Report.Trash.LastCopies})
		}
		l, err = nextDecommissionLayout(ctx, cl, id)
	}
	return err
}

// offlineSinceRemoval returns the advice for a partition that waits only for removed nodes, which a decommission can
// leave while the topic is offline in the trash. For any other partition it returns "".
func (l *layout) offlineSinceRemoval(p *partitionState) string {
	absent := slices.DeleteFunc(slices.Clone(p.replicas), l.isLive)
	isRegistered := func(id int32) bool { return l.broker(id) != nil }
	if len(absent) == 0 || slices.ContainsFunc(absent, isRegistered) {
		return ""
	}
	return fmt.Sprintf(". It waits for nodes that were removed. If their disks are gone, start an empty node under "+
		"each of the ids %v, and health names the next step", absent)
}
