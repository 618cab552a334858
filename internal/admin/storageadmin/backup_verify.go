package storageadmin

import (
	"context"
	"crypto/rand"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/storage/status"
)

// VerifyBackup has one broker rehearse the restore of the last moment up to at, or of the newest if at is zero.
// It calls progress every few seconds with the bytes that the broker has read.
func VerifyBackup(ctx context.Context, cl *kgo.Client, at time.Time, progress func(bytes int64)) (
	*status.BackupVerification, error,
) {
	var layout storageLayout
	if err := layout.readBrokers(ctx, cl); err != nil {
		return nil, err
	}
	answers := AskBrokers(ctx, cl, layout.live, status.Request{Op: status.Describe})
	if err := requireStore(answers); err != nil {
		return nil, err
	}
	able := slices.IndexFunc(answers, func(a storageAnswer) bool { return a.Broker != nil && a.Broker.Store.Error == "" })
	node := []int32{answers[max(able, 0)].node}
	request := status.Request{Op: status.VerifyBackup, At: at, Probe: rand.Text()}
	for {
		answers = AskBrokers(ctx, cl, node, request)
		if answers[0].err != nil {
			return nil, firstFailure("verify the backup", answers)
		}
		v := answers[0].BackupVerification
		if !v.Moment.IsZero() {
			return v, nil
		}
		progress(v.Bytes)
	}
}
