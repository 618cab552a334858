package node

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/base/async"
)

func TestRESTGoesOnWithoutAStoppedBroker(t *testing.T) {
	inStorageCluster(t, func(c storageTestCluster) {
		c.properties = map[string]string{"offsets.topic.num.partitions": "3"}
		first, _, third := c.start(0, ""), c.start(1, ""), c.start(2, "")
		time.Sleep(15 * time.Second)
		a := c.serveREST(0, first)
		a.create("t", 3)
		on := map[int]int{} // from a broker to its partition
		for i, p := range first.metadata.Image().Topic("t").Partitions {
			on[int(p.Leader)] = i
		}
		var idle []restClient
		for _, group := range []string{"a", "b", "c"} { // one for each coordinator
			in := a.instance(group, "i", `"format":"json"`)
			in.expect("POST /subscription", `{"topics":["t"]}`, "204")
			idle = append(idle, in)
		}
		c.stop(third)
		time.Sleep(15 * time.Second)

		a.post("t", on[1], "1")
		late := a.instance("late", "i", `"format":"json"`)
		late.expect("POST /subscription", `{"topics":["t"]}`, "204")
		for _, in := range append(idle, late) {
			in.polls(1)
		}
		late.expect(longPoll, "", restError(50003, "*no leader"))
		answer := a.call(fmt.Sprint("POST /topics/t/records?partition=", on[3]), "2")
		if !strings.Contains(answer, "no leader") || strings.Contains(answer, "may have been") {
			t.Errorf("a record that was never sent: %s", answer)
		}
	})
}

func (c restClient) setQuota(key string, bytesPerSecond float64) {
	c.Helper()
	c.answered(c.admin.AlterClientQuotas(c.Context(), []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "client-id", Name: new("ottla-rest")}},
		Ops:    []kadm.AlterClientQuotaOp{{Key: key, Value: bytesPerSecond}},
	}}))
	time.Sleep(time.Second)
}

func TestRESTProducersOverTheirQuotaWaitOrAreRefused(t *testing.T) {
	withREST(t, func(a, _ restClient) {
		a.post("t", 0, "first") // a retry at a new leader would count for the quota
		a.setQuota("producer_byte_rate", 1000)
		begun := time.Now()
		a.post("t", 0, strings.Repeat("x", 20_000)+" "+strings.Repeat("x", 60_000))
		if waited := time.Since(begun); waited < 5*time.Second {
			a.Errorf("the second record has waited only %v", waited)
		}
		a.expect("POST /topics/t/records", "refused", restError(429, "*quota"))
		time.Sleep(80 * time.Second)
		a.expect("POST /topics/t/records", "next", `200 *"offset":3,*`)
	})
}

func TestRESTHoldsABurstToItsQuotaUntilThatIsRaised(t *testing.T) {
	withREST(t, func(a, _ restClient) {
		a.post("t", 0, "first")
		a.setQuota("producer_byte_rate", 1000)
		async.Times(10, func(int) { a.expect("POST /topics/t/records", strings.Repeat("x", 90_000), "*") })
		a.setQuota("producer_byte_rate", 1e9)
		a.expect("POST /topics/t/records", "next", `200 *"offset":2,*`)
	})
}

func TestRESTTellsAReaderOfItsQuota(t *testing.T) {
	withREST(t, func(a, _ restClient) {
		a.post("t", 0, strings.Repeat("x", 300_000))
		a.setQuota("consumer_byte_rate", 1000)
		a.expect("GET /topics/t/records", "", "200 *")
		a.expect("GET /topics/t/records", "", restError(429, "*quota"))
	})
}

func TestRESTClosesTheInstancesOfADeletedUser(t *testing.T) {
	withREST(t, func(a, _ restClient) {
		adm := kadm.NewClient(a.client())
		user := kadm.UpsertSCRAM{User: "ANONYMOUS", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "p"}
		altered, err := adm.AlterUserSCRAMs(a.Context(), nil, []kadm.UpsertSCRAM{user})
		a.check(errors.Join(err, altered.Error()))
		time.Sleep(2 * time.Second)
		in := a.instance("g", "i", `"format":"json"`)
		time.Sleep(2 * time.Second)
		in.expect("GET /subscription", "", "200 *")
		altered, err = adm.AlterUserSCRAMs(a.Context(), []kadm.DeleteSCRAM{{User: user.User, Mechanism: user.Mechanism}}, nil)
		a.check(errors.Join(err, altered.Error()))
		time.Sleep(2 * time.Second)
		in.expect("GET /subscription", "", restError(40403, ""))
	})
}

func TestRESTSmallPollsFetchABatchOnce(t *testing.T) {
	withREST(t, func(a, _ restClient) {
		a.with("Content-Type", "application/x-ndjson").expect("POST /topics/t/records", strings.Repeat("7\n", 500), "200 *")
		a.setQuota("consumer_byte_rate", 1000) // allows the batch about twice
		in := a.instance("g", "i", `"format":"json"`)
		in.expect("POST /assignments", firstOfT, "204")
		for i := range 20 {
			in.expect("GET /records?max_bytes=1", "", fmt.Sprintf(`200 [{*"offset":%d}]`, i))
		}
	})
}

func TestRESTSkipsAbortedRecordsAndStartsWithinAnOpenTransaction(t *testing.T) {
	withREST(t, func(a, b restClient) {
		a.post("t", 0, "0")
		cl, err := kgo.NewClient(append(a.client().Opts(), kgo.TransactionalID("x"), kgo.DefaultProduceTopic("t"))...)
		a.check(err)
		defer cl.Close()
		begin := func(first, second string) { // each value is its offset
			a.check(cl.BeginTransaction())
			a.check(cl.ProduceSync(a.Context(), kgo.StringRecord(first), kgo.StringRecord(second)).FirstErr())
		}
		begin("1", "2")
		a.post("t", 0, "3")
		b.expect("GET /topics/t/records", "", valueLines(`"0"`))
		inAborted := b.follow("from=2", "")
		inAborted(`position {"offsets":[2]}`)
		time.Sleep(time.Second)
		a.check(cl.EndTransaction(a.Context(), kgo.TryAbort))
		inAborted(`{*"value":"3"}`)

		begin("5", "6")
		inCommitted := b.follow("from=6", "")
		inCommitted(`position {"offsets":[6]}`)
		a.check(cl.EndTransaction(a.Context(), kgo.TryCommit))
		inCommitted(`{*"value":"6"}`)

		begin("8", "9")
		a.check(cl.EndTransaction(a.Context(), kgo.TryAbort))
		time.Sleep(time.Second)
		b.expect("GET /topics/t/records", "", valueLines(`"0"`, `"3"`, `"5"`, `"6"`))
		in := b.instance("g", "i", `"format":"json","isolation.level":"read_committed"`)
		in.expect("POST /assignments", firstOfT, "204")
		for _, want := range []string{"[0]", "[3]", "[5]", "[6]", "[]"} {
			in.match("a small poll", fmt.Sprint(in.numbers("GET /records?max_bytes=1")), want)
		}
		in.expect("GET /offsets", firstOfT, "200 "+offsetInT(11))
	})
}
