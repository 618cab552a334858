package admin

import (
	"context"
	"errors"
	"io"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/base/retry"
)

// A stale broker cannot apply the newest metadata. It closes the connection at any request that could get an outdated
// answer, and gives only its report and the addresses of the other brokers.

// WasClosed reports whether a request has failed because the node closed the connection.
func WasClosed(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET)
}

// AskIfStale follows a request that has failed with err. If the broker is stale, it returns the brokers that this
// knows of, and otherwise nil.
func AskIfStale(ctx context.Context, broker kmsg.Requestor, err error) (brokers []kmsg.DescribeClusterResponseBroker) {
	if !WasClosed(err) {
		return nil
	}
	resp, err := noTopics().RequestWith(ctx, broker)
	// franz-go reports a closed connection before it drops it, so the next request can go to the same one.
	if err != nil && retry.Sleep(ctx, 20*time.Millisecond) {
		resp, err = noTopics().RequestWith(ctx, broker)
	}
	if err != nil {
		return nil
	}
	for _, b := range resp.Brokers {
		brokers = append(brokers, kmsg.DescribeClusterResponseBroker{NodeID: b.NodeID, Host: b.Host, Port: b.Port, Rack: b.Rack})
	}
	return brokers
}

func noTopics() *kmsg.MetadataRequest {
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{}
	return req
}
