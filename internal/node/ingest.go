package node

import (
	"context"

	"ottla/internal/ingest"
	"ottla/internal/registry/validation"
	"ottla/log/purgatory"
	"ottla/protocol"
)

// openIngest gives the write path its routes. It must run after the features are opened, and before the metadata runs.
func (n *Node) openIngest() {
	cacheBytes, replicas := int(n.static().Int("ottla.registry.cache.bytes")), n.replicas
	validator := validation.New(n.registry.client, cacheBytes, n.Logger, validation.NewMetrics(n.metrics.registry))
	n.onClose(func(context.Context) error {
		validator.Close()
		return nil
	})
	n.ingest = ingest.Local{
		Router: ingest.Router{
			Image: n.metadata.Image, Storage: n.storage.service, Mirror: n.mirrors.Produce, Diskless: n.storage.writer,
			NewCheck: func() ingest.Check { return validator.NewCheck() },
		},
		Leader: func(id protocol.TopicIDPartition) (ingest.Leader, error) { return replicas.Leader(id.ID, id.Partition) },
		Upload: n.storage.writer.Store, Waits: purgatory.New(),
	}
}
