// Package prefix makes sure that only one cluster writes under a store's prefix.
//
// A cluster owns the prefix while the newest generation in the store names its cluster id. The first
// cluster claims generation 1, and each restore or recovery claims the next.
package prefix

import (
	"context"
	"errors"
)

// Generation counts the owners of a prefix, from 1.
type Generation int32

// Owner tells a cluster's writers whether they may write.
type Owner interface {
	// Generation returns the cluster's generation, from memory if it was confirmed recently. Writers
	// call it before each upload.
	Generation(ctx context.Context) (Generation, error)
	// Confirm asks the store whether the cluster still owns the prefix. It precedes each deletion.
	Confirm(ctx context.Context) (Generation, error)
}

// ErrForeign is wrapped by the errors of an Owner whose prefix belongs to another cluster.
var ErrForeign = errors.New("the store belongs to another cluster")

// ErrLost is wrapped by the errors of an Owner whose prefix does not show its newest generation.
var ErrLost = errors.New("the store has lost the record of its owner")

// Fixed is an Owner that always owns the given generation, for tests and offline tools.
type Fixed Generation

// Generation implements Owner.
func (f Fixed) Generation(context.Context) (Generation, error) { return Generation(f), nil }

// Confirm implements Owner.
func (f Fixed) Confirm(context.Context) (Generation, error) { return Generation(f), nil }
