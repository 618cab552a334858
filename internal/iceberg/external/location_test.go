package external

import (
	"errors"
	"net/http"
	"path/filepath"
	"testing"

	"ottla/internal/iceberg/table"
	"ottla/internal/storage/bucket"
)

const home = "s3://store/t"

func versionAt(location string, n int64) *table.Metadata {
	m := version(n)
	m.Location = location
	return m
}

func (f *fake) expectFiles(pattern string, want int) {
	f.Helper()
	if got, err := filepath.Glob(f.dir + "/t/" + pattern); err != nil || len(got) != want {
		f.Errorf("%s has %v, %v, want %d files", pattern, got, err, want)
	}
}

func TestANewCopyHasOurLocation(t *testing.T) {
	for name, answers := range map[string]map[string]int{
		"Polaris":    nil,
		"Lakekeeper": {metadataPathProperty: http.StatusConflict},
		"Nessie":     {"set-location": http.StatusOK},
		"SeaweedFS":  {"register": http.StatusNotFound},
	} {
		for lost := range 8 {
			f := newFake(t)
			f.answers, f.lostWrite = answers, lost
			if f.publish(versionAt(home, 2)) != nil {
				f.check(f.publish(versionAt(home, 2)))
			}
			if f.table.Location != home || f.table.Refs["main"].SnapshotID != 2 {
				t.Errorf("%s has %+v after losing response %d", name, f.table, lost)
			}
		}
	}
}

func TestAMisplacedCopyIsUpdatedUntilItCanMove(t *testing.T) {
	for _, status := range []int{200, 400, 403, 409, 500} {
		f := newFake(t)
		f.answers = map[string]int{"register": http.StatusForbidden, "set-location": status}
		for n := range int64(3) {
			f.writes = 0
			if err := f.publish(versionAt(home, n)); !errors.Is(err, ErrMisplaced) || (n > 0 && f.writes != 1) {
				t.Errorf("status %d: got %v after %d writes", status, err, f.writes)
			}
		}
		f.expect("2/10: 1/10 2/10")
		f.expectFiles("catalog/metadata/*", 0)
		f.answers = nil
		f.client.session.Store(nil)
		for _, location := range []string{home, "s3://moved/t"} {
			f.check(f.publish(versionAt(location, 2)))
			if f.table.Location != location || f.table.Properties[metadataPathProperty] != location+"/catalog/metadata" {
				t.Errorf("the copy is at %s with %v", f.table.Location, f.table.Properties)
			}
		}
	}
}

func TestACatalogsFilesAreNotTakenForOurs(t *testing.T) {
	f, ctx := newFake(t), t.Context()
	f.answers = nil
	f.check(f.publish(versionAt(home, 1)))
	store := f.client.config.Files
	for _, name := range []string{"metadata/00001-0190c0de-0000-7000-8000-0123456789ab", "catalog/metadata/v2"} {
		f.check(bucket.PutBytes(ctx, store.Bucket, "t/"+name+".metadata.json", []byte("{}")))
	}
	unused, err := table.New(store, "t").Unreferenced(ctx, 9)
	f.check(err)
	abandoned, err := table.Abandoned(ctx, store, "t")
	if err != nil || len(unused)+len(abandoned) > 0 {
		t.Errorf("a sweep finds %v, %v, %v", unused, abandoned, err)
	}
	f.check(table.Purge(ctx, store, "t"))
	f.expectFiles("catalog/metadata/*", 0)
	f.expectFiles("metadata/*", 1)
}
