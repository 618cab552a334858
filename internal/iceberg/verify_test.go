package iceberg

import (
	"testing"
	"testing/synctest"

	"ottla/internal/storage/status"
)

func TestAVerificationInPagesChecksEachFileOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, want := newWorld(t, 1), map[place]string{}
		for range 6 {
			w.produce(0, want)
			_, err := w.service(0).Flush(t.Context(), "t")
			w.check(err)
		}
		ctx, _, tables := w.committed()
		var files, checked int64
		for _, table := range tables {
			files += table.Summary().Files
		}
		for request, more := (status.Request{Deep: true}), true; more; more = request.After != "" {
			page, after, err := w.service(0).Verify(ctx, request, 0)
			if w.check(err); len(page) != 1 || page[0].Files > 1 || page[0].Damaged > 0 || page[0].Error != "" {
				t.Fatalf("after %q: %+v", request.After, page)
			}
			request.After, checked = after, checked+page[0].Files
		}
		if files < 2 || checked != files {
			t.Errorf("checked %d of %d files", checked, files)
		}
	})
}
