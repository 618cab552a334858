//go:build api

package api

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// moved has the present paths of the internal packages whose types appear in a released API. No other module can
// import them, so their paths are no part of the promise. Their types are, and are still compared.
var moved = map[string]string{
	"internal/mirror/state":            "internal/meta/mirror/state",
	"internal/mirror/api":              "internal/meta/mirror/api",
	"internal/mirror/position":         "internal/meta/mirror/position",
	"internal/storage/iceberg/state":   "internal/meta/iceberg/state",
	"internal/lease":                   "internal/meta/lease",
	"internal/accesskey":               "internal/meta/accesskey",
	"internal/push/endpoint":           "internal/meta/endpoint",
	"internal/mirror/produce":          "internal/ingest/produce",
	"internal/storage/diskless/intake": "internal/ingest/intake",
	"internal/bootstrap":               "internal/base/bootstrap",
	"internal/jvm":                     "internal/base/jvm",
}

// withMovedPackages gives the packages of a release's source their present paths, and returns dir.
func withMovedPackages(t *testing.T, dir string) string {
	t.Helper()
	var pairs []string
	for from, to := range moved {
		pairs = append(pairs, `"ottla/`+from+`"`, `"ottla/`+to+`"`)
		err := os.CopyFS(filepath.Join(dir, to), os.DirFS(filepath.Join(dir, from)))
		if err != nil && !errors.Is(err, fs.ErrNotExist) { // an earlier release lacks some
			t.Fatal(err)
		}
	}
	imports := strings.NewReplacer(pairs...)
	err := filepath.WalkDir(dir, func(name string, _ fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(name) != ".go" {
			return err
		}
		text, err := os.ReadFile(name)
		if err != nil {
			return err
		}
		return os.WriteFile(name, []byte(imports.Replace(string(text))), 0o600)
	})
	if err != nil {
		t.Fatal(err)
	}
	return dir
}
