package node

import (
	"context"
	"encoding/base64"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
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

// startWithHTTP starts a node that serves its own HTTP address, on loopback.
func startWithHTTP(t *testing.T, properties map[string]string) restClient {
	c := storageTestCluster{T: t, network: memnet.New()}
	logged := new(heard)
	config := quietly(Config{
		Data: "/data", FS: vfs.NewMem(), HTTP: "127.0.0.1:0", Properties: properties, DialFunc: c.network.Dial,
		ListenFunc: func(_ context.Context, _, address string) (net.Listener, error) { return c.network.Listen(address) },
	})
	config.Logger = slog.New(slog.NewTextHandler(logged, nil))
	n, err := Start(t.Context(), config)
	c.check(err)
	t.Cleanup(func() { c.stop(n) })
	return restClient{
		storageTestCluster: c, url: "http://" + n.http.listener.Addr().String() + "/rest",
		http: &http.Client{Timeout: time.Minute}, admin: kadm.NewClient(c.client()), logged: logged,
	}
}

func (c restClient) as(user, password string) restClient {
	return c.with("Authorization", "Basic "+base64.StdEncoding.EncodeToString([]byte(user+":"+password)))
}

// startWithLogins returns a client without a login. The users ann and bob may use the group g, and ann the topic t.
func startWithLogins(t *testing.T) restClient {
	c := startWithHTTP(t, map[string]string{
		"listeners": "PLAINTEXT://10.0.0.1:9092,SASL_PLAINTEXT://10.0.0.1:9093", "offsets.topic.num.partitions": "1",
		config.AuthorizerClass: config.StandardAuthorizer, config.SuperUsers: "User:ANONYMOUS",
		"sasl.enabled.mechanisms": sasl.ScramSHA256,
	})
	c.create("t", 1)
	c.answered(c.admin.AlterUserSCRAMs(t.Context(), nil, []kadm.UpsertSCRAM{login("ann"), login("bob")}))
	c.answered(c.admin.CreateACLs(t.Context(), allowing("ann", kadm.OpRead, kadm.OpWrite).Topics("t", "absent")))
	for _, user := range []string{"ann", "bob"} {
		c.answered(c.admin.CreateACLs(t.Context(), allowing(user, kadm.OpRead).Groups("g")))
	}
	return c
}

func allowing(user string, ops ...kadm.ACLOperation) *kadm.ACLBuilder {
	return kadm.NewACLs().Allow("User:" + user).AllowHosts("*").Operations(ops...).
		ResourcePatternType(kadm.ACLPatternLiteral)
}

func TestRESTNeedsTheACLsOfAKafkaClient(t *testing.T) {
	c := startWithLogins(t)
	ann, bob, denied := c.as("ann", "password"), c.as("bob", "password"), restError(40301, "")
	in := ann.instance("g", "i", `"format":"json"`)
	for _, row := range []struct{ request, body, ann, bob string }{
		{"POST /topics/t/records", "1", "200 *", denied},
		{"GET /topics/t/records", "", valueLines(`"1"`), denied},
		{"POST /topics/t", `{"records":[{"value":"Mg=="}]}`, "200 *", denied},
		{"POST /topics/absent/records", "1", restError(40401, "*cannot be created*permission Create"), denied},
		{"GET /topics", "", `200 ["t"]`, "200 []"},
		{"GET /topics/t", "", `200 {"configs":{},*`, denied},
		{"GET /topics/t/partitions/0/offsets", "", "200 *", denied},
		{"POST /consumers/other", "", denied, denied},
		{"POST /consumers/g/instances/i/assignments", firstOfT, "204", restError(40403, "")},
	} {
		c.expect(row.request, row.body, restError(40101, ""))
		bob.expect(row.request, row.body, row.bob)
		ann.expect(row.request, row.body, row.ann)
	}
	in.as("bob", "password").expect(longPoll, "", restError(40403, ""))
	in.as("bob", "password").expect("DELETE ", "", restError(40403, ""))
	bob.instance("g", "i", `"format":"json"`).expect("POST /subscription", `{"topics":["t"]}`, denied)
	in.polls(1, 2)

	next := ann.follow("", "")
	next("position *")
	c.answered(c.admin.DeleteACLs(t.Context(), allowing("ann", kadm.OpRead).Topics("t")))
	next(`problem {"error_code":40301,*`)
	next("")
	ann.post("t", 0, "3")
	in.expect(longPoll, "", denied)
}

func TestRESTRefusesAChangedOrDeletedPasswordAtOnce(t *testing.T) {
	c := startWithLogins(t)
	tries := func(user, password, status string) {
		t.Helper()
		c.as(user, password).expect("GET /topics", "", status+" *")
	}
	tries("ann", "password", "200")
	tries("ann", "password", "200") // which the node remembers
	changed := login("ann")
	changed.Password = "changed"
	c.answered(c.admin.AlterUserSCRAMs(t.Context(), nil, []kadm.UpsertSCRAM{changed}))
	tries("ann", "password", "401")
	tries("ann", "changed", "200")
	tries("ann", "wrong", "401")
	tries("bob", "changed", "401")
	c.answered(c.admin.AlterUserSCRAMs(t.Context(), []kadm.DeleteSCRAM{{User: "ann", Mechanism: kadm.ScramSha256}}, nil))
	tries("ann", "changed", "401")
}

func TestRESTSendsADeletedUserNoFurtherRecord(t *testing.T) {
	c := startWithLogins(t)
	ann := c.as("ann", "password")
	c.answered(c.admin.CreateACLs(t.Context(), allowing("bob", kadm.OpWrite).Topics("t")))
	in := ann.instance("g", "i", `"format":"json"`)
	in.expect("POST /assignments", firstOfT, "204")
	next := ann.follow("", "")
	next("position *")
	var poll sync.WaitGroup
	poll.Go(func() { in.expect(longPoll, "", restError(40101, "")) }) // also if it arrives after the deletion
	ann.expect("GET /topics", "", "200 *")
	c.answered(c.admin.AlterUserSCRAMs(t.Context(), []kadm.DeleteSCRAM{{User: "ann", Mechanism: kadm.ScramSha256}}, nil))
	c.as("bob", "password").post("t", 0, "1")
	next(`problem {"error_code":40101,*`)
	next("")
	poll.Wait()
}

func TestRESTRefusesPagesOfOtherOrigins(t *testing.T) {
	c := startWithHTTP(t, nil)
	for _, row := range []struct{ header, value, status string }{
		{"Origin", strings.TrimSuffix(c.url, "/rest"), "200"},
		{"Sec-Fetch-Site", "same-origin", "200"},
		{"Sec-Fetch-Site", "same-site", "403"},
		{"Sec-Fetch-Site", "cross-site", "403"},
		{"Origin", "http://127.0.0.1:1", "403"},
		{"Origin", "null", "403"},
		{"Referer", "http://elsewhere.invalid/page", "403"},
		{"Host", "elsewhere.invalid", "421"},
	} {
		page := c.with(row.header, row.value)
		page.expect("POST /topics/t/records?partition=0", row.status, row.status+" *")
		page.expect("GET /topics/t/records?limit=1", "", row.status+" *")
	}
	c.expect("GET /topics/t/records", "", valueLines(`"200"`, `"200"`))
	c.instance("g", "i", `"format":"json"`).with("User-Agent", "Mozilla/5.0", "Accept-Language", "en").
		expect(longPoll, "", restError(40301, "*Referer"))
}

func TestRESTOnAnOpenNodeServesRecordsOnlyUnderKnownHostNames(t *testing.T) {
	c := startWithHTTP(t, map[string]string{"ottla.rest": "on", "ottla.console.hosts": "known.invalid"})
	other := c.with("Host", "other.invalid")
	other.expect("POST /topics/t/records", "a", "200 *")
	other.with("Origin", "http://other.invalid").expect("POST /topics/t/records", "b", "421 *")
	other.expect("GET /topics/t/records", "", restError(421, "*other.invalid*ottla.console.hosts"))
	c.with("Host", "known.invalid").expect("GET /topics/t/records", "", valueLines(`"a"`))
}

func TestRESTIsOffWhereAnUpgradeWouldOpenTheTopics(t *testing.T) {
	const on, off = "still starting", "ottla.rest=on"
	for _, row := range []struct{ address, setting, value, want string }{
		{"127.0.0.1", "num.partitions", "1", on},
		{"127.0.0.1", "ottla.rest", "off", off},
		{"127.0.0.1", "ottla.console", "off", off},
		{"127.0.0.1", "ottla.console.read.only", "true", off},
		{"0.0.0.0", "num.partitions", "1", off},
		{"0.0.0.0", "ottla.console", "on", off},
		{"0.0.0.0", "ottla.sqs", "on", off},
		{"0.0.0.0", "ottla.rest", "on", on},
		{"0.0.0.0", "ottla.http.security", "on", on},
	} {
		c := quietly(Config{Data: t.TempDir(), Properties: map[string]string{row.setting: row.value}})
		s, err := c.resolve()
		if err != nil {
			t.Fatal(err)
		}
		n, w := newNode(s), httptest.NewRecorder()
		n.http = &httpServer{listener: boundTo{ip: net.ParseIP(row.address)}}
		n.rest.Route().Handler(w, httptest.NewRequest(http.MethodGet, "http://localhost/rest/topics", nil))
		if !strings.Contains(w.Body.String(), row.want) || (w.Code == http.StatusNotFound) != (row.want == off) {
			t.Errorf("%+v: status %d: %s", row, w.Code, w.Body)
		}
	}
}
