//go:build skew

package skew

import (
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"
)

const firstWithREST = "2202fd19"

// rest sends a request such as "GET /topics" as a load balancer would, and matches the status and the body.
func (n *node) rest(request, body, pattern string) {
	n.t.Helper()
	method, path, _ := strings.Cut(request, " ")
	req, err := http.NewRequestWithContext(n.t.Context(), method, "http://"+n.HTTP+"/rest"+path, strings.NewReader(body))
	if err != nil {
		n.t.Fatal(err)
	}
	req.Close = true // the node restarts
	req.Header.Set("Content-Type", "application/vnd.kafka.json.v2+json")
	req.Header.Set("X-Forwarded-Host", "balancer.invalid")
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		n.t.Fatal(err)
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if got := fmt.Sprint(resp.StatusCode, " ", string(text)); err != nil || !regexp.MustCompile(pattern).MatchString(got) {
		n.t.Fatalf("%s: %s (%v), want %s", request, got, err, pattern)
	}
}

func TestRESTMovesKeysAtFinalization(t *testing.T) {
	old := past(t, firstWithREST)
	now := present(t, old)
	a := newNode(t)
	a.HTTP = a.owner.FreeAddress()
	a.start(old)
	b, c := newNode(t, a.JoinArgs()...), newNode(t, a.JoinArgs()...)
	b.HTTP, c.HTTP = b.owner.FreeAddress(), c.owner.FreeAddress()
	b.start(old)
	c.start(old)
	nodes := []*node{a, b, c}
	a.awaitHealth(now)
	switchTo(nodes, old, now, func(n *node) { n.awaitHealth(now) })
	a.ottla(now, 0, "", "topic", "create", "t", "--partitions", "1", "--replication-factor", "3")

	const in, spelled = "/consumers/g/instances/i", `"Z\u00fcrich"`
	b.rest("POST /consumers/g", `{"name":"i","auto.offset.reset":"earliest"}`, "^200")
	c.rest("POST /consumers/g", `{"name":"i"}`, "^409")
	c.rest("POST "+in+"/assignments", `{"partitions":[{"topic":"t","partition":0}]}`, "^204")
	storeAs := func(key string) {
		t.Helper()
		for _, n := range nodes {
			n.rest("POST /topics/t", `{"records":[{"key":`+spelled+`}]}`, "^200")
			c.rest("GET "+in+"/records?timeout=30000", "", regexp.QuoteMeta(base64.StdEncoding.EncodeToString([]byte(key))))
		}
	}
	a.awaitClock()
	storeAs(spelled)
	a.ottla(now, 0, "the upgrade is finalized", "cluster", "finalize")
	for _, n := range nodes {
		n.awaitLevel(now.level)
	}
	storeAs(`"Zürich"`)
	a.rest("DELETE "+in, "", "^204")
}
