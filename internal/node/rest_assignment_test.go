package node

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestRESTLatestMeansTheEndAtTheAssignment(t *testing.T) {
	withREST(t, func(a, _ restClient) {
		in := a.instance("g", "i", `"format":"json","auto.offset.reset":"latest"`)
		in.expect("POST /subscription", `{"topics":["t","u"]}`, "204")
		for i, topic := range []string{"t", "u", "u"} { // each is assigned while the record before is unconfirmed
			if i == 2 {
				a.answered(a.admin.DeleteTopic(a.Context(), topic))
			}
			a.create(topic, 1)
			time.Sleep(10 * time.Second)
			a.post(topic, 0, "1")
			in.polls(1)
		}
	})
}

// joinBusyMember returns a member with an unconfirmed record of both partitions of t, and one that waits for its share.
func (c restClient) joinBusyMember(config string) (busy, waiting restClient) {
	c.create("t", 2)
	c.post("t", 0, "1")
	c.post("t", 1, "1")
	busy, waiting = c.instance("g", "busy", config), c.instance("g", "waiting", config)
	busy.expect("POST /subscription", `{"topics":["t"]}`, "204")
	busy.polls(1, 1)
	waiting.expect("POST /subscription", `{"topics":["t"]}`, "204")
	waiting.polls()
	return busy, waiting
}

func TestRESTAnExplicitCommitReleasesPartitions(t *testing.T) {
	withREST(t, func(a, _ restClient) {
		busy, waiting := a.joinBusyMember(`"format":"json","auto.commit.enable":"false"`)
		busy.expect("POST /offsets", offsetInT(0), "200 []")
		waiting.polls()
		busy.expect("POST /offsets", `{"offsets":[{"topic":"t","partition":"1","offset":"0"}]}`, "200 []")
		waiting.polls()
		waiting.expect("GET /assignments", "", `200 {"partitions":[{*}]}`)
	})
}

func TestRESTSubscribingAgainKeepsPartitionsWithUnconfirmedRecords(t *testing.T) {
	withREST(t, func(a, _ restClient) {
		busy, waiting := a.joinBusyMember(`"format":"json"`)
		busy.expect("POST /subscription", `{"topics":["t"]}`, "204")
		busy.polls()
		waiting.polls()
		waiting.expect("GET /assignments", "", `200 {"partitions":[{*}]}`)
	})
}

func TestRESTAssigningConfirmsNothingAndUnsubscribingOutlastsARefusedCommit(t *testing.T) {
	withREST(t, func(a, _ restClient) {
		a.create("t", 2)
		a.post("t", 0, "1")
		in := a.instance("g", "i", `"format":"json"`)
		in.expect("POST /assignments", firstOfT, "204")
		in.polls(1)
		in.expect("POST /assignments", `{"partitions":[{"topic":"t","partition":0},{"topic":"t","partition":1}]}`, "204")
		in.expect("GET /offsets", firstOfT, "200 "+offsetInT(0))

		a.instance("g", "member", `"format":"json"`).expect("POST /subscription", `{"topics":["t"]}`, "204")
		in.expect("DELETE /subscription", "", restError(40903, "*has members"))
		in.expect("POST /subscription", `{"topics":["t"]}`, "204")
	})
}

func TestRESTSeeksToAnotherTimeInEachPartition(t *testing.T) {
	withREST(t, func(a, _ restClient) {
		a.create("t", 2)
		a.post("t", 0, "1")
		time.Sleep(time.Second)
		between := time.Now()
		a.post("t", 0, "2")
		a.post("t", 1, "3")
		in := a.instance("g", "i", `"format":"json"`)
		in.expect("POST /assignments", `{"partitions":[{"topic":"t","partition":0},{"topic":"t","partition":1}]}`, "204")
		at := func(partition int, when time.Time) string {
			return fmt.Sprintf(`{"topic":"t","partition":%d,"timestamp":%q}`, partition, when.Format(time.RFC3339Nano))
		}
		in.expect("POST /positions", `{"timestamps":[`+at(0, between)+","+at(1, between.Add(time.Hour))+"]}", "204")
		in.polls(2)
		a.post("t", 1, "4")
		in.polls(4)
	})
}

func TestRESTRefusesStringsThatNoKafkaRequestHolds(t *testing.T) {
	withREST(t, func(a, _ restClient) {
		a.post("t", 0, "1")
		in, long := a.instance("g", "i", `"format":"json"`), strings.Repeat("a", 1<<15)
		in.expect("POST /subscription", `{"topics":["`+long+`"]}`, restError(422, "*too long"))
		in.expect("POST /offsets", `{"offsets":[{"topic":"t","partition":0,"offset":0,"metadata":"`+long+`"}]}`,
			restError(422, "*metadata"))
	})
}
