//go:build clients

package clients

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/integration/kafka"
	"ottla/integration/process"
)

// repartitioned is the compacted topic "orders" on three nodes with default settings, and what was written to it.
type repartitioned struct {
	*orderApplications
	all         nodes
	partitioner string
	random      *rand.Rand
	values      []string          // each is larger than those before it
	latest      map[string]string // by key; "" after a tombstone
}

func startRepartitioned(t *testing.T, partitioner string) *repartitioned {
	ctx, cancel := context.WithTimeout(t.Context(), 4*patience)
	t.Cleanup(cancel)
	r := &repartitioned{all: nodes{startOttla(t)}, partitioner: partitioner, random: rand.New(rand.NewPCG(1, 1))}
	for range 2 {
		r.all = append(r.all, startOttla(t, r.all[0].joinArgs(t)...))
		r.all.await(t)
	}
	var seeds []string
	for _, b := range r.all {
		seeds = append(seeds, b.address)
		t.Cleanup(func() { b.Kill() })
	}
	r.orderApplications, r.latest = newOrderApplications(ctx, t, seeds), map[string]string{}
	r.run("topic create orders --partitions 3 --config cleanup.policy=compact")
	return r
}

func (r *repartitioned) command(line string) *exec.Cmd {
	return exec.CommandContext(r.ctx, process.Binary, append(strings.Fields(line), "-b", strings.Join(r.seeds, ","))...)
}

func (r *repartitioned) run(line string) string {
	r.t.Helper()
	return standardOutput(r.t, r.command(line))
}

// write has the real producer write values and tombstones, with its default partitioner.
func (r *repartitioned) write(records int) {
	r.t.Helper()
	servers, null := strings.Join(r.seeds, ","), ""
	cmd := exec.CommandContext(r.ctx, "kcat", "-b", servers, "-P", "-t", "orders", "-K:", "-Z", "-z", "lz4")
	if r.partitioner == "java" {
		null = "NULL"
		cmd = kafkaLibs(r.t).Tool(r.ctx, "256m", producer, "--bootstrap-server", servers, "--topic", "orders",
			"--reader-property", "parse.key=true", "--reader-property", "key.separator=:",
			"--reader-property", "null.marker="+null)
	}
	var lines strings.Builder
	for range records {
		key, value := fmt.Sprint("key", r.random.IntN(200)), fmt.Sprintf("v%07d", len(r.values))
		if r.random.IntN(10) == 0 {
			r.latest[key], value = "", null
		} else {
			r.latest[key], r.values = value, append(r.values, value)
		}
		fmt.Fprintf(&lines, "%s:%s\n", key, value)
	}
	cmd.Stdin = strings.NewReader(lines.String())
	standardOutput(r.t, cmd)
}

// read checks that each key is in one partition and in order, and returns the live keys and the number of records.
func (r *repartitioned) read() (live map[string]string, records, partitions int) {
	r.t.Helper()
	live, partitionOf, newest := map[string]string{}, map[string]string{}, map[string]string{}
	output := standardOutput(r.t, exec.CommandContext(r.ctx, "kcat", "-b", strings.Join(r.seeds, ","), "-C", "-e", "-q",
		"-t", "orders", "-f", `%p:%k:%s\n`))
	for line := range strings.FieldsSeq(output) {
		fields := strings.Split(line, ":")
		partition, key, value := fields[0], fields[1], fields[2]
		if was, seen := partitionOf[key]; (seen && was != partition) || (value != "" && value <= newest[key]) {
			r.t.Fatalf("%s follows %s in partition %s", line, newest[key], was)
		}
		partitionOf[key], live[key], newest[key] = partition, value, max(value, newest[key])
		records++
	}
	maps.DeleteFunc(live, func(_, value string) bool { return value == "" })
	topics, err := kadm.NewClient(r.client()).ListTopics(r.ctx, "orders")
	if err != nil {
		r.t.Fatal(err)
	}
	return live, records, len(topics["orders"].Partitions)
}

// expectWhole returns the numbers of records and of partitions.
func (r *repartitioned) expectWhole() (records, partitions int) {
	r.t.Helper()
	want := maps.Clone(r.latest)
	maps.DeleteFunc(want, func(_, value string) bool { return value == "" })
	live, records, partitions := r.read()
	if !maps.Equal(live, want) {
		r.t.Fatalf("the topic has the keys %v, want %v", live, want)
	}
	return records, partitions
}

