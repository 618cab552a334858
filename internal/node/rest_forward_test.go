package node

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"ottla/log/vfs"
	"ottla/protocol/config"
	"ottla/protocol/memnet"
	"ottla/protocol/sasl"
)

const balancer = "balancer.invalid"

// behindBalancer returns a client whose requests seem to have passed a load balancer.
func (c restClient) behindBalancer() restClient { return c.with("X-Forwarded-Host", balancer) }

// through returns a client for the same instance at another node.
func (c restClient) through(node restClient) restClient {
	_, path, _ := strings.Cut(c.url, "/rest")
	c.url = node.url + path
	return c
}

func TestRESTServesAnInstanceThroughEveryNode(t *testing.T) {
	withREST(t, func(a, b restClient) {
		a, b = a.behindBalancer(), b.behindBalancer()
		a.post("t", 0, "0 1")
		own := a.instance("g", "i%", `"format":"json"`)
		other := own.through(b)
		b.expect("POST /consumers/g", `{"name":"i%"}`, restError(40902, ""))
		other.expect("POST /subscription", `{"topic":["t"]}`, restError(422, "*topic"))
		other.expect("POST /subscription", `{"topics":["t"]}`, "204")
		other.with("Accept", "application/vnd.kafka.avro.v2+json").expect(longPoll, "", restError(40601, ""))
		other.polls(0, 1)
		a.post("t", 0, "2")
		own.polls(2)
		other.expect("GET /offsets", firstOfT, "200 "+offsetInT(2))
		other.expect("DELETE ", "", "204")
		for _, in := range []restClient{own, other} {
			in.expect(longPoll, "", restError(40403, ""))
		}
		b.instance("g", "i%", `"format":"json"`)
	})
}

func TestRESTReturnsTheRecordsOfAnAbandonedForwardedPollAgain(t *testing.T) {
	withREST(t, func(a, b restClient) {
		a.post("t", 0, "0 1")
		own := a.behindBalancer().instance("g", "i", `"format":"json","fetch.min.bytes":1000`)
		own.expect("POST /assignments", firstOfT, "204")
		impatient := *b.http
		impatient.Timeout = 5 * time.Second
		poll, err := http.NewRequest("GET", own.through(b).url+"/records?timeout=20000", nil)
		a.check(err)
		poll.Header.Set("X-Forwarded-Host", balancer)
		if resp, err := impatient.Do(poll); err == nil {
			resp.Body.Close()
			t.Fatal("the poll has not waited for fetch.min.bytes")
		}
		own.polls(0, 1)
	})
}

func TestRESTNamesTheProxysPrefixInTheBaseURI(t *testing.T) {
	withREST(t, func(a, _ restClient) {
		a.with("X-Forwarded-Host", "example.com", "X-Forwarded-Prefix", "/kafka/").expect("POST /consumers/g",
			`{"name":"i"}`, `200 {"base_uri":"http://example.com/kafka/rest/consumers/g/instances/i",*`)
		a.expect("DELETE /consumers/g/instances/i", "", "204")
	})
	c := startWithHTTP(t, map[string]string{"ottla.rest.advertised.url": "https://example.com/kafka/"})
	c.expect("POST /consumers/g", `{"name":"i"}`, `200 {"base_uri":"https://example.com/kafka/consumers/g/instances/i",*`)
}

func TestRESTClosesTheNamesakeOnANodeThatComesBack(t *testing.T) {
	inStorageCluster(t, func(c storageTestCluster) {
		nodes := c.startWithRoles()
		a, b := c.serveREST(0, nodes[0]).behindBalancer(), c.serveREST(1, nodes[1]).behindBalancer()
		a.create("t", 1)
		old := a.instance("g", "i", `"format":"json"`)
		old.expect("POST /subscription", `{"topics":["t"]}`, "204")
		c.network.Cut(lagHost(0), lagHost(1))
		b.instance("g", "i", `"format":"json"`)
		c.network.Heal(lagHost(0), lagHost(1))
		time.Sleep(time.Minute)
		old.expect("GET /subscription", "", `200 {"topics":[]}`) // of the new instance
	})
}

func TestRESTKeepsNamesakesAtDifferentURLsApart(t *testing.T) {
	withREST(t, func(a, b restClient) {
		first := a.instance("g", "i", `"format":"json"`)
		first.expect("POST /subscription", `{"topics":["t"]}`, "204")
		first.through(b).expect("DELETE ", "", restError(40403, "*base_uri"))
		second := b.behindBalancer().instance("g", "i", `"format":"json"`)
		time.Sleep(5 * time.Second)
		first.expect("GET /subscription", "", `200 {"topics":["t"]}`)
		second.through(a).expect("GET /subscription", "", `200 {"topics":[]}`)
		first.with("X-Forwarded-Host", "alias.invalid").expect("DELETE ", "", "204") // as its own node takes any URL
		first.expect("GET /subscription", "", restError(40403, ""))

		_, path, _ := strings.Cut(a.call("POST /consumers/g", ""), "/rest")
		unnamed, _, _ := strings.Cut(path, `"`)
		b.expect("DELETE "+unnamed, "", "204")
	})
}

