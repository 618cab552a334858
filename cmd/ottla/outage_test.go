package main

import (
	"bytes"
	"context"
	"fmt"
	"html"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/console"
)

// lostQuorum is a cluster of which one node is frozen and one is dead. The survivor coordinates the
// queue "jobs", the group and the transactional id.
type lostQuorum struct {
	survivor, dead *failingNode
	group, txn     string
	// spares has a group for each attempt at a deletion. While one is pending, a second finds no group.
	spares chan string
}

func startLostQuorum(t *testing.T) *lostQuorum {
	first := startFailingNode(t)
	b := broker{address: first.Addr().String()}
	nodes := []*failingNode{first, startFailingNode(t, b.address), startFailingNode(t, b.address)}
	t.Cleanup(func() {
		var stopping sync.WaitGroup
		for _, n := range nodes {
			stopping.Go(func() { n.stop(t) })
		}
		stopping.Wait()
	})
	b.ottla(t, "", "cluster", "health", "--wait", "2m")
	b.ottla(t, "", "topic", "create", "orders", "-p", "3", "-r", "3")
	b.ottla(t, "", "queue", "create", "jobs", "--partitions", "3")
	b.ottla(t, "", "config", "set", "cluster", "log.cleaner.threads=2")
	b.ottla(t, "", "user", "create", "alice")
	b.ottla(t, "", "quota", "set", "user=alice", "producer_byte_rate=1000")
	l := &lostQuorum{}
	survivor := l.fill(t, b.address)
	b.ottla(t, "", "cluster", "health", "--wait", "2m")
	for _, n := range nodes {
		if int32(n.NodeID()) == survivor {
			l.survivor = n
		} else {
			l.dead = n
			n.freeze()
		}
	}
	l.dead.vanish()
	for out := ""; !strings.Contains(out, "quorum is lost"); { // the survivor notices within seconds
		select {
		case <-t.Context().Done():
			t.Fatal(out)
		case <-time.After(200 * time.Millisecond):
			out, _ = l.command(t, "quota list")
		}
	}
	return l
}

// fill adds a group and an open transaction on the queue's coordinator, whose id it returns.
func (l *lostQuorum) fill(t *testing.T, address string) int32 {
	connect := func(opts ...kgo.Opt) *kgo.Client {
		cl, err := kgo.NewClient(append(opts, kgo.SeedBrokers(address), kgo.RecordPartitioner(kgo.ManualPartitioner()))...)
		if err != nil {
			t.Fatal(err)
		}
		return cl
	}
	adm := kadm.NewClient(connect())
	defer adm.Close()
	id := adm.FindGroupCoordinators(t.Context(), "jobs")["jobs"].NodeID
	nameOn := func(prefix string, find func(context.Context, ...string) kadm.FindCoordinatorResponses) string {
		for i := range 1000 {
			if name := fmt.Sprint(prefix, i); find(t.Context(), name)[name].NodeID == id {
				return name
			}
		}
		t.Fatalf("node %d coordinates no %s", id, prefix)
		return ""
	}
	l.group, l.txn = nameOn("group", adm.FindGroupCoordinators), nameOn("txn", adm.FindTxnCoordinators)
	producer := connect(kgo.TransactionalID(l.txn), kgo.TransactionTimeout(10*time.Minute))
	defer producer.Close()
	err, offsets := producer.BeginTransaction(), kadm.Offsets{}
	for p := int32(0); p < 3 && err == nil; p++ {
		offsets.AddOffset("orders", p, 0, -1)
		err = producer.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Partition: p, Value: []byte("v")}).FirstErr()
	}
	if err == nil {
		err = adm.CommitAllOffsets(t.Context(), l.group, offsets)
	}
	l.spares = make(chan string, 4) // the command and the page, in two rounds
	for i := 0; i < cap(l.spares) && err == nil; i++ {
		spare := nameOn(fmt.Sprintf("spare%d-", i), adm.FindGroupCoordinators)
		err = adm.CommitAllOffsets(t.Context(), spare, offsets)
		l.spares <- spare
	}
	if err != nil {
		t.Fatal(err)
	}
	return id
}

func (l *lostQuorum) expand(text string) string {
	if strings.Contains(text, "SPARE") {
		text = strings.ReplaceAll(text, "SPARE", <-l.spares)
	}
	return strings.NewReplacer("GROUP", l.group, "TXN", l.txn, "DEAD", fmt.Sprint(l.dead.NodeID()),
		"HTTP", l.survivor.HTTPAddr().String()).Replace(text)
}

