package node

import (
	"context"

	"ottla/internal/registry/validation"
	"ottla/protocol/handlers"
)

// openRecordChecks returns handlers.Options.NewRecordCheck. The server must stop before the checks close.
func (n *Node) openRecordChecks() func() handlers.RecordCheck {
	cacheBytes := int(n.static().Int("ottla.registry.cache.bytes"))
	validator := validation.New(n.registry.client, cacheBytes, n.Logger, validation.NewMetrics(n.metrics.registry))
	n.onClose(func(context.Context) error {
		validator.Close()
		return nil
	})
	return func() handlers.RecordCheck { return validator.NewCheck() }
}
