package node

import (
	"fmt"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
)

const redelivering = `"redeliver.uncommitted":true`

func TestRESTRedeliversRecordsUntilTheyAreCommitted(t *testing.T) {
	withREST(t, func(a, _ restClient) {
		a.expect("POST /consumers/g", `{"auto.commit.enable":true,`+redelivering+"}", restError(42204, "*enable=false"))
		a.post("t", 0, "0 1 2 3")
		in := a.instance("g", "i", `"format":"json","auto.offset.reset":null,`+redelivering)
		in.expect("POST /subscription", `{"topics":["t"]}`, "204")
		in.polls(0, 1, 2, 3)
		in.polls(0, 1, 2, 3)
		in.expect("POST /offsets", offsetInT(0), "200 []")
		in.polls(1, 2, 3)
		in.expect("GET /records?max_bytes=1", "", `200 *"offset":1}]`) // a poll that the client had given up
		in.expect("POST /offsets", offsetInT(2), "200 []")
		in.polls(3)
		in.expect("POST /positions", offsetInT(1), "204")
		in.polls(1, 2, 3)
		in.polls(1, 2, 3)
		in.expect("POST /offsets", offsetInT(3), "200 []")
		in.polls()
	})
}

func TestRESTRedeliveryRefusesCommitsThatWouldSkipOrRepeatRecords(t *testing.T) {
	withREST(t, func(a, _ restClient) {
		a.post("t", 0, "0 1 2")
		in := a.instance("g", "i", `"format":"json",`+redelivering)
		in.expect("POST /offsets", offsetInT(0), restError(40903, "*does not read"))
		in.expect("POST /subscription", `{"topics":["t"]}`, "204")
		in.polls(0, 1, 2)
		in.expect("POST /offsets", offsetInT(3), restError(40903, "*offset 3 of partition t-0*no poll"))
		in.expect("POST /offsets", "", restError(422, "*needs the offsets"))
		a.create("other", 1)
		both := `{"offsets":[{"topic":"other","partition":0,"offset":0},{"topic":"t","partition":0,"offset":%d}]}`
		in.expect("POST /offsets", fmt.Sprintf(both, 0), restError(40903, "*other-0"))
		in.expect("GET /offsets", firstOfT, "200 "+offsetInT(1))
		a.answered(a.admin.DeleteTopic(a.Context(), "other"))
		in.expect("POST /offsets", fmt.Sprintf(both, 1), restError(40903, "*other"))
		in.expect("POST /offsets", offsetInT(0), "200 []")
		in.expect("POST /positions", offsetInT(1), "204")
		in.expect("POST /offsets", offsetInT(2), restError(40903, "*no poll"))
		in.expect("GET /offsets", firstOfT, "200 "+offsetInT(2))
		in.polls(1, 2)

		a.answered(a.admin.DeleteTopic(a.Context(), "t"))
		a.create("t", 1)
		a.post("t", 0, "5 6 7 8")
		in.expect("POST /offsets", offsetInT(2), restError(40903, ""))
		in.polls(5, 6, 7, 8)
	})
}

func TestRESTRedeliveryStoresACommitBehindASeekButNotItsRepetition(t *testing.T) {
	withREST(t, func(a, b restClient) {
		a.post("t", 0, "0 1 2")
		config := `"format":"json",` + redelivering
		old, replacement := a.instance("g", "i", config), b.instance("g", "i", config)
		old.expect("POST /assignments", firstOfT, "204")
		old.polls(0, 1, 2)
		old.expect("POST /positions", offsetInT(2), "204")
		old.expect("POST /offsets", offsetInT(0), "200 []")
		replacement.expect("POST /assignments", firstOfT, "204")
		replacement.polls(1, 2)
		replacement.expect("POST /offsets", offsetInT(2), "200 []")
		old.expect("POST /offsets", offsetInT(0), "200 []")
		old.expect("GET /offsets", firstOfT, "200 "+offsetInT(3))

		replacement.expect("POST /positions", offsetInT(2), "204")
		replacement.polls(2)
		replacement.expect("POST /offsets", offsetInT(2), "200 []")
		replacement.polls()
		replacement.expect("POST /positions", offsetInT(1), "204")
		replacement.expect("POST /offsets", offsetInT(0), "200 []")
		replacement.expect("GET /offsets", firstOfT, "200 "+offsetInT(1))
	})
}

const atTheEnd = `"format":"json","auto.offset.reset":"latest"`

// instanceTimeout is long enough for a node to close an idle instance, which it does without a commit.
const instanceTimeout = 5*time.Minute + 5*time.Second

func TestRESTASuccessorBeginsWhereAnInstanceBeganAtTheEnd(t *testing.T) {
	withREST(t, func(a, b restClient) {
		a.post("t", 0, "0")
		rows := []struct {
			config, request, body string
			want                  []int
		}{
			{atTheEnd, "POST /subscription", `{"topics":["t"]}`, []int{1, 2}},
			{atTheEnd, "POST /assignments", firstOfT, []int{1, 2}},
			{atTheEnd + "," + redelivering, "POST /subscription", `{"topics":["t"]}`, nil},
			{atTheEnd + `,"auto.commit.enable":false`, "POST /subscription", `{"topics":["t"]}`, nil},
		}
		for i, row := range rows {
			a.instance(fmt.Sprint("g", i), "lost", row.config).expect(row.request, row.body, "204")
		}
		a.post("t", 0, "1")
		time.Sleep(instanceTimeout)
		a.post("t", 0, "2")
		for i, row := range rows {
			successor := b.instance(fmt.Sprint("g", i), "successor", row.config)
			successor.expect(row.request, row.body, "204")
			successor.polls(row.want...)
		}
	})
}