// startTwoWithHTTP starts two brokers that serve their own HTTP addresses, on loopback.
func startTwoWithHTTP(t *testing.T, withLogins bool) (a, b restClient) {
	c := storageTestCluster{T: t, network: memnet.New()}
	start := func(i int, join ...string) restClient {
		properties := map[string]string{"listeners": "PLAINTEXT://" + lagHost(i) + ":9092", "offsets.topic.num.partitions": "1"}
		if withLogins {
			properties["listeners"] += ",SASL_PLAINTEXT://" + lagHost(i) + ":9093"
			properties["sasl.enabled.mechanisms"] = sasl.ScramSHA256
			properties[config.AuthorizerClass], properties[config.SuperUsers] = config.StandardAuthorizer, "User:ANONYMOUS"
		}
		n, err := Start(t.Context(), Config{
			Data: "/data", FS: vfs.NewMem(), HTTP: "127.0.0.1:0", Properties: properties, Join: join,
			Secret: strings.Repeat("secret", 8), Logger: slog.New(slog.DiscardHandler), DialFunc: c.network.Host(lagHost(i)),
			ListenFunc: func(_ context.Context, _, address string) (net.Listener, error) { return c.network.Listen(address) },
		})
		c.check(err)
		t.Cleanup(func() { c.stop(n) })
		return restClient{
			storageTestCluster: c, url: "http://" + n.http.listener.Addr().String() + "/rest",
			http: &http.Client{Timeout: time.Minute}, admin: kadm.NewClient(c.client()),
		}
	}
	return start(0), start(1, lagHost(0)+":9092")
}

func TestRESTLetsEachNodesLocalClientUseTheSameName(t *testing.T) {
	a, b := startTwoWithHTTP(t, false)
	address := strings.TrimSuffix(strings.TrimPrefix(a.url, "http://"), "/rest")
	for _, node := range []restClient{a, b} { // as if both had this address on their machines
		node.with("Host", address).expect("POST /consumers/g", `{"name":"i"}`, "200 *")
	}
}

// await repeats a request until it gets a status, because a node learns of a change after the controller.
func (c restClient) await(request, status string) {
	for !strings.HasPrefix(c.call(request, ""), status) {
	}
}

func TestRESTForwardsOnlyWhatTheLoginAndTheACLsAllow(t *testing.T) {
	a, b := startTwoWithHTTP(t, true)
	a, b = a.behindBalancer(), b.behindBalancer()
	a.create("t", 1)
	for _, user := range []string{"ann", "bob"} {
		a.answered(a.admin.CreateACLs(t.Context(), allowing(user, kadm.OpRead, kadm.OpWrite).Topics("t")))
		a.answered(a.admin.CreateACLs(t.Context(), allowing(user, kadm.OpRead).Groups("g")))
	}
	a.answered(a.admin.AlterUserSCRAMs(t.Context(), nil, []kadm.UpsertSCRAM{login("ann"), login("bob")}))
	for _, node := range []restClient{a, b} {
		node.as("bob", "password").await("GET /topics", "200")
	}
	bob := a.as("bob", "password")
	bob.post("t", 0, "1")
	own := a.as("ann", "password").instance("g", "i", `"format":"json"`)
	in := own.through(b)
	in.expect("POST /assignments", firstOfT, "204")
	for _, request := range []string{longPoll, "DELETE "} {
		in.as("bob", "password").expect(request, "", restError(40403, ""))
		in.as("ann", "wrong").expect(request, "", restError(40101, ""))
	}
	in.polls(1)

	// The forwarding node has seen each change, so the owner must not answer without it.
	ann := b.as("ann", "password")
	topicRight, groupRight := allowing("ann", kadm.OpRead).Topics("t"), allowing("ann", kadm.OpRead).Groups("g")
	a.answered(a.admin.DeleteACLs(t.Context(), topicRight))
	ann.await("GET /topics/t/records", "403")
	bob.post("t", 0, "2")
	in.expect(longPoll, "", restError(40301, ""))
	a.answered(a.admin.CreateACLs(t.Context(), topicRight))
	ann.await("GET /topics/t/records", "200")
	a.answered(a.admin.DeleteACLs(t.Context(), groupRight))
	in.await("GET /assignments", "403")
	in.expect(longPoll, "", restError(40301, "*group"))
	a.answered(a.admin.CreateACLs(t.Context(), groupRight))
	in.await("GET /assignments", "200")
	in.polls(2)

	var poll sync.WaitGroup
	poll.Go(func() { in.expect(longPoll, "", restError(40101, "")) }) // also if it arrives after the deletion
	ann.expect("GET /topics", "", "200 *")
	a.answered(a.admin.AlterUserSCRAMs(t.Context(), []kadm.DeleteSCRAM{{User: "ann", Mechanism: kadm.ScramSha256}}, nil))
	ann.await("GET /topics", "401")
	bob.post("t", 0, "3")
	poll.Wait()
}

