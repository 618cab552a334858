package node

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/decide"
	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/internal/base/async"
	"ottla/internal/base/relay"
	"ottla/internal/feature"
	"ottla/internal/meta/mirror/state"
	"ottla/internal/meta/report"
	"ottla/internal/mirror"
	"ottla/internal/mirror/survey"
	"ottla/protocol"
	"ottla/protocol/handlers"
	"ottla/protocol/peer"
)

const heldCommandPause = 20 * time.Millisecond

// openMirrors opens mirroring. It must run after openReplicas and openGroups, and before the metadata does.
func (n *Node) openMirrors() {
	metadata := n.metadata
	var calls *relay.Relay
	service := mirror.New(mirror.Options{
		Broker: n.id, Logger: n.Logger, Dial: n.DialFunc, Leader: n.replicas.Mirrored, Groups: n.mirrorGroups,
		Local:        survey.Local{Image: metadata.Image, Configs: n.configs.valuesIn, FreeBytes: n.freeBytes},
		ForwardBytes: n.budgets.Memory.Requests / 4,
		Store:        n.storage.writer.Store,
		MemoryLimit:  n.budgets.Memory.Limit,
		ShortOfSpace: n.store.PausesMirrors,
		AdmitCommand: n.admitMirrorCommand,
		Refresh:      func(ctx context.Context) error { return catchUpWithController(ctx, metadata) },
		Submit: func(ctx context.Context, c state.Change) error {
			if err := n.saveMirroredTables(ctx, metadata.Image(), c); err != nil {
				return err
			}
			return awaitDecision(ctx, metadata, decide.MirrorRequest(c))
		},
		Call: func(ctx context.Context, to protocol.BrokerID, request []byte) ([]byte, error) {
			return calls.Call(ctx, to, request)
		},
	})
	calls, n.mirrors = n.openRelay("mirror", relay.Options{Key: peer.KeyMirror, Handle: service.Serve}), service
	n.metrics.registry.MustRegister(service)
	n.addFeature(feature.Feature{
		Follow: service.Apply, Drain: service.Drain,
		Serve:  func(o *handlers.Options) { o.Mirrors = service },
		Report: func(to *report.Node, img *image.Image, _ describeCheck) { to.HasMirrors = len(img.Mirrors()) > 0 },
		Stop: func(context.Context) error {
			service.Close()
			return nil
		},
	})
}

// admitMirrorCommand waits while a new node holds its first writes.
func (n *Node) admitMirrorCommand(ctx context.Context) error {
	err := n.gate.checkWrite()
	for ; errors.Is(err, errWritesHeld) && ctx.Err() == nil; err = n.gate.checkWrite() {
		time.Sleep(heldCommandPause)
	}
	if err != nil {
		return err
	}
	return decide.RequireLevel(n.metadata.Image(), record.LevelOfMirrors, "A mirror")
}

// freeBytes returns the space that the log directories have left for records, or -1 if it is not known.
func (n *Node) freeBytes() (free int64) {
	for _, disk := range n.store.Usage() {
		switch {
		case disk.Err != nil:
		case disk.Total == 0:
			return -1
		default:
			free += max(0, disk.Free-disk.FreeMin)
		}
	}
	return free
}

// awaitDecision submits a request of the node itself, and returns once this node has applied the result.
func awaitDecision(ctx context.Context, metadata metadataSource, req kmsg.Request) error {
	return async.AwaitError(ctx, func(done func(error)) {
		metadata.Submit(protocol.Itself, req, func(_ kmsg.Response, err error) { done(err) })
	})
}
