package node

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"ottla/internal/httpserver"
	"ottla/internal/rest"
)

// restClient sends requests to the REST API of one node.
type restClient struct {
	storageTestCluster
	http    *http.Client
	url     string
	headers []string // names and values
	admin   *kadm.Client
	logged  *heard // set by startWithHTTP
}

// serveREST gives a node a gateway on the simulated network, because its own HTTP address is always a real socket.
func (c storageTestCluster) serveREST(i int, n *Node) restClient {
	l, err := c.network.Listen(lagHost(i) + ":9080")
	c.check(err)
	synctest.Wait()
	h, g, cluster := &n.host.HTTP, &rest.Gateway{Host: n.host}, consoleCluster{n.host, n.listeners}
	h.Policy = func(bool, string) httpserver.Policy { return httpserver.Policy{Chosen: true, Anonymous: true} }
	server := &http.Server{Handler: http.HandlerFunc(g.Route().Handler)}
	h.Addr, h.Server = l.Addr(), httpserver.New(server.Handler, n.registry.MaxConnections)
	opened := g.Open(cluster.Seeds, cluster.dialAs)
	c.check(opened.Start(c.Context()))
	go func() { _ = server.Serve(l) }() // always ErrServerClosed
	c.Cleanup(func() {
		c.check(server.Close())
		time.Sleep(2 * time.Second) // Drain waits for requests at a mutex, which would stop the bubble's clock
		c.check(opened.Drain(context.Background()))
	})
	return restClient{
		storageTestCluster: c, url: "http://" + l.Addr().String() + "/rest", admin: kadm.NewClient(c.client()),
		http: &http.Client{Transport: &http.Transport{DialContext: c.network.Dial}, Timeout: 2 * time.Minute},
	}
}

// withREST runs a test with a client for each of two brokers.
func withREST(t *testing.T, test func(a, b restClient)) {
	inStorageCluster(t, func(c storageTestCluster) {
		c.properties = map[string]string{"num.partitions": "1", "offsets.topic.num.partitions": "2"}
		first, second := c.start(0, ""), c.start(1, "")
		test(c.serveREST(0, first), c.serveREST(1, second))
	})
}

func (c restClient) with(headers ...string) restClient {
	c.headers = slices.Concat(c.headers, headers)
	return c
}

func (c restClient) in(format string) restClient {
	return c.with("Content-Type", "application/vnd.kafka."+format+".v2+json")
}

// open takes a request such as "GET /topics".
func (c restClient) open(request string, body io.Reader) *http.Response {
	c.Helper()
	method, path, _ := strings.Cut(request, " ")
	r, err := http.NewRequest(method, c.url+path, body)
	c.check(err)
	for pair := range slices.Chunk(c.headers, 2) {
		r.Header.Set(pair[0], pair[1])
	}
	r.Host = r.Header.Get("Host")
	resp, err := c.http.Do(r)
	c.check(err)
	return resp
}

// call returns the status, a blank and the body.
func (c restClient) call(request, body string) string {
	c.Helper()
	resp := c.open(request, strings.NewReader(body))
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	c.check(err)
	return strings.TrimSpace(fmt.Sprintf("%d %s", resp.StatusCode, text))
}

// match compares a whole text with want, where * stands for any text within a line.
func (c restClient) match(what, got, want string) {
	c.Helper()
	if !regexp.MustCompile("^" + strings.ReplaceAll(regexp.QuoteMeta(want), `\*`, ".*") + "$").MatchString(got) {
		c.Errorf("%.200s %q:\n got %.1500s\nwant %s", what, c.headers, got, want)
	}
}

func (c restClient) expect(request, body, want string) {
	c.Helper()
	c.match(request+" "+body, c.call(request, body), want)
}

// create takes no config, or a name and a value.
func (c restClient) create(topic string, partitions int32, setting ...string) {
	c.Helper()
	configs := map[string]*string{}
	if len(setting) > 0 {
		configs[setting[0]] = &setting[1]
	}
	c.answered(c.admin.CreateTopic(c.Context(), partitions, 1, configs, topic))
}

