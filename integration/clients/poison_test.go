//go:build clients

package clients

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/integration/kafka"
	"ottla/integration/process"
	"ottla/internal/admin/groupadmin"
)

// poisonedGroups names a client's groups. Poisoned.java describes the styles.
func poisonedGroups(client string, styles ...string) (groups []string) {
	for _, style := range styles {
		groups = append(groups, client+"-classic-"+style, client+"-consumer-"+style)
	}
	return groups
}

// poisonedApplications are consumers of the topic "orders" that fail on the value "poison".
type poisonedApplications struct {
	*orderApplications
	groups []string
	cl     *kgo.Client
}

func TestOneCommandGetsARunningGroupPastAPoisonRecord(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 2*patience)
	defer cancel()
	node := &process.Node{Address: unusedAddress(t), HTTP: unusedAddress(t), Data: t.TempDir()}
	b := oneOfOttla(node)
	b.restart(t)
	t.Cleanup(func() { b.stop(t) })
	c := &trashCluster{t, ctx, nodes{b}}
	c.run("topic create orders --partitions 1")
	a := startPoisoned(ctx, t, b.address)
	defer a.logErrors()
	a.send("0", "1", "2")
	a.awaitCommits(3)

	a.send("3", "4", "poison", "6", "7")
	a.awaitEach("been shown as stuck in the console", func(group string) bool {
		resp, err := http.Get("http://" + node.HTTP + "/console/group?name=" + group)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		page, err := io.ReadAll(resp.Body)
		return err == nil && strings.Contains(string(page), "orders-0 is stuck at offset 5")
	}, "java-consumer-seek")
	for _, group := range a.groups {
		stuck := a.awaitStuck(c, group)
		command := "group skip " + group + " --topic orders --partition 0 --offset 5"
		switch {
		case stuck.Offset == 5:
			command, _, _ = strings.Cut(strings.TrimPrefix(stuck.Command, "ottla "), " --dry-run")
		case stuck.Offset < 5: // it commits after each poll
			command += fmt.Sprint(" --from ", stuck.Offset)
		}
		t.Logf("%s is stuck at %d\n%s\n%s", group, stuck.Offset, command, c.run(command))
	}
	a.awaitCommits(8)
	before := a.counts()
	a.send("8")
	a.awaitCommits(9)
	for group, got := range a.counts() {
		for _, value := range strings.Fields("0 1 2 3 4 6 7 8") {
			if got[value] == 0 {
				t.Errorf("%s has missed record %s", group, value)
			}
		}
		if got["poison"] < 2 || got["poison"] != before[group]["poison"] {
			t.Errorf("%s got the poison %d times before it went on, and %d in all",
				group, before[group]["poison"], got["poison"])
		}
	}

	before = a.counts()
	for _, group := range a.groups {
		c.run("group reset-offsets " + group + " --to 7")
	}
	a.awaitEach("read again after the reset", func(group string) bool {
		got := a.counts()[group]
		return got["7"] > before[group]["7"] && got["8"] > before[group]["8"]
	})
	a.awaitCommits(9)
}

func startPoisoned(ctx context.Context, t *testing.T, server string) *poisonedApplications {
	java := append(poisonedGroups("java", "seek", "crash", "static"), "streams-classic-crash", "streams-streams-crash")
	librdkafka, franz := poisonedGroups("librdkafka", "seek", "crash"), poisonedGroups("franz", "seek", "crash")
	a := &poisonedApplications{
		orderApplications: &orderApplications{t: t, ctx: ctx, seeds: []string{server}},
		groups:            slices.Concat(java, librdkafka, franz),
	}
	a.cl, a.got, a.errors = a.client(), map[string]map[string]int{}, map[string]int{}
	for _, group := range a.groups {
		a.got[group] = map[string]int{}
	}
	libs := kafkaLibs(t)
	a.start(libs.Program(ctx, compiled(t, libs), "Poisoned", append([]string{server, t.TempDir()}, java...)...))
	python, err := kafka.Python(ctx)
	if err != nil {
		t.Fatal(err)
	}
	a.start(exec.CommandContext(ctx, python, append([]string{"testdata/poisoned.py", server}, librdkafka...)...))
	for _, group := range franz {
		go func() {
			for ctx.Err() == nil {
				if err := a.consumeWithFranz(group); err != nil {
					a.report("error " + group + " " + err.Error())
				}
			}
		}()
	}
	return a
}

