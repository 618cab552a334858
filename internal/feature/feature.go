// Package feature defines what a broker knows of a feature, such as mirrors or tiered storage.
package feature

import (
	"context"

	"ottla/controller/image"
	"ottla/internal/meta/report"
	"ottla/protocol"
	"ottla/protocol/handlers"
)

// Feature has the calls that a broker makes, in the order of its life. Each may be nil. The broker goes through its
// features in the order in which it has opened them.
type Feature struct {
	// Follow gets each change of the metadata, after the replicas and the coordinators. It must not block.
	Follow func(*image.Image, *image.Delta)
	// Serve adds the feature's part of the Kafka API, before other nodes are admitted.
	Serve func(*handlers.Options)
	// Start follows the admission of clients.
	Start func(context.Context) error
	// Report adds the feature's findings to the node's report. It names only what the caller may describe.
	Report func(to *report.Node, img *image.Image, mayDescribe DescribeCheck)
	// Drain finishes the work in flight, while the broker still leads its partitions.
	Drain func(context.Context) error
	// Stop runs once, while the server drains or after a failed start.
	Stop func(context.Context) error
}

// DescribeCheck reports whether the caller may describe a resource.
type DescribeCheck = func(protocol.Resource) bool
