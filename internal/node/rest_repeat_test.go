package node

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/controller/image"
	"ottla/internal/base/async"
	"ottla/protocol"
)

// ledBy returns a partition of the topic t.
func ledBy(n *Node, leader protocol.BrokerID) int {
	partitions := n.metadata.Image().Topic("t").Partitions
	return slices.IndexFunc(partitions, func(p image.Partition) bool { return p.Leader == leader })
}

func recordsFor(value string, partitions ...int) string {
	var records []string
	for _, p := range partitions {
		records = append(records, fmt.Sprintf(`{"partition":%d,"value":%s}`, p, value))
	}
	return `{"records":[` + strings.Join(records, ",") + "]}"
}

func (c restClient) wantEnd(partition, offset int) {
	c.Helper()
	c.expect(fmt.Sprintf("GET /topics/t/partitions/%d/offsets", partition), "", fmt.Sprintf(`200 *"end_offset":%d}`, offset))
}

func TestRESTWritesNothingBesideAPartitionUnderMinISR(t *testing.T) {
	inStorageCluster(t, func(c storageTestCluster) {
		first, _, third := c.start(0, ""), c.start(1, ""), c.start(2, "")
		time.Sleep(15 * time.Second)
		a := c.serveREST(0, first).in("json")
		c.answered(a.admin.CreateTopic(c.Context(), 3, 2, map[string]*string{"min.insync.replicas": new("2")}, "t"))
		c.stop(third)
		time.Sleep(15 * time.Second)
		a.expect("POST /topics/t", recordsFor("1", 0, 1, 2), restError(50003, "*min.insync.replicas*0 of 3"))
		a.expect("GET /topics/t/records", "", "200")
	})
}

func TestRESTWritesNothingAgainWhileALeaderIsUnreachable(t *testing.T) {
	inStorageCluster(t, func(c storageTestCluster) {
		nodes := c.startWithRoles()
		a := c.serveREST(0, nodes[0]).in("json")
		a.create("t", 2)
		time.Sleep(time.Second)
		near, far := ledBy(nodes[0], 1), ledBy(nodes[0], 2)
		body := recordsFor("1", near, far)
		c.network.Cut(lagHost(0), lagHost(1))
		a.expect("POST /topics/t", body, restError(50003, "*1 of 2"))
		for range 3 {
			a.expect("POST /topics/t", body, restError(50003, "*does not answer*0 of 2"))
		}
		a.wantEnd(near, 1)
		c.network.Heal(lagHost(0), lagHost(1))
		a.expect("POST /topics/t", body, "200 *")
		a.wantEnd(near, 2)
	})
}

func TestRESTAppendsNothingAgainWhileALeaderCannotCommit(t *testing.T) {
	inStorageCluster(t, func(c storageTestCluster) {
		c.properties = map[string]string{"replica.lag.time.max.ms": "600000"}
		first, _, _ := c.start(0, ""), c.start(1, ""), c.start(2, "")
		time.Sleep(15 * time.Second)
		a := c.serveREST(0, first).in("json")
		c.answered(a.admin.CreateTopic(c.Context(), 3, 3, nil, "t"))
		time.Sleep(time.Second)
		led := ledBy(first, 1)
		a.expect("POST /topics/t", recordsFor("0", led), "200 *")
		c.network.Cut(lagHost(0), lagHost(1))
		c.network.Cut(lagHost(0), lagHost(2))
		c.network.Cut(lagHost(1), lagHost(2)) // so that there is no new leader
		a.expect("POST /topics/t", recordsFor("1", led), restError(50003, "*may have been written"))
		for range 3 {
			answer := a.call("POST /topics/t", recordsFor("1", led))
			if !strings.HasPrefix(answer, "500") || strings.Contains(answer, "may have been") {
				t.Errorf("a repetition must fail without a write: %s", answer)
			}
		}
		c.network.Heal(lagHost(0), lagHost(1))
		c.network.Heal(lagHost(0), lagHost(2))
		c.network.Heal(lagHost(1), lagHost(2))
		time.Sleep(time.Minute)
		a.expect("POST /topics/t", recordsFor("1", led), "200 *")
	})
}

func TestRESTWritesNothingForAClientThatLeavesDuringAnOutage(t *testing.T) {
	inStorageCluster(t, func(c storageTestCluster) {
		first, _, third := c.start(0, ""), c.start(1, ""), c.start(2, "")
		time.Sleep(15 * time.Second)
		a := c.serveREST(0, first).in("json")
		a.create("t", 3)
		time.Sleep(time.Second)
		offline := ledBy(first, 3)
		c.stop(third)
		time.Sleep(15 * time.Second)
		impatient := *a.http
		impatient.Timeout = 2 * time.Second
		for _, body := range []string{recordsFor("1", 0, 1, 2), recordsFor("1", offline)} {
			resp, err := impatient.Post(a.url+"/topics/t", "application/vnd.kafka.json.v2+json", strings.NewReader(body))
			if err == nil {
				resp.Body.Close()
				t.Fatal("the request has not waited for the leader")
			}
		}
		c.start(2, "")
		time.Sleep(time.Minute)
		a.expect("GET /topics/t/records", "", "200")
	})
}

