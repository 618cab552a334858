package clusteradmin

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
)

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
