package node

import (
	"bufio"
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
)

const longPoll = "GET /records?timeout=20000"

// instance returns a client whose paths are below a new instance, which begins at the earliest offset.
func (c restClient) instance(group, name, config string) restClient {
	c.Helper()
	in := c
	in.url += "/consumers/" + group + "/instances/" + url.PathEscape(name)
	uri := in.url
	if slices.Contains(c.headers, balancer) {
		uri = "http://" + balancer + uri[strings.Index(uri, "/rest"):]
	}
	c.expect("POST /consumers/"+group, fmt.Sprintf(`{"name":%q,"auto.offset.reset":"earliest",%s}`, name, config),
		fmt.Sprintf(`200 {"base_uri":%q,"instance_id":%q}`, uri, name))
	c.Cleanup(func() { in.call("DELETE ", "") })
	return in
}

// numbers polls an instance whose values are numbers.
func (c restClient) numbers(poll string) (values []int) {
	c.Helper()
	var records []struct{ Value int }
	if answer := c.call(poll, ""); json.Unmarshal([]byte(strings.TrimPrefix(answer, "200 ")), &records) != nil {
		c.Fatalf("%s: %.1500s", poll, answer)
	}
	for _, r := range records {
		values = append(values, r.Value)
	}
	return values
}

func (c restClient) polls(want ...int) {
	c.Helper()
	c.match("a poll", fmt.Sprint(c.numbers(longPoll)), fmt.Sprint(want))
}

const firstOfT = `{"partitions":[{"topic":"t","partition":0}]}`

func offsetInT(offset int) string {
	return fmt.Sprintf(`{"offsets":[{"topic":"t","partition":0,"offset":%d,"metadata":""}]}`, offset)
}

func TestRESTInstancesCommitOnlyWhatTheClientConfirms(t *testing.T) {
	withREST(t, func(a, b restClient) {
		a.post("t", 0, "0 1 2")
		manual := a.instance("g", "i", `"format":"json","auto.commit.enable":"false"`)
		a.expect("POST /consumers/g", `{"name":"i"}`, restError(40902, ""))
		a.expect("POST /consumers/g", `{"format":"xml"}`, restError(42204, "*xml"))
		b.expect("GET /consumers/g/instances/i/records", "", restError(40403, ""))
		manual.expect("POST /subscription", `{"topics":["t"]}`, "204")
		manual.polls(0, 1, 2)
		manual.polls()
		manual.expect("GET /offsets", firstOfT, `200 {"offsets":[]}`)
		manual.expect("POST /offsets", "", "200 []")
		manual.expect("GET /offsets", firstOfT, "200 "+offsetInT(3))
		manual.expect("POST /offsets", offsetInT(0), "200 []") // of the last record that was processed
		manual.expect("DELETE ", "", "204")
		manual.expect(longPoll, "", restError(40403, ""))

		abandoned := b.instance("g", "i", `"format":"json"`)
		abandoned.expect("POST /subscription", `{"topics":["t"]}`, "204")
		abandoned.polls(1, 2)
		abandoned.expect("GET /offsets", firstOfT, "200 "+offsetInT(1))
		a.post("t", 0, "3")
		abandoned.polls(3)
		time.Sleep(5*time.Minute + 5*time.Second)
		abandoned.expect(longPoll, "", restError(40403, ""))

		for _, want := range [][]int{{3}, nil} {
			deleted := a.instance("g", "i", `"format":"json"`)
			deleted.expect("POST /subscription", `{"topics":["t"]}`, "204")
			deleted.polls(want...)
			deleted.expect("DELETE ", "", "204")
		}
	})
}

func TestRESTInstancesStopAtAnUndecodableValueUntilTheySeek(t *testing.T) {
	withREST(t, func(a, _ restClient) {
		a.post("t", 0, "0 text 2")
		in := a.instance("g", "i", `"format":"json"`)
		in.expect(longPoll, "", restError(40903, ""))
		in.expect("POST /positions", offsetInT(2), restError(40903, ""))
		in.expect("POST /assignments", firstOfT, "204")
		in.expect("GET /assignments", "", "200 "+firstOfT)
		in.expect("POST /subscription", `{"topics":["t"]}`, restError(40903, ""))
		in.with("Accept", "application/vnd.kafka.avro.v2+json").expect(longPoll, "", restError(40601, ""))
		in.polls(0)
		for range 2 {
			in.expect(longPoll, "", restError(50002, "The value at offset 1 of partition t-0"))
		}
		in.expect("POST /positions", offsetInT(2), "204")
		in.polls(2)
		in.expect("POST /positions/beginning", firstOfT, "204")
		in.polls(0)
		in.expect("POST /positions/end", firstOfT, "204")
		a.expect("POST /topics/t/records?key=text", "3", "200 *")
		in.expect(longPoll, "", `200 [{"topic":"t","key":"text","value":3,"partition":0,"offset":3}]`)
	})
}

