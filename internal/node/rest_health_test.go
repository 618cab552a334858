package node

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"ottla/internal/admin"
)

func TestRESTHealthNamesTheGroupsThatWouldSkipALostPoll(t *testing.T) {
	c := startWithHTTP(t, map[string]string{"listeners": "PLAINTEXT://10.0.0.1:9092", "offsets.topic.num.partitions": "1"})
	c.create("t", 1)
	c.post("t", 0, "0 1 2")
	requests := map[string][2]string{
		"poll": {"GET /records?timeout=1"}, "delete": {"DELETE "}, "unsubscribe": {"DELETE /subscription"},
		"commit": {"POST /offsets"}, "commit1": {"POST /offsets", offsetInT(1)}, "commit2": {"POST /offsets", offsetInT(2)},
		"seek": {"POST /positions", offsetInT(0)}, "subscribe": {"POST /subscription", `{"topics":["t"]}`},
	}
	for i, row := range []struct {
		autoCommit bool
		afterPoll  string
		named      bool
	}{
		{true, "poll", true},
		{true, "delete", true},
		{true, "unsubscribe", true},
		{false, "poll", true},
		{false, "commit", true},
		{false, "commit1 poll", true},
		{false, "subscribe poll", true},
		{true, "commit2 poll delete", false},
		{false, "commit2 poll poll commit", false},
		{false, "seek poll", false},
		{false, "delete", false},
	} {
		group := fmt.Sprint("g", i)
		in := c.instance(group, "i", fmt.Sprint(`"format":"json","auto.commit.enable":`, row.autoCommit))
		in.expect("POST /subscription", `{"topics":["t"]}`, "204")
		in.polls(0, 1, 2)
		for name := range strings.FieldsSeq(row.afterPoll) {
			in.expect(requests[name][0], requests[name][1], "20*")
		}
		findings := c.findings("rest_may_skip")
		namesGroup := func(f admin.Finding) bool { return f.Notice && strings.Contains(f.Message, strconv.Quote(group)) }
		if slices.ContainsFunc(findings, namesGroup) != row.named {
			t.Errorf("%s %+v: got %v", group, row, findings)
		}
	}
}
