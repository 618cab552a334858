package trashadmin

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/base/async"
	"ottla/internal/base/retry"
	"ottla/protocol"
)

const (
	awaitTimeout = 5 * time.Second
	awaitPause   = 20 * time.Millisecond
)

// awaitBrokers gives the brokers time to rename a restored topic's directories, so that the user's next command finds
// the topic. It passes over a broker that does not answer, because the restore is already committed.
func awaitBrokers(ctx context.Context, cl *kgo.Client, id protocol.TopicID) {
	ctx, cancel := context.WithTimeout(ctx, awaitTimeout)
	defer cancel()
	cluster, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}).RequestWith(ctx, cl)
	if err != nil {
		return
	}
	async.Each(cluster.Brokers, func(_ int, b kmsg.MetadataResponseBroker) {
		req := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{TopicID: id}}}
		for {
			resp, err := req.RequestWith(ctx, cl.Broker(int(b.NodeID)))
			behind := err == nil && len(resp.Topics) == 1 && resp.Topics[0].ErrorCode == kerr.UnknownTopicID.Code
			if !behind || !retry.Sleep(ctx, awaitPause) {
				return
			}
		}
	})
}
