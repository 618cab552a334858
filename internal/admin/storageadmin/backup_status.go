package storageadmin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/base/marker"
	"ottla/internal/storage/status"
	"ottla/protocol"
)

// BackupStatus is the result of DescribeBackup, and the JSON output of `ottla backup status`.
type BackupStatus struct {
	status.Backup
	Store    string   `json:"store"`
	Warnings []string `json:"warnings"`
	Problems []string `json:"problems"` // empty if the backup is off, or recent and intact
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
	survey := storageSurvey{}
	survey.addBackup(answers)
	for _, f := range survey.findings() {
		if f.Notice {
			s.Warnings = append(s.Warnings, protocol.Printable(f.Message))
		} else {
			s.Problems = append(s.Problems, protocol.Printable(f.Message))
		}
	}
	return s, nil
}

// mergeBackup returns the coordinator's status, completed by what the other brokers remember. It returns nil if the
// cluster has no backup.
func mergeBackup(answers []storageAnswer) *status.Backup {
	var all []status.Backup
	for _, a := range answers {
		if a.Broker != nil && a.Broker.Backup != nil {
			all = append(all, *a.Broker.Backup)
		}
	}
	if len(all) == 0 {
		return nil
	}
	freshest := slices.MaxFunc(all, func(a, b status.Backup) int {
		none := &status.BackupWindow{}
		return cmp.Or(a.Window, none).Newest.Compare(cmp.Or(b.Window, none).Newest)
	})
	merged := freshest
	enabled := slices.ContainsFunc(all, func(b status.Backup) bool { return b.Enabled })
	switch i := slices.IndexFunc(answers, func(a storageAnswer) bool { return a.node == merged.Coordinator }); {
	case i < 0 || answers[i].Broker == nil:
		merged.Waiting, merged.Failing = "the backup's coordinator does not answer", true
	case answers[i].Broker.Backup != nil:
		merged = *answers[i].Broker.Backup
	case !enabled:
		return nil
	case !merged.Failing:
		merged.Failing = true
		merged.Waiting = fmt.Sprintf("the backup's coordinator lacks %s=true; set it for the cluster", marker.BackupEnable)
	}
	if merged.Window == nil {
		merged.Window, merged.AgeMs = freshest.Window, freshest.AgeMs
	}
	merged.Enabled = enabled
	for _, b := range all {
		merged.RetentionMs = max(merged.RetentionMs, b.RetentionMs)
	}
	return &merged
}

// BackupWait says why the backup has no newer moment, with the progress of a long copy. It is empty if all is well.
func BackupWait(b *status.Backup) string {
	if b.RemainingBytes == 0 {
		return withoutObjectKeys(b.Waiting)
	}
	return fmt.Sprintf("%s (%s copied, %s to go)", withoutObjectKeys(b.Waiting),
		admin.RoundedSize(b.CopiedBytes), admin.RoundedSize(b.RemainingBytes))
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
