package catalog

import (
	"context"
	"errors"
	"testing"

	"ottla/internal/storage/bucket"
	"ottla/internal/storage/object"
)

// testBackup needs the objects with these ids, unless it fails.
type testBackup struct {
	needs map[object.ID]bool
	err   error
}

func (b *testBackup) Needed(_ context.Context, keys []string) (needed []bool, _ error) {
	for _, key := range keys {
		_, id, _, _ := object.ParseKey(key)
		needed = append(needed, b.needs[id])
	}
	return needed, b.err
}

func TestGarbageStaysUnreportedUntilTheBackupReleasesIt(t *testing.T) {
	for name, drop := range map[string]func(*shard){
		"trim":       func(s *shard) { s.do(Request{Op: Trim, Claim: 1, Offset: 20}) },
		"switch-off": func(s *shard) { s.setTiered(false) },
		"deletion":   func(s *shard) { s.image = testImage{offset: 20} },
	} {
		t.Run(name, func(t *testing.T) {
			withShard(t, func(t *testing.T, s *shard) {
				all := s.upload(2)
				down := errors.New("connection refused")
				backup := &testBackup{needs: map[object.ID]bool{all[0].ID: true}, err: down}
				s.collector.o.Backup = backup
				drop(s)
				s.settle()
				s.wantStatus(2, WaitStore, down)

				backup.err = nil
				for range 2 {
					s.reload()
					s.settle()
					s.wantObjects(all[0])
					s.wantStatus(0, "", nil)
					if sweep := s.collector.Status().Sweep; sweep != (SweepStatus{}) {
						t.Fatalf("sweep: %+v", sweep)
					}
				}

				backup.needs = nil
				s.bucket.Fail(down, bucket.OpDelete)
				s.settle()
				s.wantStatus(1, WaitStore, down)
				s.bucket.Fail(nil)
				s.settle()
				s.wantObjects()
			})
		})
	}
}
