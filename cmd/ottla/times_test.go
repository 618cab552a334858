package main

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestCommandsReadTimesAlike(t *testing.T) {
	b := startBroker(t)
	b.ottla(t, "", "topic", "create", "t")
	cl, err := kgo.NewClient(kgo.SeedBrokers(b.address), kgo.DefaultProduceTopic("t"))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	now := time.Now()
	old := &kgo.Record{Value: []byte("old"), Timestamp: now.Add(-48 * time.Hour)}
	if err := cl.ProduceSync(t.Context(), old, kgo.StringRecord("new")).FirstErr(); err != nil {
		t.Fatal(err)
	}
	between := now.Add(-24 * time.Hour)
	for command, want := range map[string]string{
		"consume t -e --offset @%s":                          "new",
		"consume t -e --filter timestamp>'%s'":               "new",
		"group reset-offsets g --topic t --dry-run --to @%s": "t 0 - 1",
		"topic trim t --dry-run --before-time %s":            "t 0 1 2 1",
	} {
		for _, text := range []string{fmt.Sprint(between.Unix()), fmt.Sprint(between.UnixMilli()), clock(between), "1d"} {
			line := fmt.Sprintf(command, text)
			got := strings.Join(strings.Fields(b.ottla(t, "", strings.Fields(line)...)), " ")
			if !strings.HasSuffix(got, want) || strings.HasPrefix(got, "old") {
				t.Errorf("%s: %s", line, got)
			}
		}
		for _, text := range []string{"2026", "20261012", fmt.Sprint(between.UnixMicro())} {
			b.failsWith(t, fmt.Sprintf(command, text), "Unix seconds (10 digits)")
		}
	}
}
