// Package diskless lets a suite prove that its records went through shared objects.
package diskless

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/storage/diskless/shared"
)

// ExpectRecords fails the test if the shared objects of the store in a directory hold fewer than least records.
func ExpectRecords(t testing.TB, store string, least int) {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(store, shared.KeyPrefix, "*.batches"))
	if err != nil {
		t.Fatal(err)
	}
	records := 0
	for _, file := range files {
		content, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for len(content) > 0 {
			var b kmsg.RecordBatch
			if err := b.ReadFrom(content); err != nil {
				t.Fatalf("read a batch of %s: %v", file, err)
			}
			const offsetAndLength = 12
			records, content = records+int(b.NumRecords), content[offsetAndLength+b.Length:]
		}
	}
	t.Logf("%d shared objects hold %d records", len(files), records)
	if records < least {
		t.Errorf("want at least %d records in shared objects", least)
	}
}
