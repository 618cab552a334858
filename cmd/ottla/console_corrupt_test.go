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

// No checksum covers a base offset, so only the broker can tell this corruption from removed records.
func TestTheConsoleDoesNotTakeACorruptOffsetForAGap(t *testing.T) {
	data := t.TempDir()
	start := func() (*failingNode, broker) {
		n, err := ottla.Start(t.Context(), ottla.Config{
			Data: data, Listen: "127.0.0.1:0", HTTP: "127.0.0.1:0", Logger: slog.New(slog.DiscardHandler),
		})
		if err != nil {
			t.Fatal(err)
		}
		return &failingNode{Node: n}, broker{address: n.Addr().String()}
	}
	stop := func(n *failingNode) {
		if err := n.Close(context.Background()); err != nil {
			t.Error(err)
		}
	}
	n, b := start()
	for range 3 {
		b.ottla(t, "job\n", "produce", "orders")
	}
	stop(n)
	n, b = start() // no record is in memory
	defer stop(n)
	b.ottla(t, "", "topic", "describe", "orders")

	segments, err := filepath.Glob(filepath.Join(data, "orders-0", "*.log"))
	if err != nil || len(segments) != 1 {
		t.Fatal(segments, err)
	}
	content, err := os.ReadFile(segments[0])
	if err != nil {
		t.Fatal(err)
	}
	content[len(content)/3+5] ^= 1 // in the base offset of the second batch
	if err := os.WriteFile(segments[0], content, 0o644); err != nil {
		t.Fatal(err)
	}

	_, page := n.browse(t, "/console/topic/records?name=orders", nil)
	if !strings.Contains(page, "Partition 0 is left out: its leader cannot read") {
		t.Errorf("the page does not name the corruption:\n%s", page)
	}
}