func TestRESTPatternsMatchWholeNamesAndNewTopics(t *testing.T) {
	withREST(t, func(a, b restClient) {
		a.post("logs-a", 0, "1")
		a.post("old-logs-a", 0, "2")
		in := b.instance("g", "i", `"format":"json"`)
		in.expect("POST /subscription", `{"topic_pattern":"("}`, restError(422, ""))
		in.expect("POST /subscription", `{"topic_pattern":"logs-.+"}`, "204")
		in.polls(1)
		a.post("logs-b", 0, "3")
		in.polls(3)
		in.expect("GET /subscription", "", `200 {"topics":["logs-a","logs-b"]}`)
		in.expect("DELETE /subscription", "", "204")
		in.expect("GET /assignments", "", `200 {"partitions":[]}`)
	})
}

func TestRESTMembersHandOverPartitionsWithoutLossOrRepetition(t *testing.T) {
	withREST(t, func(a, b restClient) {
		a.create("t", 4)
		var want, ofFirst, ofSecond []int
		for i := range 80 {
			a.post("t", i%4, fmt.Sprint(i))
			want = append(want, i)
		}
		first, second := a.instance("g", "i", `"format":"json"`), b.instance("g", "i", `"format":"json"`)
		first.expect("POST /subscription", `{"topics":["t"]}`, "204")
		for round := range 30 {
			ofFirst = append(ofFirst, first.numbers("GET /records?max_bytes=1")...)
			if round == 15 {
				second.expect("POST /subscription", `{"topics":["t"]}`, "204")
			} else if round > 15 {
				ofSecond = append(ofSecond, second.numbers("GET /records?max_bytes=1")...)
			}
			time.Sleep(time.Second)
		}
		if len(ofFirst) == 0 || len(ofSecond) == 0 {
			a.Errorf("the members do not share the topic: %v and %v", ofFirst, ofSecond)
		}
		first.expect("DELETE ", "", "204")
		for more := second.numbers(longPoll); len(more) > 0; more = second.numbers(longPoll) {
			ofSecond = append(ofSecond, more...)
		}
		got := slices.Concat(ofFirst, ofSecond)
		slices.Sort(got)
		a.match("all polls", fmt.Sprint(got), fmt.Sprint(want))
	})
}

// follow opens an event stream of the topic t. next checks an event's name and data, and returns its id. The end of the
// stream is the event "".
func (c restClient) follow(query, lastID string) (next func(want string) (id string)) {
	c.Helper()
	resp := c.with("Accept", "text/event-stream", "Last-Event-ID", lastID).open("GET /topics/t/records?"+query, nil)
	c.Cleanup(func() { resp.Body.Close() })
	c.match("a stream", resp.Status+" "+resp.Header.Get("Content-Type"), "200 OK text/event-stream")
	lines := bufio.NewScanner(resp.Body)
	lines.Buffer(nil, 1<<20)
	return func(want string) string {
		c.Helper()
		fields := map[string]string{}
		for lines.Scan() && lines.Text() != "" {
			name, value, _ := strings.Cut(lines.Text(), ": ")
			fields[name] = value
		}
		c.check(lines.Err())
		c.match("an event", strings.TrimSpace(fields["event"]+" "+fields["data"]), want)
		return fields["id"]
	}
}

func TestRESTEventsResumeOnAnyNodeAndFindNewPartitions(t *testing.T) {
	withREST(t, func(a, b restClient) {
		a.post("t", 0, "old")
		live := a.follow("", "")
		begun := live(`position {"offsets":[1]}`)
		a.post("t", 0, "a")
		afterA := live(`{*"value":"a"}`)
		resumed := b.follow("limit=1", begun)
		resumed(`position {"offsets":[1]}`)
		resumed(`{*"value":"a"}`)
		resumed("")

		a.answered(a.admin.UpdatePartitions(a.Context(), 2, "t"))
		a.post("t", 1, "b")
		afterB := live(`{*"value":"b"}`)
		resumed = b.follow("from=start", afterA) // a browser repeats its first URL
		resumed(`position {"offsets":[2,0]}`)
		b.match("the id on another node", resumed(`{*"value":"b"}`), afterB)
		b.follow("", afterB)(`position {"offsets":[2,1]}`)
	})
}

func TestRESTEventsReportDeletedRecordsAndARecreatedTopic(t *testing.T) {
	withREST(t, func(a, b restClient) {
		a.post("t", 0, "a b c")
		begun := a.follow("from=start", "")(`position {"offsets":[0]}`)
		a.answered(a.admin.DeleteRecords(a.Context(), kadm.OffsetsList{{Topic: "t", At: 2}}.Offsets()))
		next := b.follow("", begun)
		next(`position {"offsets":[0]}`)
		afterGap := next(`gap {"from":0,"partition":0,"to":2}`)
		last := next(`{*"value":"c"}`)
		a.follow("", afterGap)(`position {"offsets":[2]}`)

		a.answered(a.admin.DeleteTopic(a.Context(), "t"))
		a.create("t", 1)
		a.post("t", 0, "d e f g")
		next(`problem {"error_code":40401,*`)
		next("")
		b.with("Accept", "text/event-stream", "Last-Event-ID", last).
			expect("GET /topics/t/records", "", restError(40903, "*created again"))
	})
}