// consumeWithFranz returns when the consumer crashes.
func (a *poisonedApplications) consumeWithFranz(group string) error {
	opts := []kgo.Opt{kgo.SeedBrokers(a.seeds...), kgo.ConsumeTopics("orders"), kgo.ConsumerGroup(group),
		kgo.BlockRebalanceOnPoll(), kgo.FetchMaxWait(time.Second)} // SetOffsets must not run during a rebalance
	if strings.Contains(group, "-consumer-") {
		opts = append(opts, kgo.ServerSideBalancer())
	}
	crashes := strings.HasSuffix(group, "crash")
	if crashes {
		opts = append(opts, kgo.DisableAutoCommit())
	}
	cl, err := kgo.NewClient(opts...)
	if err != nil {
		return err
	}
	defer cl.CloseAllowingRebalance()
	for ; a.ctx.Err() == nil; cl.AllowRebalance() {
		polling, cancel := context.WithTimeout(a.ctx, time.Second)
		records := cl.PollFetches(polling).Records()
		cancel()
		for _, r := range records {
			a.report("got " + group + " " + string(r.Value))
			if string(r.Value) != "poison" {
				continue
			}
			if !crashes {
				back := kgo.EpochOffset{Epoch: r.LeaderEpoch, Offset: r.Offset}
				cl.SetOffsets(map[string]map[int32]kgo.EpochOffset{r.Topic: {0: back}})
			}
			time.Sleep(time.Second)
			if crashes {
				return nil
			}
			break
		}
		if crashes {
			if err := cl.CommitRecords(a.ctx, records...); err != nil {
				return err
			}
		}
	}
	return nil
}

// send produces the values in one batch.
func (a *poisonedApplications) send(values ...string) {
	var records []*kgo.Record
	for _, value := range values {
		records = append(records, &kgo.Record{Topic: "orders", Value: []byte(value)})
	}
	if err := a.cl.ProduceSync(a.ctx, records...).FirstErr(); err != nil {
		a.t.Fatal(err)
	}
}

// counts returns how often each group has got each value.
func (a *poisonedApplications) counts() map[string]map[string]int {
	a.mu.Lock()
	defer a.mu.Unlock()
	counts := map[string]map[string]int{}
	for group, got := range a.got {
		counts[group] = maps.Clone(got)
	}
	return counts
}

func (a *poisonedApplications) awaitEach(what string, done func(group string) bool, groups ...string) {
	a.t.Helper()
	if groups == nil {
		groups = a.groups
	}
	for deadline := time.Now().Add(2 * time.Minute); ; time.Sleep(time.Second) {
		if groups = slices.DeleteFunc(slices.Clone(groups), done); len(groups) == 0 {
			return
		}
		if time.Now().After(deadline) {
			a.t.Fatalf("%v have not %s; the groups got %v", groups, what, a.counts())
		}
	}
}

func (a *poisonedApplications) awaitCommits(offset int64) {
	a.t.Helper()
	a.awaitEach(fmt.Sprint("committed offset ", offset), func(group string) bool {
		offsets, err := kadm.NewClient(a.cl).FetchOffsets(a.ctx, group)
		return err == nil && offsets["orders"][0].At == offset
	})
}

func (a *poisonedApplications) awaitStuck(c *trashCluster, group string) groupadmin.StuckPartition {
	var report groupadmin.GroupReport
	a.awaitEach("been found stuck", func(string) bool {
		if err := json.Unmarshal([]byte(c.run("group explain "+group+" --output json")), &report); err != nil {
			a.t.Fatal(err)
		}
		return len(report.Stuck) > 0
	}, group)
	return report.Stuck[0]
}
