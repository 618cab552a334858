package node

import (
	"context"
	"log/slog"
	"sync/atomic"

	"ottla/internal/base/marker"
)

// clusterLogger is the logger of the components that watch other nodes.
func (n *Node) clusterLogger() *slog.Logger {
	return slog.New(stoppingHandler{n.Logger.Handler(), &n.stopping})
}

// stoppingHandler lowers the records of marker.Absence to the debug level while the node stops.
type stoppingHandler struct {
	slog.Handler
	stopping *atomic.Bool
}

func (h stoppingHandler) Handle(ctx context.Context, r slog.Record) error {
	if h.stopping.Load() && ctx == marker.Absence {
		if r.Level = slog.LevelDebug; !h.Enabled(ctx, r.Level) {
			return nil
		}
	}
	return h.Handler.Handle(ctx, r)
}

func (h stoppingHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return stoppingHandler{h.Handler.WithAttrs(attrs), h.stopping}
}

func (h stoppingHandler) WithGroup(name string) slog.Handler {
	return stoppingHandler{h.Handler.WithGroup(name), h.stopping}
}