// outagePatience turns a hang into a failure. It is shorter than the timeouts of franz-go and the broker.
const outagePatience = 25 * time.Second

// command returns standard output, standard error and the error's text, in that order.
func (l *lostQuorum) command(t *testing.T, line string) (string, error) {
	ctx, cancel := context.WithTimeout(t.Context(), outagePatience)
	defer cancel()
	var stdout, stderr bytes.Buffer
	c := newRoot()
	c.SetArgs(append(strings.Fields(l.expand(line)), "-b", l.survivor.Addr().String()))
	c.SetIn(strings.NewReader("line\n"))
	c.SetOut(&stdout)
	c.SetErr(lockedWriter{new(sync.Mutex), &stderr})
	err := c.ExecuteContext(ctx)
	report(&stderr, err, false)
	if ctx.Err() != nil {
		return "the command hangs", err
	}
	return stdout.String() + stderr.String(), err
}

const (
	notDone    = "Nothing was changed"
	anyOutcome = notDone + "|outcome is unknown"
)

// outageCommands has the arguments of each command, and a pattern for its output. A command that is
// not listed runs its first example, and must say what became of its change.
var outageCommands = map[string][2]string{
	"acl list":             {"", "no authorizer"},
	"acl who":              {"topic/orders", "no authorizer"},
	"team list":            {"", "TEAM +PREFIX"},
	"team describe":        {"payments", "cannot describe team payments"},
	"team alter":           {"payments --max-bytes 1GB", "cannot describe team payments"},
	"team delete":          {"payments", "cannot describe team payments"},
	"user group list":      {"", "(?i)^group +user"},
	"user group remove":    {"payments bob", "nothing was changed"},
	"apply":                {"-f testdata/one-topic.yaml", notDone},
	"export":               {"", `^warning(?s:.*)ottla: cannot list`},
	"cluster describe":     {"", `controller unknown(?s:.*)\nDEAD +broker,controller .* no answer`},
	"cluster health":       {"", "Not answering"},
	"cluster balance":      {"", notDone},
	"cluster drain":        {"DEAD", notDone},
	"cluster decommission": {"DEAD", "too few|" + notDone},
	"config get":           {"topic/orders retention.ms", "604800000"},
	"config list":          {"cluster", "log.cleaner.threads"},
	"consume":              {"orders", `cannot list the offsets of topic orders: node \d .* does not answer`},
	"doctor":               {"", "problem"},
	"group list":           {"", "GROUP(?s:.*)incomplete"},
	"group describe":       {"GROUP", `GROUP +orders +\d +0 +- +- `},
	"group explain":        {"GROUP", "unknown in 2 partitions"},
	"group delete":         {"SPARE", "outcome is unknown"},
	"group reset-offsets":  {"GROUP --to start", notDone},
	"group skip":           {"GROUP --topic orders --partition 0 --offset 0", "nothing was changed|" + anyOutcome},
	"mirror create":        {"old --from HTTP", notDone}, // an address of this test
	"mirror alter":         {"old --throttle 1MB", "cannot describe mirror old"},
	"mirror list":          {"", "NAME +SOURCE|cannot list mirrors"},
	"mirror status":        {"old", "cannot describe mirror old"},
	"produce":              {"orders", "0 records acknowledged"},
	"queue list":           {"", "jobs(?s:.*)incomplete"},
	"queue describe":       {"jobs", `\(total\)( +-){7}\n(?s:.*)does not answer`},
	"queue explain":        {"jobs", "does not answer"},
	"top":                  {"", "CLIENT ID(?s:.*)incomplete: .*its load is not counted"},
	"quota list":           {"", "user=alice"},
	"schema import":        {"--from-topic orders", "does not answer"}, // its first example names another host
	"schema infer":         {"orders", "cannot read topic orders: .*does not answer"},
	"schema list":          {"", "cannot list schemas: .*quorum"},
	"schema get":           {"orders-value", "cannot get the schema: .*quorum"},
	"schema check":         {"orders-value - --type avro", "cannot check .*quorum"},
	"schema register":      {"orders-value - --type avro", anyOutcome},
	"schema config":        {"--compatibility full", anyOutcome},
	"backup list":          {"", "there is no backup"},
	"backup verify":        {"", `nodes \d and \d: no answer`},
	"backup status":        {"", `nodes \d and \d: no answer`},
	"storage check":        {"", `failed the check:\nnodes \d and \d: not checked: no answer`},
	"storage status":       {"", `nodes \d and \d: no answer`},
	"storage flush":        {"", `nodes \d and \d: no answer`},
	"storage reclaim":      {"", `node \d cannot reclaim the object store: (no answer|the cluster has not adopted)`},
	"storage verify":       {"", `nodes \d and \d: no answer`},
	"table list":           {"", `nodes \d and \d: `},
	"table describe":       {"orders", `cannot describe table orders: nodes \d and \d: `},
	"table rejected":       {"orders", `cannot describe table orders: nodes \d and \d: `},
	"table retry":          {"orders", "writes to no table"},
	"table drop":           {"orders --yes", "cannot drop table orders"},
	"topic accept-loss":    {"orders", "no partition"},
	"topic copy":           {"orders new", `cannot list the offsets of topic orders: node \d .* does not answer`},
	"topic create":         {"new", notDone},
	"topic delete":         {"orders", notDone},
	"topic describe":       {"orders", `orders .* 0 +1\n(?s:.*)incomplete`},
	"topic list":           {"", "orders"},
	"topic repartition":    {"orders -p 5 --partitioner java", notDone},
	"trash list":           {"", "NAME +ID(?s:.*)may be outdated"},
	"trash purge":          {"--all", "cannot list the trash: .*quorum"},
	"txn abort":            {"unused", "does not exist|" + anyOutcome}, // the survivor may be its coordinator
	"txn list":             {"", "TXN +Ongoing(?s:.*)incomplete"},
	"txn describe":         {"TXN", "TXN +Ongoing(?s:.*)incomplete"},
	"txn explain":          {"TXN", "unknown, because its leader"},
	"user create":          {"bob", notDone},
	"user key":             {"alice", notDone},
	"user key list":        {"", "ACCESS KEY ID"},
	"user key delete":      {"OTLAEXAMPLE234567ABC", "does not exist"},
	"user list":            {"", "alice"},
	"user delete":          {"alice", notDone},
}

