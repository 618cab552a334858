package main

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"ottla"
)

func TestExplainNamesTheCorruptionThatARecordWaitsBehind(t *testing.T) {
	data := t.TempDir()
	withNode := func(use func(b broker)) {
		n, err := ottla.Start(t.Context(), ottla.Config{
			Data: data, Listen: "127.0.0.1:0", Logger: slog.New(slog.DiscardHandler),
		})
		if err != nil {
			t.Fatal(err)
		}
		defer func() {
			if err := n.Close(context.Background()); err != nil {
				t.Error(err)
			}
		}()
		use(broker{address: n.Addr().String()})
	}
	withNode(func(b broker) {
		b.ottla(t, "", "queue", "create", "jobs", "--partitions", "1", "--order", "key")
		for _, key := range []string{"a", "b", "c"} {
			b.ottla(t, "job\n", "produce", "jobs", "--key", key)
		}
	})
	segments, err := filepath.Glob(filepath.Join(data, "jobs-0", "*.log"))
	if err != nil || len(segments) != 1 {
		t.Fatal(segments, err)
	}
	content, err := os.ReadFile(segments[0])
	if err != nil {
		t.Fatal(err)
	}
	content[len(content)/3*2-2] ^= 1 // in the value of the second record
	if err := os.WriteFile(segments[0], content, 0o644); err != nil {
		t.Fatal(err)
	}
	withNode(func(b broker) {
		for _, question := range []string{"--offset=1", "--key=b"} {
			if got := b.ottla(t, "", "queue", "explain", "jobs", question); !strings.Contains(got, "cannot be read") {
				t.Errorf("%s does not name the corruption:\n%s", question, got)
			}
		}
	})
}
