package cluster

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"ottla/internal/storage/backup/archive"
	"ottla/internal/storage/bucket"
	"ottla/internal/storage/restore"
)

func copyBackup(t *testing.T, from, to bucket.Bucket) error {
	r, err := archive.Copy(t.Context(), archive.CopyOptions{From: from, To: to, Progress: func(int64) {}})
	if err == nil && len(r.Problems) > 0 {
		return errors.New(r.Problems[0])
	}
	return err
}

// writeOnce is a bucket with a retention policy.
type writeOnce struct{ bucket.Bucket }

func (w writeOnce) Put(ctx context.Context, key string, body io.ReaderAt, size int64) error {
	if err := w.Get(ctx, key, 0, make([]byte, 1)); !errors.Is(err, bucket.ErrNotFound) {
		return errors.Join(err, errors.New("the retention policy is not met"))
	}
	return w.Bucket.Put(ctx, key, body, size)
}

func (writeOnce) Delete(context.Context, []string) error { return bucket.ErrUndeletable }

func TestARepairedCopyOnAWriteOnceBucketGivesTheNewestMoment(t *testing.T) {
	withMomentRig(t, func(t *testing.T, r *momentRig) {
		second, err := bucket.Open(bucket.Config{URL: "file:///copy", FS: r.disk})
		r.check(err)
		topics := r.createEachKind()
		r.advance(0, 2, topics...)
		r.flushStore()
		r.check(copyBackup(t, r.store().Bucket, second))
		for _, prefix := range []string{"backup/", "objects/"} {
			all, err := bucket.ListAll(t.Context(), second, prefix)
			r.check(err)
			for _, info := range all {
				r.check(bucket.PutBytes(t.Context(), second, info.Key, make([]byte, info.Size)))
			}
		}
		if err := copyBackup(t, r.store().Bucket, writeOnce{second}); err == nil {
			t.Error("a copy that cannot be repaired is reported as good")
		}
		r.check(copyBackup(t, r.store().Bucket, second))
		for i := 2; i < 5; i++ {
			r.advance(i, i+1, topics...)
			r.flushStore()
			r.check(copyBackup(t, r.store().Bucket, writeOnce{second}))
		}
		r.crash()
		r.check(r.disk.Rename("/store", "/lost"))
		r.check(copyBackup(t, writeOnce{second}, r.store().Bucket))
		r.restore(restore.Options{})
		r.expectExactly(5, topics...)
		r.awaitHealthy(0)
	})
}

func TestACopyOfTheBackupIsRestoredAfterTheStoreIsLost(t *testing.T) {
	withMomentRig(t, func(t *testing.T, r *momentRig) {
		second, err := bucket.Open(bucket.Config{URL: "file:///copy", FS: r.disk})
		r.check(err)
		topics := r.createEachKind()
		adm := r.nodes[0].admin(t)
		user := kadm.UpsertSCRAM{User: "eve", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "secret"}
		_, err = adm.AlterUserSCRAMs(t.Context(), nil, []kadm.UpsertSCRAM{user})
		r.check(err)
		early := r.moment()
		_, err = adm.AlterUserSCRAMs(t.Context(), []kadm.DeleteSCRAM{{User: "eve", Mechanism: user.Mechanism}}, nil)
		r.check(err)
		for i := 0; i < 10; i += 2 {
			r.advance(i, i+1, topics...)
			r.flushStore()
			r.advance(i+1, i+2, topics...)
			r.moment()
			r.check(copyBackup(t, r.store().Bucket, second))
		}
		r.crash()
		r.check(r.disk.Rename("/store", "/lost"))
		r.check(r.disk.Rename("/copy", "/store"))
		r.refuse(restore.Options{At: early}, `a password of "eve"`)
		warnings := r.restore(restore.Options{}).Warnings
		if len(warnings) != 1 || !strings.Contains(warnings[0], "does not inherit these static settings") {
			t.Errorf("the warnings are %q", warnings)
		}
		r.expectExactly(10, topics...)
		r.advance(10, 11, topics...)
		r.flushStore()
		r.awaitHealthy(0)

		old, err := bucket.Open(bucket.Config{URL: "file:///lost", FS: r.disk})
		r.check(err)
		if copyBackup(t, old, r.store().Bucket) == nil {
			t.Error("the store of the restored cluster was taken for a copy")
		}
	})
}