func TestRESTBeginsNoRequestThatItsQuotaWouldInterrupt(t *testing.T) {
	inStorageCluster(t, func(c storageTestCluster) {
		a := c.serveREST(0, c.start(0, "")).in("json")
		a.create("t", 3)
		a.expect("POST /topics/t", recordsFor("1", 0, 1, 2), "200 *")
		a.setQuota("producer_byte_rate", 1000)
		sized := func(bytes int) string { return `"` + strings.Repeat("x", bytes) + `"` }
		a.expect("POST /topics/t", recordsFor(sized(40_000), 0, 1), restError(413, "*quota*0 of 2"))
		a.expect("POST /topics/t", recordsFor(sized(25_000), 2), "200 *")
		a.expect("POST /topics/t", recordsFor(sized(15_000), 0, 1), restError(429, "*quota*0 of 2"))
		time.Sleep(time.Minute)
		a.expect("POST /topics/t", recordsFor(sized(15_000), 0, 1), "200 *")
		a.wantEnd(0, 2)
		a.wantEnd(1, 2)
	})
}

func TestRESTDividesAQuotaAmongWholeRequests(t *testing.T) {
	inStorageCluster(t, func(c storageTestCluster) {
		a := c.serveREST(0, c.start(0, "")).in("json")
		a.create("t", 6)
		all := []int{0, 1, 2, 3, 4, 5}
		a.expect("POST /topics/t", recordsFor("1", all...), "200 *")
		a.setQuota("producer_byte_rate", 1000)
		sized := func(bytes int) string { return `"` + strings.Repeat("x", bytes) + `"` }
		a.expect("POST /topics/t", recordsFor(sized(4500), all...), "200 *") // fits only with an idle user's burst
		time.Sleep(time.Minute)
		a.expect("POST /topics/t", recordsFor(sized(9000), 0, 1, 2, 3), "200 *") // takes longer than estimated
		time.Sleep(time.Minute)
		a.expect("POST /topics/t", recordsFor("1", 4, 5), "200 *")
		time.Sleep(time.Minute)
		statuses := async.Map(make([]int, 4), func(int) int {
			resp, err := a.http.Post(a.url+"/topics/t", "application/vnd.kafka.json.v2+json",
				strings.NewReader(recordsFor(sized(2000), all...)))
			a.check(err)
			resp.Body.Close()
			return resp.StatusCode
		})
		slices.Sort(statuses)
		if !slices.Equal(statuses, []int{200, 200, 429, 429}) {
			t.Errorf("the statuses are %v", statuses)
		}
		for _, p := range all {
			a.wantEnd(p, 5)
		}
	})
}

func TestRESTOnlySlowsAClientThatSendsOneRequestAtATime(t *testing.T) {
	inStorageCluster(t, func(c storageTestCluster) {
		a := c.serveREST(0, c.start(0, "")).in("json")
		a.create("t", 2)
		a.expect("POST /topics/t", recordsFor("1", 0, 1), "200 *")
		a.setQuota("producer_byte_rate", 200)
		for range 300 {
			a.expect("POST /topics/t", recordsFor("1", 0, 1), "200 *")
		}
	})
}

func TestRESTFinishesARequestThatAnotherClientsUseOfTheQuotaSlows(t *testing.T) {
	inStorageCluster(t, func(c storageTestCluster) {
		a := c.serveREST(0, c.start(0, "")).in("json")
		a.create("t", 4)
		a.expect("POST /topics/t", recordsFor("1", 0, 1, 2), "200 *")
		a.setQuota("producer_byte_rate", 1000)
		other := c.client(kgo.ClientID("ottla-rest"), kgo.RecordPartitioner(kgo.ManualPartitioner()),
			kgo.ProducerBatchCompression(kgo.NoCompression()))
		large := &kgo.Record{Topic: "t", Partition: 3, Value: make([]byte, 35_000)}
		c.check(other.ProduceSync(c.Context(), large).FirstErr())
		a.expect("POST /topics/t", recordsFor(`"`+strings.Repeat("x", 1000)+`"`, 0, 1, 2), "200 *")
		for p := range 3 {
			a.wantEnd(p, 2)
		}
	})
}
