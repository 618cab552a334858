//go:build browser

package browser

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"ottla/integration/process"
)

// ownCluster starts nodes that a test may kill. Unlike the shared ones, none has a read-only console.
func ownCluster(t *testing.T, size int) *cluster {
	nodes := process.NewCluster(t, size, process.Options{Patience: patience, Binary: binary, HTTP: true})
	nodes.Form()
	return &cluster{nodes: nodes.Nodes}
}

func oneSecuredNode(t *testing.T) *cluster {
	c := &cluster{secured: true, dir: t.TempDir()}
	t.Cleanup(c.stop)
	address, err := process.FreePair()
	must(t, err)
	must(t, c.secure([]string{address}))
	must(t, c.startNode(address))
	c.run(t, "cluster", "health", "--wait", patience.String())
	return c
}

func threeSecuredNodes(t *testing.T) *cluster {
	c, dir := &cluster{secured: true}, t.TempDir()
	t.Cleanup(c.stop)
	must(t, c.start(dir))
	return c
}

func TestRESTWithCurlThroughEveryNode(t *testing.T) {
	t.Run("one open", func(t *testing.T) { curlEveryNode(t, ownCluster(t, 1)) })
	t.Run("three open", func(t *testing.T) { curlEveryNode(t, ownCluster(t, 3)) })
	t.Run("one secured", func(t *testing.T) { curlEveryNode(t, oneSecuredNode(t)) })
	t.Run("three secured", func(t *testing.T) { curlEveryNode(t, threeSecuredNodes(t)) })
}

func curlEveryNode(t *testing.T, c *cluster) {
	ctx, cancel := context.WithTimeout(t.Context(), 2*patience)
	defer cancel()
	curl := func(args ...string) *exec.Cmd {
		if c.secured {
			args = append(args, "-u", "admin:"+c.adminPassword)
		}
		cmd := exec.CommandContext(ctx, "curl", args...)
		cmd.Env = []string{} // no proxy
		return cmd
	}
	expect := func(cmd *exec.Cmd, text string, count int) {
		t.Helper()
		if r := process.Run(cmd); r.Err != nil || strings.Count(r.Stdout, text) != count {
			t.Fatalf("%s: want %d of %s: %s", cmd, count, text, r)
		}
	}
	for i, n := range c.nodes {
		url := strings.Replace(n.HTTP, "127.0.0.1", "localhost", 1) + "/rest/topics/greetings/records"
		if c.secured {
			expect(exec.CommandContext(ctx, "curl", "-d", "hello", url), `"error_code":40101`, 1)
		}
		expect(curl("-d", "hello", url), `"error_code":null`, 1)
		expect(curl(url+"?from=start&limit=10"), `"value":"hello"}`+"\n", i+1)

		cmd := curl("-N", "-H", "Accept: text/event-stream", url)
		cmd.Stderr = io.Discard
		follower, err := process.Launch(cmd)
		must(t, err)
		t.Cleanup(follower.Kill)
		_, err = follower.AwaitLine(ctx, "event: position")
		must(t, err)
		expect(curl("-d", "live", url), `"error_code":null`, 1)
		event, err := follower.AwaitLine(ctx, `data: {"topic":"greetings"`)
		if want := fmt.Sprintf(`"offset":%d,`, 2*i+1); err != nil || !strings.Contains(event, want) {
			t.Fatalf("node %d: the first event lacks %s: %v\n%s", i+1, want, err, follower.Said())
		}
	}
}

func TestRESTEventSourceGetsEachRecordOnceAcrossTheKillOfALeader(t *testing.T) {
	for name, victim := range map[string]int{"another node": 2, "the serving node": 1} {
		t.Run(name, func(t *testing.T) {
			c := ownCluster(t, 3)
			c.run(t, "topic", "create", "events", "-p", "3", "-r", "3")
			b := c.newTab(t, 1)
			b.open("/healthz")
			b.do(script[struct{}](`() => {
				Object.assign(window, {values: [], opens: 0, source: new EventSource("/rest/topics/events/records")});
				source.addEventListener("position", () => opens++);
				source.onmessage = e => values.push(JSON.parse(e.data).value);
			}`))
			b.awaitScript(`() => opens === 1`)
			stop := postToEveryNode(t, c)
			b.awaitRecordsThrough(1, 2, 3)
			requireLeader(t, c, victim)

			c.nodes[victim-1].Kill()
			if victim == 1 { // the browser misses these, and each partition has a leader again
				for partition := range 3 {
					eventually(t, func() error { return postEvent(c.nodes[2], partition, "missed "+rand.Text()) })
				}
			} else {
				b.awaitRecordsThrough(1, 3)
			}
			must(t, c.nodes[victim-1].Start(t.Context()))
			b.awaitRecordsThrough(1, 2, 3)
			acknowledged := stop()
			if opens := evaluate[int](b, `() => opens`); (opens > 1) != (victim == 1) {
				t.Errorf("the stream has begun %d times", opens)
			}
			checkEvents(b, acknowledged)
		})
	}
}

