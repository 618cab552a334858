package node

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
)

// absenceMessages are parts of the log messages that say that other nodes are gone. That is expected
// when a whole cluster stops, and otherwise the nodes that keep running report it.
var absenceMessages = []string{
	"broker is down: ", "cannot connect to node", "lost contact with the metadata quorum",
	"no contact with the active controller", "stepped down to follower since quorum is not active",
}

// clusterLogger is the logger of the components that watch other nodes.
func (n *Node) clusterLogger() *slog.Logger {
	return slog.New(stoppingHandler{n.Logger.Handler(), &n.stopping})
}

// stoppingHandler lowers absenceMessages to the debug level while the node stops.
type stoppingHandler struct {
	slog.Handler
	stopping *atomic.Bool
}

func (h stoppingHandler) Handle(ctx context.Context, r slog.Record) error {
	says := func(part string) bool { return strings.Contains(r.Message, part) }
	if h.stopping.Load() && slices.ContainsFunc(absenceMessages, says) {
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
