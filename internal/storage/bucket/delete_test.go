package bucket_test

import (
	"encoding/xml"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"ottla/internal/storage/bucket"
)

// heldAndOthers returns more keys than fit into one request. The first is "held".
func heldAndOthers(others int) []string {
	keys := []string{"held"}
	for i := range others {
		keys = append(keys, fmt.Sprint("key", i))
	}
	return keys
}

func TestAnUndeletableObjectDoesNotKeepTheOthers(t *testing.T) {
	const others = 1100
	for _, c := range []struct {
		scheme        string
		status, gone  int
		code, message string
	}{
		{"az", 409, 202, "BlobImmutableDueToLegalHold", "LegalHold"}, {"az", 412, 202, "LeaseIdMissing", "Lease"},
		{"gs", 403, 204, "RetentionPolicyNotMet", "Retention"}, {"s3", 200, 200, "AccessDenied", "s3:DeleteObject"},
	} {
		synctest.Test(t, func(t *testing.T) {
			var deleted atomic.Int32
			config := anyMock(t, c.scheme, func(w http.ResponseWriter, r *http.Request) {
				switch {
				case r.Method == http.MethodPost:
					deleted.Add(deleteInBulk(t, w, r, c.code))
				case strings.HasSuffix(r.URL.Path, "/held"):
					refuse(w, r, c.status, c.code, "")
				default:
					deleted.Add(1)
					w.WriteHeader(c.gone)
				}
			})
			config.Metrics = bucket.NewMetrics(nil)
			err := open(t, config).Delete(t.Context(), heldAndOthers(others))
			if !errors.Is(err, bucket.ErrUndeletable) || !strings.Contains(err.Error(), c.message) {
				t.Errorf("%+v: got %v", c, err)
			}
			if deleted.Load() != others || config.Metrics.Stats().FailingSince.IsZero() {
				t.Errorf("%+v: deleted %d objects, with %+v", c, deleted.Load(), config.Metrics.Stats())
			}
		})
	}
}

// deleteInBulk answers S3's DeleteObjects, and refuses the key "held".
func deleteInBulk(t *testing.T, w http.ResponseWriter, r *http.Request, code string) (deleted int32) {
	var request struct {
		Keys []string `xml:"Object>Key"`
	}
	if err := xml.NewDecoder(r.Body).Decode(&request); err != nil {
		t.Error(err)
	}
	fmt.Fprint(w, "<DeleteResult>")
	for _, key := range request.Keys {
		if key == "prod/held" {
			fmt.Fprintf(w, "<Error><Key>%s</Key><Code>%s</Code></Error>", key, code)
		} else {
			fmt.Fprintf(w, "<Deleted><Key>%s</Key></Deleted>", key)
			deleted++
		}
	}
	fmt.Fprint(w, "</DeleteResult>")
	return deleted
}

func TestAnUndeletableFileDoesNotKeepTheOthers(t *testing.T) {
	dir, keys := t.TempDir(), heldAndOthers(150)
	must(t, os.MkdirAll(filepath.Join(dir, "held", "content"), 0o700)) // which not even root can remove
	for _, key := range keys[1:] {
		must(t, os.WriteFile(filepath.Join(dir, key), nil, 0o600))
	}
	b := open(t, bucket.Config{URL: "file://" + dir})
	if err := b.Delete(t.Context(), keys); !errors.Is(err, bucket.ErrUndeletable) {
		t.Errorf("got %v", err)
	}
	if left, err := bucket.ListAll(t.Context(), b, ""); err != nil || len(left) > 0 {
		t.Errorf("%d objects are left: %v", len(left), err)
	}
}

func TestAFailingStoreGetsNoBurstOfDeletes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := open(t, cloudMock(t, "az", func(w http.ResponseWriter, r *http.Request) {
			if !strings.HasSuffix(r.URL.Path, "/held") {
				t.Errorf("got a request for %s", r.URL.Path)
			}
			refuse(w, r, 500, "InternalError", "")
		}))
		if err := b.Delete(t.Context(), heldAndOthers(50)); err == nil || errors.Is(err, bucket.ErrUndeletable) {
			t.Errorf("got %v", err)
		}
	})
}

func TestABlobIsDeletedWithItsSnapshots(t *testing.T) {
	b := open(t, cloudMock(t, "az", func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("X-Ms-Delete-Snapshots") != "include" {
			refuse(w, r, 409, "SnapshotsPresent", "")
			return
		}
		w.WriteHeader(http.StatusAccepted)
	}))
	must(t, b.Delete(t.Context(), []string{"a", "b"}))
}
