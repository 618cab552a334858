package main

import (
	"net/http"
	"strings"
	"testing"
)

func TestTrimDeletesWhatItPreviews(t *testing.T) {
	n := startFailingNode(t)
	defer n.stop(t)
	b := broker{address: n.Addr().String()}
	b.ottla(t, "", "topic", "create", "orders", "--partitions", "2")
	b.ottla(t, "", "topic", "create", "table", "--config", "cleanup.policy=compact")
	for _, partition := range []string{"0", "1"} {
		b.ottla(t, strings.Repeat("x\n", 10), "produce", "orders", "--partition", partition)
	}
	for args, want := range map[string]string{
		"orders":                                "exactly one of",
		"orders --all --before-offset 1":        "exactly one of",
		"orders --before-offset -1":             "not negative",
		"orders --before-offset 011":            "11 is past the end",
		"orders --before-offset 11":             "past the end",
		"orders --before-time -1":               "invalid --before-time",
		"orders --before-time 20261012":         "13 digits",
		"orders --before-time 1767366245000000": "13 digits",
		"orders --all -p 2":                     "no partition 2",
		"table --all --dry-run":                 "must include delete",
		"missing --all":                         "does not exist",
	} {
		b.failsWith(t, "topic trim "+args, want)
	}
	for _, step := range [][2]string{
		{"--all --dry-run", "orders 0 10 10 10 orders 1 10 10 10"},
		{"--before-time 2001-01-01T00:00:00Z", "orders 0 0 10 0 orders 1 0 10 0"},
		{"--before-time 1000000000000", "orders 0 0 10 0 orders 1 0 10 0"},
		{"--before-time @1000000000", "orders 0 0 10 0 orders 1 0 10 0"},
		{"--before-offset 4 -p 1 -o json", `"deleted": 4`},
		{"--before-offset 2", "orders 0 2 10 2 orders 1 4 10 0"},
		{"--before-time 2200-01-01T00:00:00Z -p 0", "orders 0 10 10 8"},
	} {
		got := b.ottla(t, "", strings.Fields("topic trim orders "+step[0])...)
		if !strings.Contains(strings.Join(strings.Fields(got), " "), step[1]) {
			t.Errorf("%s: %s", step[0], got)
		}
	}

	b.ottla(t, "a\nb\nc\n", "produce", "table", "--key", "k")
	b.failsWith(t, "topic trim table --before-offset 2", "up to 2 records")
	b.ottla(t, "", "topic", "trim", "table", "--before-offset", "2", "--accept-loss")
	if got := b.ottla(t, "", "consume", "table", "-e"); got != "c\n" {
		t.Errorf("the compacted topic has %q", got)
	}

	const page = "/console/topic/trim?name=orders&before=end"
	_, preview := n.browse(t, page, nil)
	b.ottla(t, "", "topic", "delete", "orders")
	b.ottla(t, "new\n", "produce", "orders")
	if status, _ := n.browse(t, page, hiddenFields(preview)); status != http.StatusConflict {
		t.Errorf("the preview of a replaced topic: status %d", status)
	}
}
