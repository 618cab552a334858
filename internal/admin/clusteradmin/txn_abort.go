package clusteradmin

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/base/retry"
)

// abortTimeout bounds the wait for the abort markers to reach the partitions.
const abortTimeout = 30 * time.Second

// AbortTxn aborts the open transaction of an id. It takes the id over as another instance of its
// producer would, which fences that producer.
func AbortTxn(ctx context.Context, cl *kgo.Client, id string) error {
	d, err := describeTxn(ctx, kadm.NewClient(cl), id)
	switch {
	case err != nil:
		return err
	case d.State != "Ongoing":
		return fmt.Errorf("no transaction is in progress (state %s)", d.State)
	}
	req := kmsg.NewPtrInitProducerIDRequest()
	req.TransactionalID, req.TransactionTimeoutMillis = &id, d.TimeoutMillis
	ctx, cancel := context.WithTimeout(ctx, abortTimeout)
	defer cancel()
	for {
		resp, err := req.RequestWith(ctx, cl)
		if err == nil {
			err = kerr.ErrorForCode(resp.ErrorCode)
		}
		if !errors.Is(err, kerr.ConcurrentTransactions) || !retry.Sleep(ctx, 100*time.Millisecond) {
			return err
		}
	}
}