// outagePages has a pattern for the text of a page. An action that is not listed must say what became
// of its change.
var outagePages = map[string]string{
	"GET /":                             "Brokers up 1 of 3",
	"GET /console/health":               `Not answering: node \d \S+ node \d .* ottla cluster recover`,
	"GET /console/topics":               "orders 2 unreachable",
	"GET /console/topic":                "Node DEAD No answer",
	"GET /console/topic/records":        "1 shown.* is left out",
	"GET /console/topic/consumers":      "incomplete.* GROUP",
	"GET /console/groups":               "incomplete.* GROUP classic No members 0 ≥ 1",
	"GET /console/group":                "≥ 1 unknown in 2 partitions",
	"GET /console/queues":               "incomplete.* jobs Counts incomplete",
	"GET /console/queue":                "Ready – ",
	"GET /console/transactions":         "incomplete.* TXN Ongoing",
	"GET /console/transaction":          "Not known: its leader",
	"GET /console/transactions/hanging": "None on the brokers that answer",
	"GET /console/nodes":                "Node DEAD No answer",
	"GET /console/node":                 "Node DEAD No answer",
	"GET /console/trash":                "may be outdated",
	"GET /console/users":                "alice",
	"GET /console/quotas":               "alice",
	"POST /console/topics/new":          notDone,
	"POST /console/topic/delete":        notDone,
	"POST /console/trash/restore":       "annot list the trash: .*quorum",
	"POST /console/trash/purge":         "annot list the trash: .*quorum",
	"POST /console/queue/unblock":       "No such record|" + notDone,         // the survivor may be the leader
	"POST /console/group/skip":          "nothing was changed|" + anyOutcome, // another check may move the offset
	"POST /console/balance/stop":        "not started",
}

