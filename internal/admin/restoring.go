package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/meta/topicrestore"
)

// RestoringTopics returns the topics that are known to be in the middle of a restore from the backup.
func RestoringTopics(ctx context.Context, cl *kgo.Client) []string {
	call := TaggedCall[[]string]{Tag: topicrestore.ListTag, Timeout: time.Second}
	names, _ := call.Send(ctx, cl, nil) // the caller's own requests report an outage
	return names
}

// ErrRestoring passes once the restore has finished.
var ErrRestoring = errors.New("being restored from the backup")

// CheckNotRestoring returns ErrRestoring if one of the topics is among RestoringTopics. A request for its offsets would
// be retried until it times out, and not say why.
func CheckNotRestoring(ctx context.Context, cl *kgo.Client, topics ...string) error {
	for _, name := range RestoringTopics(ctx, cl) {
		if slices.Contains(topics, name) {
			return fmt.Errorf("topic %s is %w, and serves no client until that has finished; "+
				"`ottla cluster health` shows the progress", name, ErrRestoring)
		}
	}
	return nil
}
