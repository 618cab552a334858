// Package txnclient ends the transactions of the tests' franz-go clients.
package txnclient

import (
	"context"

	"github.com/twmb/franz-go/pkg/kgo"
)

// End is cl.EndTransaction, without a race in franz-go 1.22.
//
// The client's metadata goroutine sends a topic's first records before it stores the topic's partitions. If they are
// acknowledged in between, EndTransaction finds no partition, sends an abort instead of the commit, and returns nil.
func End(ctx context.Context, cl *kgo.Client, commit kgo.TransactionEndTry) error {
	cl.PurgeTopicsFromProducing("no such topic") // waits for the metadata goroutine
	return cl.EndTransaction(ctx, commit)
}
