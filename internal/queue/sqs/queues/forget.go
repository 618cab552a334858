package queues

import (
	"context"
	"strconv"
	"time"

	"ottla/internal/queue/sqs/api"
)

// Forget implements api.Directory. It acts as the node, because a purge needs no right to alter configs.
func (d *Directory) Forget(ctx context.Context, c *api.Call, q *api.Queue) error {
	if !q.FIFO {
		return nil
	}
	return explain(c, d.exclusively(ctx, q.Name, func() error {
		current, err := d.lookup(ctx, q.Name)
		if err != nil {
			return err
		}
		purgedMs := max(time.Now().UnixMilli(), current.PurgedMs+1)
		if err := d.setConfig(ctx, q.Name, purgedConfig, strconv.FormatInt(purgedMs, 10)); err != nil {
			return err
		}
		d.spread(ctx, c)
		return nil
	}))
}
