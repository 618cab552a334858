//go:build clients

package clients

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"ottla/integration/kafka"
)

func TestMain(m *testing.M) {
	code := m.Run()
	if programs.classes != "" {
		if err := os.RemoveAll(programs.classes); err != nil {
			fmt.Fprintln(os.Stderr, err)
		}
	}
	os.Exit(code)
}

// programs is testdata/*.java, compiled once for all tests.
var programs struct {
	once    sync.Once
	classes string
	err     error
}

func compiled(t *testing.T, libs kafka.Libs) (classes string) {
	t.Helper()
	programs.once.Do(func() {
		sources, err := filepath.Glob("testdata/*.java")
		if err == nil {
			programs.classes, err = os.MkdirTemp("", "ottla-clients")
		}
		if err == nil {
			err = libs.Compile(context.Background(), programs.classes, append(sources, kafka.ToolboxSource)...)
		}
		programs.err = err
	})
	if programs.err != nil {
		t.Fatal(programs.err)
	}
	return programs.classes
}