// expectConsumedOnce waits until each consumer has the values from one on.
func (r *repartitioned) expectConsumedOnce(from int, consumers ...string) {
	r.t.Helper()
	r.await("consuming", func() (problems []string) {
		for _, name := range consumers {
			if at := slices.IndexFunc(r.values[from:], func(v string) bool { return r.got[name][v] != 1 }); at >= 0 {
				value := r.values[from+at]
				problems = append(problems, fmt.Sprintf("%s has got %s %d times", name, value, r.got[name][value]))
			}
		}
		return problems
	})
}

func (r *repartitioned) startFranzConsumer() (stop func()) {
	cl := r.client(kgo.ConsumeTopics("orders"), kgo.ConsumerGroup("franz-go-group"))
	go r.consume(r.ctx, "franz-go-group", cl)
	return cl.Close
}

func TestACompactedTopicIsRepartitionedUnderRunningConsumers(t *testing.T) {
	for _, partitioner := range []string{"java", "librdkafka"} {
		t.Run(partitioner, func(t *testing.T) {
			r := startRepartitioned(t, partitioner)
			defer r.logErrors()
			consumers := slices.DeleteFunc(slices.Clone(orderConsumers), func(name string) bool { return name == "streams" })
			r.run("queue create queue --topic orders")
			t.Setenv("ONLY_CONSUME", "true")
			libs, servers := kafkaLibs(t), strings.Join(r.seeds, ",")
			python, err := kafka.Python(r.ctx)
			if err != nil {
				t.Fatal(err)
			}
			r.start(libs.Program(r.ctx, compiled(t, libs), "Orders", servers))
			r.start(exec.CommandContext(r.ctx, python, "testdata/orders.py", servers))
			stopFranz := r.startFranzConsumer()
			for lacksOne := true; lacksOne; time.Sleep(time.Second) { // most consumers begin at the end
				r.write(1)
				r.mu.Lock()
				lacksOne = slices.ContainsFunc(consumers, func(name string) bool { return len(r.got[name]) == 0 })
				r.mu.Unlock()
			}
			from := len(r.values)
			r.write(5000)
			for _, partitions := range []int{12, 2} {
				r.run(fmt.Sprintf("topic repartition orders --partitions %d --partitioner %s", partitions, partitioner))
				r.write(5000)
				began := time.Now()
				r.run("topic repartition orders --finish")
				t.Logf("the producers have waited %v", time.Since(began))
				r.write(5000)
				stopFranz()
				stopFranz = r.startFranzConsumer()
				r.expectConsumedOnce(from, consumers...)
				if _, got := r.expectWhole(); got != partitions {
					t.Fatalf("the topic has %d partitions, want %d", got, partitions)
				}
			}
			r.run("config set topic/orders max.compaction.lag.ms=1000 delete.retention.ms=1000")
			for records := 1 << 30; records > len(r.latest); time.Sleep(2 * time.Second) {
				records, _ = r.expectWhole()
			}
		})
	}
}

func TestAKillAtAnyStepOfARepartitionLeavesOneWholeTopic(t *testing.T) {
	r := startRepartitioned(t, "librdkafka")
	r.write(200_000)
	r.run("consume orders --group readers --exit-at-end")
	_, has := r.expectWhole()
	for round := range 14 {
		before, wanted := len(r.values), []int{12, 2, 3}[round%3]
		if wanted == has {
			wanted++
		}
		command := startMember(t, r.command(fmt.Sprintf(
			"topic repartition orders --partitions %d --partitioner librdkafka --finish", wanted)), "")
		after, victim := time.Duration(round)*160*time.Millisecond, r.all[[]int{0, 1, 0, 2}[round%4]]
		time.Sleep(after)
		victim.Kill()
		time.Sleep(time.Duration(r.random.IntN(3)) * time.Second)
		victim.restart(t)
		r.all.await(t)
		failure := <-command.ended
		t.Logf("a kill after %v: %v\n%s", after, failure, command)
		if failure != nil { // the command may have lost its request's answer
			_ = r.command("topic repartition orders --cancel").Run() // fails if the brokers have cancelled it
		}
		r.write(100)
		_, got := r.expectWhole()
		if got != wanted && (failure == nil || got != has) {
			t.Fatalf("the topic has %d partitions, and had %d", got, has)
		}
		has = got
		consumed := slices.Sorted(strings.FieldsSeq(r.run("consume orders --group readers --exit-at-end")))
		consumed = slices.DeleteFunc(consumed, func(value string) bool { return !strings.HasPrefix(value, "v") })
		if !slices.Equal(consumed, r.values[before:]) {
			t.Fatalf("the group gets %d values, want %d", len(consumed), len(r.values)-before)
		}
	}
}
