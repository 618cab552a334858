package trashadmin

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
)

// shareStateTopic is created when the cluster's first queue gets a position.
const shareStateTopic = "__share_group_state"

// queueWarnings is empty if the cluster is known never to have had a queue. A deleted queue leaves no trace of the
// topics that it read, so in any other cluster the restored topic may have had one.
func queueWarnings(ctx context.Context, cl *kgo.Client) []string {
	resp, err := admin.MetadataRequest(shareStateTopic).RequestWith(ctx, cl)
	if err == nil && len(resp.Topics) == 1 && resp.Topics[0].ErrorCode == kerr.UnknownTopicOrPartition.Code {
		return nil
	}
	return []string{"If you have deleted a queue of this topic, it does not get its position back. When you create it " +
		"again, reset it before its consumers start, or they may repeat finished jobs."}
}
