package storageadmin

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/meta/topicrestore"
)

// answerMargin is how long before the caller's deadline the broker gives up.
const answerMargin = 500 * time.Millisecond

// ListBackup returns the topics of the backup that the caller may describe: all, or those with the name topic. The
// listing is empty if the cluster has no backup. The broker reads the store, so the client needs
// admin.StorageCommandTimeout.
func ListBackup(ctx context.Context, cl *kgo.Client, topic string) (topicrestore.Listing, error) {
	call := admin.TaggedCall[topicrestore.Listing]{
		Tag: topicrestore.BackupTag, Timeout: admin.StorageCommandTimeout,
		Ignored: errors.New("the broker's version cannot list the backup; upgrade it"),
	}
	request := topicrestore.ListRequest{Topic: topic}
	if deadline, limited := ctx.Deadline(); limited {
		request.WaitMs = int32(max(min(time.Until(deadline)-answerMargin, call.Timeout).Milliseconds(), 1))
	}
	return call.Send(ctx, cl, request)
}