func TestRESTASuccessorRepeatsAPollThatMovedToTheEnd(t *testing.T) {
	for _, cause := range []string{"a new assignment", "a deleted offset"} {
		t.Run(cause, func(t *testing.T) {
			withREST(t, func(a, b restClient) {
				a.post("t", 0, "0 1")
				lost, other := a.instance("g", "lost", atTheEnd), b.instance("g", "other", `"auto.commit.enable":false`)
				if cause == "a new assignment" {
					other.expect("POST /subscription", `{"topics":["t"]}`, "204")
				} else {
					other.expect("POST /offsets", offsetInT(-1), "200 []")
					a.answered(a.admin.DeleteRecords(a.Context(), kadm.OffsetsList{{Topic: "t", At: 1}}.Offsets()))
				}
				lost.expect("POST /subscription", `{"topics":["t"]}`, "204")
				var client sync.WaitGroup
				client.Go(func() { lost.polls(2) })
				time.Sleep(time.Second)
				other.expect("DELETE ", "", "204")
				time.Sleep(5 * time.Second)
				a.post("t", 0, "2")
				client.Wait()
				time.Sleep(instanceTimeout)

				successor := b.instance("g", "successor", atTheEnd)
				successor.expect("POST /subscription", `{"topics":["t"]}`, "204")
				successor.polls(2)
			})
		})
	}
}

func TestRESTReadsNothingFromTheEndUntilItsStartIsCommitted(t *testing.T) {
	withREST(t, func(a, _ restClient) {
		a.post("t", 0, "0")
		member := a.instance("g", "member", `"auto.commit.enable":false`)
		member.expect("POST /subscription", `{"topics":["t"]}`, "204")
		in := a.instance("g", "i", atTheEnd)
		in.expect("POST /assignments", firstOfT, restError(40903, "*has members"))
		in.expect("GET /assignments", "", `200 {"partitions":[]}`)
		member.expect("DELETE ", "", "204")
		in.expect("POST /assignments", firstOfT, "204")
		in.expect("GET /offsets", firstOfT, "200 "+offsetInT(1))
	})
}

func TestRESTLogNamesTheGroupsThatWouldSkipALostPoll(t *testing.T) {
	c := startWithHTTP(t, map[string]string{"listeners": "PLAINTEXT://10.0.0.1:9092", "offsets.topic.num.partitions": "1"})
	c.create("t", 1)
	c.post("t", 0, "0 1 2")
	requests := map[string][2]string{
		"poll": {"GET /records?timeout=1"}, "delete": {"DELETE "}, "unsubscribe": {"DELETE /subscription"},
		"commit": {"POST /offsets"}, "commit1": {"POST /offsets", offsetInT(1)}, "commit2": {"POST /offsets", offsetInT(2)},
		"seek": {"POST /positions", offsetInT(0)}, "subscribe": {"POST /subscription", `{"topics":["t"]}`},
	}
	const auto, manual = `"auto.commit.enable":true`, `"auto.commit.enable":false`
	const latest = `,"auto.offset.reset":"latest"`
	for i, row := range []struct {
		config    string
		afterPoll string
		named     bool
	}{
		{auto, "poll", true},
		{auto, "delete", true},
		{auto, "unsubscribe", true},
		{manual, "poll", true},
		{manual, "commit", true},
		{manual, "commit1 poll", true},
		{manual, "subscribe poll", true},
		{auto, "commit2 poll delete", false},
		{manual, "commit2 poll poll commit", false},
		{manual, "seek poll", false},
		{manual, "delete", false},
		{manual + latest, "", true},
		{auto + latest, "", false},
		{redelivering + latest, "", true},
		{redelivering, "poll commit1 poll delete", false},
	} {
		group := fmt.Sprint("g", i)
		in := c.instance(group, "i", `"format":"json",`+row.config)
		in.expect("POST /subscription", `{"topics":["t"]}`, "204")
		in.expect("POST /positions", offsetInT(0), "204")
		in.polls(0, 1, 2)
		for name := range strings.FieldsSeq(row.afterPoll) {
			in.expect(requests[name][0], requests[name][1], "20*")
		}
		if c.loggedAsAtRisk(group) != row.named {
			t.Errorf("%s %+v: the log has %s", group, row, c.logged)
		}
	}
	if got := c.findings("rest_may_skip"); len(got) > 0 {
		t.Errorf("health reports a client's defaults: %+v", got)
	}
}

func TestRESTLogNamesAGroupAtTheEndOnlyIfItHasNoOffset(t *testing.T) {
	c := startWithHTTP(t, map[string]string{"listeners": "PLAINTEXT://10.0.0.1:9092", "offsets.topic.num.partitions": "1"})
	c.create("t", 1)
	c.post("t", 0, "0")
	const latest = `"auto.offset.reset":"latest","auto.commit.enable":false`
	resumed := c.instance("resumed", "i", latest)
	resumed.expect("POST /offsets", offsetInT(0), "200 []")
	resumed.expect("POST /assignments", firstOfT, "204")
	c.instance("fresh", "i", latest).expect("POST /assignments", firstOfT, "204")
	if !c.loggedAsAtRisk("fresh") || c.loggedAsAtRisk("resumed") {
		t.Errorf("the log has %s", c.logged)
	}
}

func (c restClient) loggedAsAtRisk(group string) bool {
	return regexp.MustCompile(`would skip records.* group=` + group + ` `).MatchString(c.logged.String())
}