// checkEvents compares the page's values with those that a Kafka client reads.
func checkEvents(b *tab, acknowledged []string) {
	var shown []string
	eventually(b.t, func() error {
		stored := strings.Split(strings.TrimSpace(b.cluster.run(b.t, "consume", "events", "--exit-at-end")), "\n")
		shown = evaluate[[]string](b, `() => values`)
		slices.Sort(stored)
		slices.Sort(shown)
		if !slices.Equal(shown, stored) {
			return fmt.Errorf("the page's %d records differ from the topic's %d", len(shown), len(stored))
		}
		return nil
	})
	seen := map[string]bool{}
	for _, value := range shown {
		if seen[value] {
			b.t.Errorf("%q is repeated", value)
		}
		seen[value] = true
	}
	for _, value := range acknowledged {
		if !seen[value] {
			b.t.Errorf("%q is lost", value)
		}
	}
	b.t.Logf("%d records acknowledged, %d shown", len(acknowledged), len(shown))
}

func (b *tab) awaitScript(condition string, args ...any) {
	b.t.Helper()
	eventually(b.t, func() error {
		if evaluate[bool](b, condition, args...) {
			return nil
		}
		return fmt.Errorf("%s is false for %v", condition, args)
	})
}

// awaitRecordsThrough waits for further records that each of the nodes has written to each partition.
func (b *tab) awaitRecordsThrough(nodes ...int) {
	b.t.Helper()
	before := evaluate[int](b, `() => values.length`)
	for _, node := range nodes {
		for partition := range 3 {
			b.awaitScript(`(from, prefix) => values.slice(from).filter(v => v.startsWith(prefix)).length >= 30`,
				before, fmt.Sprint(node, partition))
		}
	}
}

func requireLeader(t *testing.T, c *cluster, node int) {
	resp, err := http.Get("http://" + c.nodes[0].HTTP + "/rest/topics/events/partitions")
	must(t, err)
	defer resp.Body.Close()
	type partition struct{ Leader int }
	var partitions []partition
	must(t, json.NewDecoder(resp.Body).Decode(&partitions))
	if !slices.Contains(partitions, partition{node}) {
		t.Fatalf("node %d is none of the leaders %v", node, partitions)
	}
}

// postToEveryNode keeps writing values "NODE PARTITION COUNT", each once. stop returns those with status 200.
func postToEveryNode(t *testing.T, c *cluster) (stop func() []string) {
	ctx, cancel := context.WithCancel(t.Context())
	var writers sync.WaitGroup
	acknowledged := make([][]string, 3*len(c.nodes))
	for i := range acknowledged {
		node, partition, pace := i/3, i%3, time.Tick(10*time.Millisecond)
		writers.Go(func() {
			for count := 0; ctx.Err() == nil; count++ {
				if value := fmt.Sprint(node+1, partition, count); postEvent(c.nodes[node], partition, value) == nil {
					acknowledged[i] = append(acknowledged[i], value)
				}
				<-pace
			}
		})
	}
	t.Cleanup(writers.Wait)
	return func() []string {
		cancel()
		writers.Wait()
		return slices.Concat(acknowledged...)
	}
}

func postEvent(n *process.Node, partition int, value string) error {
	url := fmt.Sprintf("http://%s/rest/topics/events/records?partition=%d", n.HTTP, partition)
	resp, err := http.Post(url, "text/plain", strings.NewReader(value))
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if body, _ := io.ReadAll(resp.Body); resp.StatusCode != http.StatusOK { // the status alone is the promise
		return fmt.Errorf("%s: %s", resp.Status, body)
	}
	return nil
}
