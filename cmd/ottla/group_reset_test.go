package main

import (
	"net/http"
	"os/exec"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
)

// runUndo has a shell split the command that a reset or a deletion has printed, and runs it.
func runUndo(t *testing.T, printed string) {
	t.Helper()
	command := regexp.MustCompile(`run:\sottla ((?:.*\\\n)*.*)`).FindStringSubmatch(printed)
	if command == nil {
		t.Fatalf("no command in: %s", printed)
	}
	words, err := exec.CommandContext(t.Context(), "bash", "-c", `printf '%s\0' `+command[1]).Output()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := run(t.Context(), nil, strings.Split(strings.TrimSuffix(string(words), "\x00"), "\x00")...); err != nil {
		t.Fatal(err)
	}
}

func TestThePrintedCommandUndoesAReset(t *testing.T) {
	b := startBroker(t)
	b.produceAged(t, "orders")
	b.says(t, "", "topic create wide -p 2000")
	adm := kadm.NewClient(testClient(t, b.address))
	var offsets kadm.Offsets
	offsets.Add(kadm.Offset{Topic: "orders", At: 4, LeaderEpoch: -1, Metadata: "a,b/c='d' é"})
	offsets.Add(kadm.Offset{Topic: "wide", Partition: 7, At: 99, LeaderEpoch: -1})
	for _, group := range []string{"bill's group", "-a\tb"} {
		if err := adm.CommitAllOffsets(t.Context(), group, offsets); err != nil {
			t.Fatal(err)
		}
		want, err := adm.FetchOffsets(t.Context(), group)
		if err != nil {
			t.Fatal(err)
		}
		printed, err := run(t.Context(), nil, "group", "reset", "--to", "end", "-b", b.address, "--", group)
		if err != nil {
			t.Fatal(err)
		}
		runUndo(t, printed)
		if got, err := adm.FetchOffsets(t.Context(), group); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("group %q has %v (%v)", group, got, err)
		}
	}

	b.produceAged(t, "jobs")
	b.says(t, "", "queue create jobs")
	b.says(t, "", "group reset jobs --to 3")
	before := b.says(t, "", "group reset jobs --to end --dry-run", "jobs 0 3 10")
	runUndo(t, b.says(t, "", "group reset jobs --to end --topic jobs,orders"))
	if after := b.says(t, "", "group reset jobs --to end --dry-run"); after != before {
		t.Errorf("the queue had\n%sand has\n%s", before, after)
	}
	b.failsWith(t, "group reset jobs --offsets jobs:0=11", "past the end")

	for list, want := range map[string]string{
		"orders": "invalid offset", "orders:0=-2": "invalid offset", "orders:0=1,0=2": "more than one",
		"orders:1=0": "no partition 1", "missing:0=0": "does not exist", "orders:0=1 --to end": "offsets",
	} {
		b.failsWith(t, "group reset g --offsets "+list, want)
	}
}

func TestUndoingAResetNeedsNoMoreRightsThanTheReset(t *testing.T) {
	b := startSecuredBroker(t)
	b.admin("produce orders")
	u := newQueueUser(b, "alice", "read topic/orders group/billing")
	u.says("group reset billing --topic orders --to end", "--offsets orders:0=none")
	u.says("group reset billing --offsets orders:0=none", "--offsets orders:0=1")
	u.says("consume orders --group billing --exit-at-end", "hello")
}

func TestTheConsoleRedirectsToTheUndoOfAReset(t *testing.T) {
	n := startFailingNode(t)
	defer n.stop(t)
	b := broker{address: n.Addr().String()}
	b.produceAged(t, "orders")
	b.says(t, "", "group reset billing --topic orders --to 4")
	const reset = "/console/group/reset?name=billing"
	_, preview := n.browse(t, reset+"&to=end", nil)
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	resp, err := client.PostForm("http://"+n.HTTPAddr().String()+reset, hiddenFields(preview))
	if err != nil {
		t.Fatal(err)
	}
	resp.Body.Close()
	_, reloaded := n.browse(t, resp.Request.URL.RequestURI(), nil)
	b.says(t, "", "group reset billing --to start --dry-run", "orders 0 10 0")
	if status, page := n.browse(t, reset, hiddenFields(reloaded)); status != http.StatusSeeOther {
		t.Errorf("status %d: %s", status, page)
	}
	b.says(t, "", "group reset billing --to start --dry-run", "orders 0 4 0")
}
