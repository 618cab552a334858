package tidy

import "testing"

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