// post writes each of the words as a record.
func (c restClient) post(topic string, partition int, words string) {
	c.Helper()
	for word := range strings.FieldsSeq(words) {
		c.expect(fmt.Sprintf("POST /topics/%s/records?partition=%d", topic, partition), word, "200 *")
	}
}

// valueLines is the pattern of a plain read that returns just these values.
func valueLines(values ...string) string {
	return `200 *"value":` + strings.Join(values, "}\n"+`*"value":`) + "}"
}

// restError is the pattern of an error whose message begins with text.
func restError(code int, text string) string {
	return fmt.Sprintf(`%.3s {"error_code":%d,"message":"%s*`, fmt.Sprint(code), code, text)
}

func TestRESTSplitsAPlainBodyOnlyIfItIsJSON(t *testing.T) {
	withREST(t, func(a, b restClient) {
		const form = "application/x-www-form-urlencoded" // curl's default
		for i, row := range []struct{ mediaType, body, want string }{
			{form, "a=b&c+d", valueLines(`"a=b&c+d"`)},
			{form, "1\n2", valueLines(`"1\n2"`)},
			{form, "{braces}", valueLines(`"{braces}"`)},
			{form, "{\"a\":\n1}\n{\"a\":2}{}", valueLines(`{"a":1}`, `{"a":2}`, `{}`)},
			{"application/x-ndjson", "1\n[2]\n", valueLines(`"1"`, `[2]`)},
			{"application/octet-stream", "{}{}", valueLines(`"{}{}"`)},
			{"application/octet-stream", "\xff\x00", valueLines(`{"base64":"/wA="}`)},
			{"application/octet-stream", "", valueLines(`""`)},
		} {
			path := fmt.Sprintf("/topics/new%d/records", i)
			a.with("Content-Type", row.mediaType).expect("POST "+path, row.body, `200 {"offsets":[{*"offset":0,*`)
			b.expect("GET "+path, "", row.want)
		}
	})
}

func TestRESTHasConfluentsCodesForAMissingTopic(t *testing.T) {
	withREST(t, func(a, _ restClient) {
		a.expect("GET /topics/t", "", restError(40403, "Topic t not found"))
		a.expect("GET /topics/t/partitions", "", restError(40401, "Topic t not found"))
	})
}

func TestRESTReadsTheChosenPartOfATopic(t *testing.T) {
	withREST(t, func(a, b restClient) {
		a.create("t", 2)
		a.post("t", 1, "a b")
		time.Sleep(10 * time.Second)
		between := time.Now().UTC().Format(time.RFC3339)
		a.expect("POST /topics/t/records?partition=1&key=k", "c", `200 {"offsets":[{"partition":1,"offset":2,*`)
		const last = `200 {"topic":"t","partition":1,"offset":2,"timestamp":"2000-*Z","key":"k","value":"c"}`
		for query, want := range map[string]string{
			"": valueLines(`"a"`, `"b"`, `"c"`), "from=start&limit=1": valueLines(`"a"`),
			"from=2": last, "from=-1": last, "from=5s": last, "from=" + between: last,
			"from=2000-01-01T02:00:00+02:00&limit=1": valueLines(`"a"`), "from=@2026": restError(400, "*10 digits"),
			"from=end": "200", "from=99": "200", "from=2001-01-01T00:00:00Z": "200", "partition=0": "200",
			"partition=2": restError(40402, ""), "from=soon": restError(400, "*soon"),
			"limit=0": restError(400, "*limit"), "form=end": restError(400, "*form"),
		} {
			b.expect("GET /topics/t/records?"+query, "", want)
		}
		for path, want := range map[string]string{
			"/topics":                        `200 ["t"]`,
			"/brokers":                       `200 {"brokers":[1,2]}`,
			"//topics/t/":                    `200 {"configs":{*"cleanup.policy":"delete"*},"name":"t","partitions":[*`,
			"/topics/t/partitions/1":         `200 {"leader":*,"partition":1,"replicas":[{*"in_sync":true*`,
			"/topics/t/partitions/1/offsets": `200 {"beginning_offset":0,"end_offset":3}`,
			"/topics/absent/records":         restError(40401, ""),
			"/consumers/g":                   restError(405, "*POST"),
			"/v3/clusters/c/acls":            restError(404, ""),
		} {
			b.expect("GET "+path, "", want)
		}
	})
}
