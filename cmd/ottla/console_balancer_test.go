package main

import (
	"io"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"testing"
)

// roundRobin is a load balancer that gives each request to the next node.
type roundRobin struct {
	nodes []*failingNode
	next  int
}

func (b *roundRobin) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.URL.Host = b.nodes[b.next%len(b.nodes)].HTTPAddr().String()
	b.next++
	return (&http.Transport{DisableKeepAlives: true}).RoundTrip(r)
}

// post follows as many redirects as a browser does.
func (b *roundRobin) post(t *testing.T, target string, form url.Values) (status int, page string) {
	browser := http.Client{Transport: b, CheckRedirect: func(_ *http.Request, via []*http.Request) error {
		if len(via) > 20 {
			return http.ErrUseLastResponse
		}
		return nil
	}}
	resp, err := browser.PostForm("http://localhost"+target, form)
	if err != nil {
		t.Error(err)
		return 0, ""
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Error(err)
	}
	return resp.StatusCode, string(body)
}

func TestAFormActsOnceBehindALoadBalancer(t *testing.T) {
	first := startFailingNode(t)
	b := broker{address: first.Addr().String()}
	nodes := []*failingNode{first, startFailingNode(t, b.address), startFailingNode(t, b.address)}
	for _, n := range nodes {
		defer n.stop(t)
	}
	b.ottla(t, "", "cluster", "health", "--wait", "2m")
	b.ottla(t, "", "topic", "create", "orders", "-p", "1", "-r", "3")
	const produce = "/console/topic/produce?name=orders"
	fill := func(page, value string) url.Values {
		form := hiddenFields(page)
		form.Set("value", value)
		return form
	}
	clickThrice := func(nodes []*failingNode, form url.Values) {
		var clicks sync.WaitGroup
		for i := range 3 {
			clicks.Go(func() {
				if status, _ := (&roundRobin{nodes, i}).post(t, produce, form); status != http.StatusOK {
					t.Errorf("producing %s: status %d", form.Get("value"), status)
				}
			})
		}
		clicks.Wait()
	}
	_, page := first.browse(t, produce, nil)
	clickThrice(nodes, fill(page, "clicked"))
	clickThrice(nodes, fill(page, "clicked"))

	others := &roundRobin{nodes: nodes[1:]}
	status, refusal := others.post(t, produce, fill(page, "confirmed"))
	if status != http.StatusConflict || !strings.Contains(refusal, "confirmed</textarea>") {
		t.Fatalf("without the node of its page, the form got status %d:\n%s", status, refusal)
	}
	clickThrice(others.nodes, fill(refusal, "confirmed"))

	b.ottla(t, "end\n", "produce", "orders")
	if got := b.ottla(t, "", "consume", "orders", "--count", "3"); got != "clicked\nconfirmed\nend\n" {
		t.Errorf("the topic has %q", got)
	}
}