// withThreeRESTNodes has a topic t with two partitions and three replicas. isolate cuts the third node off, or heals it.
func withThreeRESTNodes(t *testing.T, test func(a, third restClient, isolate func(bool))) {
	inStorageCluster(t, func(c storageTestCluster) {
		c.properties = map[string]string{"offsets.topic.num.partitions": "1"}
		first, _, third := c.start(0, ""), c.start(1, ""), c.start(2, "")
		time.Sleep(15 * time.Second)
		a := c.serveREST(0, first).behindBalancer()
		c.answered(a.admin.CreateTopic(c.Context(), 2, 3, nil, "t"))
		test(a, c.serveREST(2, third).behindBalancer(), func(cut bool) {
			for i := range 2 {
				if cut {
					c.network.Cut(lagHost(i), lagHost(2))
				} else {
					c.network.Heal(lagHost(i), lagHost(2))
				}
			}
		})
	})
}

func TestRESTGoesOnWithoutTheSilentOwnerOfAnInstance(t *testing.T) {
	withThreeRESTNodes(t, func(a, third restClient, isolate func(bool)) {
		old := third.instance("g", "old", `"format":"json"`).through(a)
		old.expect("POST /subscription", `{"topics":["t"]}`, "204")
		var poll sync.WaitGroup
		poll.Go(func() {
			begun := time.Now()
			old.expect(longPoll, "", restError(50003, "*broker 3"))
			if waited := time.Since(begun); waited > 30*time.Second {
				a.Errorf("the poll has waited %v for a fenced broker", waited)
			}
		})
		time.Sleep(time.Second)
		isolate(true)
		old.expect("GET /subscription", "", restError(50003, "*broker 3")) // it may only be slow
		poll.Wait()
		old.expect("GET /subscription", "", restError(40403, ""))

		in := a.instance("g", "new", `"format":"json"`)
		in.expect("POST /subscription", `{"topics":["t"]}`, "204")
		time.Sleep(time.Minute)
		isolate(false)
		time.Sleep(time.Minute) // in which the abandoned instance must not take a partition
		a.post("t", 0, "0")
		a.post("t", 1, "1")
		got := slices.Concat(in.numbers(longPoll), in.numbers(longPoll))
		slices.Sort(got)
		a.match("the new instance's records", fmt.Sprint(got), "[0 1]")

		old.expect("GET /records", "", "200 *") // a client that has stayed joins again
		time.Sleep(15 * time.Second)
		old.expect("GET /assignments", "", `200 {"partitions":[{*`)
	})
}

func TestRESTLosesNoRecordWithASilentForwardingNode(t *testing.T) {
	withThreeRESTNodes(t, func(a, third restClient, isolate func(bool)) {
		own := a.instance("g", "i", `"format":"json","fetch.min.bytes":1000`)
		own.expect("POST /assignments", firstOfT, "204")
		a.post("t", 0, "0 1")
		var poll sync.WaitGroup
		poll.Go(func() { own.through(third).expect("GET /records?timeout=5000", "", restError(50003, "")) })
		time.Sleep(time.Second)
		isolate(true)
		poll.Wait()
		own.polls(0, 1)
		isolate(false)
		time.Sleep(30 * time.Second)
	})
}

func TestRESTTakesTheCommitOfAnInstanceThatItsGroupHasRemoved(t *testing.T) {
	withThreeRESTNodes(t, func(a, third restClient, isolate func(bool)) {
		in := third.instance("g", "i", `"format":"json"`)
		in.expect("POST /subscription", `{"topics":["t"]}`, "204")
		a.post("t", 0, "0")
		a.match("the records", fmt.Sprint(in.numbers(longPoll)), "[0]")
		isolate(true)
		time.Sleep(time.Minute)
		isolate(false)
		time.Sleep(time.Minute)
		in.expect("POST /offsets", `{"offsets":[{"topic":"t","partition":0,"offset":0}]}`, "200*")
	})
}
