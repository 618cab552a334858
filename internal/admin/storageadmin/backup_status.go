package storageadmin

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/health"
	"ottla/internal/meta/finding"
	"ottla/internal/storage/status"
	"ottla/protocol"
)

// BackupStatus is the result of DescribeBackup, and the JSON output of `ottla backup status`.
type BackupStatus struct {
	status.Backup
	Store    string   `json:"store"`
	Warnings []string `json:"warnings"`
	Problems []string `json:"problems"` // empty if the backup is recent and intact, or if there is none
}

// DescribeBackup asks all brokers, so that it works without the coordinator and without the store.
func DescribeBackup(ctx context.Context, cl *kgo.Client) (*BackupStatus, error) {
	const operation = "describe the backup"
	var t storageLayout
	if err := t.readBrokers(ctx, cl); err != nil {
		return nil, err
	}
	answers := AskBrokers(ctx, cl, t.live, status.Request{Op: status.Describe})
	if !slices.ContainsFunc(answers, func(a storageAnswer) bool { return a.Broker != nil }) {
		return nil, cmp.Or(firstFailure(operation, answers), errors.New("cannot "+operation+": all brokers are down"))
	}
	s := &BackupStatus{Backup: *cmp.Or(mergeBackup(answers), &status.Backup{Coordinator: -1}), Warnings: t.downWarnings()}
	var silent admin.Causes[int32]
	for _, a := range answers {
		if a.err != nil {
			silent.Add(a.err.Error(), a.node)
		} else if a.Broker != nil && a.Broker.InUse {
			s.Store = a.Broker.URL
		}
	}
	s.Problems = append([]string{}, silent.Lines(admin.NodeList)...)
	for _, f := range finding.List(withoutEvents(health.OfBackup(statuses(answers))), "") {
		if f.Notice {
			s.Warnings = append(s.Warnings, protocol.Printable(f.Message))
		} else {
			s.Problems = append(s.Problems, protocol.Printable(f.Message))
		}
	}
	return s, nil
}

// flushBackup waits for a new moment, across leader changes. It returns the zero time if the backup is off.
func flushBackup(ctx context.Context, cl *kgo.Client, brokers []int32) (_ time.Time, err error) {
	var retries patience
	var copied int64
	for {
		b := mergeBackup(AskBrokers(ctx, cl, brokers, status.Request{Op: status.Describe}))
		if b == nil || !b.Enabled {
			return time.Time{}, err
		}
		if !b.Failing && b.CopiedBytes > copied {
			retries, copied = patience{}, b.CopiedBytes
		}
		if err != nil && !retries.wait(ctx) {
			return time.Time{}, err
		}
		var resp status.Response
		resp, err = AskStorage(ctx, cl.Broker(int(b.Coordinator)), status.Request{Op: status.FlushBackup})
		if err == nil {
			return resp.Moment, nil
		}
	}
}

func mergeBackup(answers []storageAnswer) *status.Backup {
	return health.MergeBackup(statuses(answers))
}
