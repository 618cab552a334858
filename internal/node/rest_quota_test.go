package node

import (
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"ottla/internal/base/async"
)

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

func TestRESTAStreamNamesItsQuotaAndGoesOnWhenThatIsRaised(t *testing.T) {
	withREST(t, func(a, _ restClient) {
		a.post("t", 0, strings.Repeat("x", 300_000)+" second")
		a.setQuota("consumer_byte_rate", 1000)
		next := a.follow("from=start", "")
		next("position *")
		next(`{*"offset":0,*`)
		next("problem *quota, for another*")
		a.setQuota("consumer_byte_rate", 1e9)
		next(`{*"value":"second"}`)
		a.in("avro").expect("POST /topics/t", `{"value_schema":"\"int\"","records":[{"value":7}]}`, "200 *")
		next(`{*"value":7}`)
	})
}

func TestRESTAnInstanceNamesItsQuotaAndGoesOnWhenThatIsRaised(t *testing.T) {
	withREST(t, func(a, _ restClient) {
		a.post("t", 0, `"`+strings.Repeat("x", 300_000)+`" 2`)
		a.setQuota("consumer_byte_rate", 1000)
		in := a.instance("g", "i", `"format":"json"`)
		in.expect("POST /subscription", `{"topics":["t"]}`, "204")
		in.expect(longPoll, "", "200 *xxx*")
		in.expect("GET /records", "", restError(429, "*quota"))
		time.Sleep(time.Minute) // longer than the group's session timeout
		a.setQuota("consumer_byte_rate", 1e9)
		in.polls(2)
	})
}

// A request quota delays each request by up to a second, but no request has a duration in virtual time.
func TestRESTFindsTheOffsetsOfManyPartitionsWithFewRequests(t *testing.T) {
	inStorageCluster(t, func(c storageTestCluster) {
		n := c.start(0, "")
		a := c.serveREST(0, n)
		a.create("t", 50)
		a.post("t", 49, "1")
		a.expect("GET /topics/t/records", "", valueLines(`"1"`))
		in := a.instance("g", "i", `"format":"json"`)
		in.expect("POST /subscription", `{"topics":["t"]}`, "204")
		in.polls(1)
		in.expect("POST /positions/beginning", `{"partitions":[]}`, "204")
		in.polls(1)

		scrape := httptest.NewRecorder()
		n.metrics.handler().ServeHTTP(scrape, httptest.NewRequest("GET", "/metrics", nil))
		for _, api := range []string{"ListOffsets", "OffsetFetch"} {
			counter := regexp.MustCompile(`ottla_requests_total\{api="` + api + `",error="NONE"\} (\d+)`)
			if got := counter.FindStringSubmatch(scrape.Body.String()); got == nil || len(got[1]) > 1 {
				t.Errorf("got %q, want fewer than 10 %s requests", got, api)
			}
		}
	})
}