// page requests a route with parameters and fields that suit any route, and returns the text.
func (l *lostQuorum) page(t *testing.T, route string) (text, markup string) {
	method, path, _ := strings.Cut(route, " ")
	name, id := "orders", "DEAD"
	for prefix, subject := range map[string]string{"group": "GROUP", "queue": "jobs", "user": "alice"} {
		if strings.HasPrefix(path, console.Prefix+prefix) {
			name = subject
		}
	}
	if path == "/console/group/delete" {
		name = "SPARE"
	}
	confirmation := map[string]string{"/console/topic/delete": name, "/console/node/decommission": id}[path]
	if strings.Contains(path, "transaction") {
		id = "TXN"
	}
	query := "name=" + name + "&id=" + id + "&topic=orders&user=alice&edit=segment.ms&uncommitted=1"
	if path != "/console/topic/records" {
		query += "&partition=0&offset=0"
	}
	if path == "/console/topic/trim" || path == "/console/group/reset" { // the form applies what was previewed
		query += "&value=60000"
	}
	if strings.Contains(path, "/acl/") {
		query += "&principal=User:a&permission=allow&operation=read&type=topic&pattern=literal&host=*"
	}
	form := "confirmed=1&confirmation=" + confirmation + "&name=new&value=60000&total=9&count=1&retry=1" +
		"&offsets=" + url.QueryEscape("orders 0 1") + "&share.record.lock.duration.ms=20000&entity=user&user=a" +
		"&offset=0&target=new&letter=0.0.0&level=FULL&schema=%22int%22" +
		"&producer_byte_rate=5&principal=a&permission=allow&operation=read&type=topic"
	ctx, cancel := context.WithTimeout(t.Context(), outagePatience)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, "http://"+l.survivor.HTTPAddr().String()+path+"?"+l.expand(query),
		strings.NewReader(l.expand(form)))
	if err != nil {
		return err.Error(), ""
	}
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	resp, err := new(http.Transport).RoundTrip(req)
	if err != nil {
		return err.Error(), ""
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		return err.Error(), ""
	}
	if resp.Header.Get("Content-Disposition") != "" { // a record from the survivor
		return "", ""
	}
	_, markup, _ = strings.Cut(string(body), "<main")
	text = html.UnescapeString(regexp.MustCompile(`<[^>]*>`).ReplaceAllString(markup, " "))
	return resp.Status + strings.Join(strings.Fields(text), " "), markup
}

var misleading = regexp.MustCompile(`dial tcp|unable to dial|connection refused|i/o timeout|context (deadline|canceled)|` +
	`interrupted|client closed|shard errors|unknown broker|>Healthy<|>In service<|cluster is healthy|all is well`)

// judge returns what is wrong with an answer during the outage, or nil.
func (l *lostQuorum) judge(text, raw, pattern string) error {
	for _, want := range []string{"metadata quorum is lost", `node DEAD \(127`, pattern} {
		if !regexp.MustCompile(l.expand(want)).MatchString(text) {
			return fmt.Errorf("no %q in: %s", want, text)
		}
	}
	if found := misleading.FindString(raw); found != "" {
		return fmt.Errorf("%q in: %s", found, raw)
	}
	return nil
}

func clientCommands(c *cobra.Command) (all []*cobra.Command) {
	for _, sub := range c.Commands() {
		all = append(all, clientCommands(sub)...)
	}
	offline := slices.Contains([]string{"ottla cluster recover", "ottla cluster restore", "ottla backup copy"},
		c.CommandPath())
	if !onlyGroupsCommands(c) && c.Flag("brokers") != nil && !offline {
		all = append(all, c)
	}
	return all
}

func TestEveryCommandAndPageExplainsALostQuorum(t *testing.T) {
	l := startLostQuorum(t)
	checks := map[string]func() error{}
	for _, c := range clientCommands(newRoot()) {
		name := strings.TrimPrefix(c.CommandPath(), "ottla ")
		listed, isListed := outageCommands[name]
		line, pattern := name+" "+listed[0], listed[1]
		if !isListed {
			line, pattern = regexp.MustCompile(name+`[^\n>|#]*`).FindString(c.Example), anyOutcome
			line = regexp.MustCompile(`payments|mail|billing`).ReplaceAllString(line, "jobs")
		}
		checks["ottla "+line] = func() error {
			out, err := l.command(t, line)
			if err == nil && (strings.Contains(out, "output is incomplete:") || strings.Contains(pattern, notDone)) {
				return fmt.Errorf("exit code 0 after: %s", out)
			}
			return l.judge(out, out, pattern)
		}
	}
	for _, route := range console.Routes() {
		pattern, isListed := outagePages[route]
		if !isListed && strings.HasPrefix(route, "POST") {
			pattern = anyOutcome
		}
		checks[route] = func() error {
			text, markup := l.page(t, route)
			if text == "" {
				return nil
			}
			return l.judge(text, markup, pattern)
		}
	}
	// The checks mostly wait, so they run side by side. The first round overloads a small machine, and
	// what is slow there counts as unavailable; so a check that has failed is repeated alone.
	var failed []string
	var mu sync.Mutex
	var running sync.WaitGroup
	for name, check := range checks {
		running.Go(func() {
			if err := check(); err != nil {
				t.Logf("%s, in the first round: %v", name, err)
				mu.Lock()
				defer mu.Unlock()
				failed = append(failed, name)
			}
		})
	}
	running.Wait()
	slices.Sort(failed)
	for _, name := range failed {
		if err := checks[name](); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}
