package tidy

import (
	"os"
	"regexp"
	"testing"
)

func TestTheRootPackageIsOnlyTheEmbeddingAPI(t *testing.T) {
	const most = 8
	var files []string
	for _, s := range sources(t) {
		if s.folder == "" {
			files = append(files, s.name)
		}
	}
	if len(files) == 0 || len(files) > most {
		t.Errorf("the root has the Go files %v, want 1 to %d: wiring belongs in internal/node", files, most)
	}
}

func TestProduceAndFetchNameNoFeature(t *testing.T) {
	// Capitals are left out, because one of Kafka's error codes names tiered storage.
	feature := regexp.MustCompile(`[Mm]irror|[Dd]iskless|[Tt]iered|[Ss]chema|[Rr]egistry|[Pp]ointer|[Zz]one|[Bb]ucket|SQS`)
	for _, name := range []string{
		"00_produce.go", "00_produce_batch.go", "00_produce_acks.go", "01_fetch.go", "01_fetch_read.go",
		"01_fetch_response.go",
	} {
		text, err := os.ReadFile(root + "/protocol/handlers/" + name)
		if err != nil {
			t.Fatal(err)
		}
		if found := feature.FindAll(text, -1); len(found) > 0 {
			t.Errorf("%s names %s: that belongs in internal/ingest, or behind 01_fetch_sources.go", name, found)
		}
	}
}
