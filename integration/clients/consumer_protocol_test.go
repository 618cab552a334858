//go:build clients

package clients

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/integration/kafka"
	"ottla/integration/process"
)

// consumerSettings make rebalances quick and their epochs independent of time.
var consumerSettings = []string{
	"group.initial.rebalance.delay.ms=0", "group.consumer.assignment.interval.ms=0", "group.consumer.max.size=4",
	"group.consumer.min.heartbeat.interval.ms=300", "group.consumer.heartbeat.interval.ms=300",
	"group.consumer.min.session.timeout.ms=3000", "group.consumer.session.timeout.ms=600000",
	"group.consumer.max.session.timeout.ms=600000",
}

// Consumer groups (KIP-848) behave as in Apache Kafka for raw requests, the tools, the Java consumer
// and librdkafka, and each broker reads the other's records.
func TestConsumerProtocolSaysTheSame(t *testing.T) {
	libs := kafkaLibs(t)
	peer := formKafkaOf(t, libs, kafka.Options{Nodes: 1, Small: true, Properties: consumerSettings})
	var args []string
	for _, s := range consumerSettings {
		args = append(args, "--set", s)
	}
	own := nodes{startOttla(t, args...)}
	t.Run("requests", func(t *testing.T) { answerTheSame(t, consumerCases(), peer, own, "consumer_differences.txt") })
	t.Run("tools", func(t *testing.T) { sayTheSame(t, libs, peer, own, consumerToolSteps(), nil) })
	t.Run("records", func(t *testing.T) { kafkaReadsConsumerRecords(t, libs, own) })
	t.Run("consumers", func(t *testing.T) {
		classes, python := compiled(t, libs), confluentKafka(t)
		for name, host := range map[string]hostCommand{
			"java": func(ctx context.Context, address string) *exec.Cmd {
				return libs.Program(ctx, classes, "ConsumerHost", address)
			},
			"librdkafka": func(ctx context.Context, address string) *exec.Cmd {
				return exec.CommandContext(ctx, python, "testdata/consumer_host.py", address)
			},
		} {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				var theirs, ours map[string]string
				var both sync.WaitGroup
				both.Go(func() { theirs = playConsumers(t, peer[0], name, host) })
				both.Go(func() { ours = playConsumers(t, own[0], name, host) })
				both.Wait()
				judge(t, slices.Sorted(maps.Keys(consumerScenes)), theirs, ours, nil)
			})
		}
	})
	t.Run("import", func(t *testing.T) { importKeepsConsumerGroups(t, peer[0], args) })
}

func confluentKafka(t *testing.T) string {
	t.Helper()
	python, err := kafka.Python(t.Context())
	need(t, err)
	return python
}

// hostCommand starts a process that runs consumers. It reads lines "start MEMBER SUBSCRIPTION
// SETTING=VALUE..." and "stop MEMBER", where a subscription is a topic or a regex that begins with ^.
// It prints "assigned MEMBER PARTITION", "revoked MEMBER PARTITION", "failed MEMBER WHY" and
// "stopped MEMBER".
type hostCommand func(ctx context.Context, address string) *exec.Cmd

// consumerHost is such a process, and what it has printed.
type consumerHost struct {
	cmd *exec.Cmd
	in  io.Writer

	mu      sync.Mutex
	owners  map[string]string // member by partition
	revoked map[string]int    // partitions by member
	ended   map[string]string // by member: why it failed, or "stopped"
}

func startConsumerHost(t *testing.T, b *broker, command hostCommand) *consumerHost {
	h := &consumerHost{
		cmd: command(t.Context(), b.address), owners: map[string]string{}, revoked: map[string]int{}, ended: map[string]string{},
	}
	in, inErr := h.cmd.StdinPipe()
	out, outErr := h.cmd.StdoutPipe()
	if err := errors.Join(inErr, outErr, h.cmd.Start()); err != nil {
		panic(err)
	}
	h.in = in
	var reading sync.WaitGroup
	reading.Go(func() {
		for lines := bufio.NewScanner(out); lines.Scan(); {
			if err := h.note(strings.Fields(lines.Text())); err != nil {
				t.Errorf("on %s: %v", b.name, err)
			}
		}
		_ = h.cmd.Wait() // it is always killed
	})
	t.Cleanup(reading.Wait)
	return h
}

func (h *consumerHost) note(words []string) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	switch words = append(words, "", "", ""); words[0] {
	case "assigned":
		if owner, owned := h.owners[words[2]]; owned && owner != words[1] {
			return fmt.Errorf("%s got %s while %s owns it", words[1], words[2], owner)
		}
		h.owners[words[2]] = words[1]
	case "revoked":
		delete(h.owners, words[2])
		h.revoked[words[1]]++
	case "failed":
		h.ended[words[1]] = words[2]
	case "stopped":
		maps.DeleteFunc(h.owners, func(_, owner string) bool { return owner == words[1] })
		if h.ended[words[1]] == "" {
			h.ended[words[1]] = "stopped"
		}
	}
	return nil
}

// scene is one story of a group on one broker. Its group and its topic have the scene's name.
type scene struct {
	t       *testing.T
	name    string
	broker  *broker
	admin   *kadm.Client
	command hostCommand
	host    *consumerHost
	said    strings.Builder
}

var consumerScenes = map[string]func(s *scene){
	"leave": func(s *scene) {
		s.start("a", s.name, "group.protocol=consumer")
		s.shares("a", 6)
		s.start("b", s.name, "group.protocol=consumer")
		s.start("c", s.name, "group.protocol=consumer")
		s.shares("a", 2, "b", 2, "c", 2)
		s.stop("a")
		s.shares("b", 3, "c", 3)
	},
	"kill": func(s *scene) {
		s.setSessionTimeout("5000")
		// Kafka's broker applies the config after it has answered, but before it assigns a later topic.
		topic := s.name + "-later"
		s.createTopic(topic, 6)
		doomed := &scene{t: s.t, name: s.name, host: startConsumerHost(s.t, s.broker, s.command)}
		doomed.start("a", topic, "group.protocol=consumer")
		s.start("b", topic, "group.protocol=consumer")
		s.await("a has 3 partitions", func() bool { return doomed.count("a") == 3 })
		s.shares("b", 3)
		if err := doomed.host.cmd.Process.Kill(); err != nil {
			s.t.Error(err)
		}
		s.shares("b", 6)
	},
	"regex": func(s *scene) {
		s.start("a", "^"+s.name+".*", "group.protocol=consumer")
		s.shares("a", 6)
		s.createTopic(s.name+"-more", 2)
		s.shares("a", 8)
	},
	"static": func(s *scene) {
		s.start("a", s.name, "group.protocol=consumer", "group.instance.id=i-a")
		s.shares("a", 6)
		s.start("b", s.name, "group.protocol=consumer", "group.instance.id=i-b")
		s.shares("a", 3, "b", 3)
		s.start("twin", s.name, "group.protocol=consumer", "group.instance.id=i-b")
		s.awaitEnd("twin")
		s.stop("b")
		s.start("b2", s.name, "group.protocol=consumer", "group.instance.id=i-b")
		s.shares("a", 3, "b2", 3)
		s.locked(func() { fmt.Fprintln(&s.said, "a revoked", s.host.revoked[s.name+"/a"]) })
	},
	"migration": func(s *scene) {
		s.start("old", s.name, "group.protocol=classic", "heartbeat.interval.ms=300")
		s.shares("old", 6)
		s.start("new", s.name, "group.protocol=consumer")
		s.shares("old", 3, "new", 3)
		s.start("late", s.name, "group.protocol=classic", "heartbeat.interval.ms=300")
		s.shares("old", 2, "new", 2, "late", 2)
		s.stop("new")
		s.shares("old", 3, "late", 3)
	},
}

// playConsumers plays all scenes at once, and returns what each has seen.
func playConsumers(t *testing.T, b *broker, client string, command hostCommand) map[string]string {
	host, said := startConsumerHost(t, b, command), map[string]string{}
	admin := adminOf(t, b)
	var mu sync.Mutex
	var all sync.WaitGroup
	for name, play := range consumerScenes {
		all.Go(func() {
			s := &scene{t: t, name: client + "-" + name, broker: b, admin: admin, command: command, host: host}
			s.createTopic(s.name, 6)
			play(s)
			mu.Lock()
			defer mu.Unlock()
			said[name] = s.said.String()
		})
	}
	all.Wait()
	return said
}

func adminOf(t *testing.T, b *broker) *kadm.Client { return kadm.NewClient(client(t, b.address)) }

func (s *scene) createTopic(name string, partitions int32) {
	if _, err := s.admin.CreateTopic(s.t.Context(), partitions, 1, nil, name); err != nil {
		s.t.Error(err)
	}
}

func (s *scene) setSessionTimeout(ms string) {
	x := &exchange{broker: s.broker, known: newRawNames(s.broker)}
	defer x.hangUp()
	resp := must[*kmsg.IncrementalAlterConfigsResponse](x, 1, &kmsg.IncrementalAlterConfigsRequest{
		Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: s.name,
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "consumer.session.timeout.ms", Value: &ms}},
		}},
	})
	if code := resp.Resources[0].ErrorCode; code != 0 {
		s.t.Errorf("on %s: setting the session timeout: error %d", s.broker.name, code)
	}
}

func (s *scene) tell(words ...string) {
	if _, err := io.WriteString(s.host.in, strings.Join(words, " ")+"\n"); err != nil {
		s.t.Error(err)
	}
}

func (s *scene) start(member, subscription string, settings ...string) {
	s.tell(append([]string{"start", s.name + "/" + member, subscription, "group.id=" + s.name}, settings...)...)
}

func (s *scene) stop(member string) {
	s.tell("stop", s.name+"/"+member)
	s.awaitEnd(member)
}

func (s *scene) awaitEnd(member string) {
	how := ""
	s.await(member+" ends", func() bool {
		s.locked(func() { how = s.host.ended[s.name+"/"+member] })
		return how != ""
	})
	fmt.Fprintln(&s.said, member, how)
}

func (s *scene) locked(f func()) {
	s.host.mu.Lock()
	defer s.host.mu.Unlock()
	f()
}

func (s *scene) count(member string) (n int) {
	s.locked(func() {
		for _, owner := range s.host.owners {
			if owner == s.name+"/"+member {
				n++
			}
		}
	})
	return n
}

// shares waits until each member has so many partitions and the group is stable, and notes its type.
func (s *scene) shares(pairs ...any) {
	x := &exchange{broker: s.broker, known: newRawNames(s.broker)}
	defer x.hangUp()
	groupType := ""
	s.await(fmt.Sprint("shares of ", pairs), func() bool {
		for pair := range slices.Chunk(pairs, 2) {
			if s.count(pair[0].(string)) != pair[1].(int) {
				return false
			}
		}
		stable := &kmsg.ListGroupsRequest{StatesFilter: []string{"Stable"}}
		for _, g := range must[*kmsg.ListGroupsResponse](x, 5, stable).Groups {
			if g.Group == s.name {
				groupType = g.GroupType
			}
		}
		return groupType != ""
	})
	fmt.Fprintln(&s.said, groupType, pairs)
}

func (s *scene) await(what string, done func() bool) {
	giveUp := time.After(patience)
	for look := time.Tick(20 * time.Millisecond); !done() && !s.t.Failed(); {
		select {
		case <-look:
		case <-giveUp:
			s.locked(func() {
				s.t.Errorf("%s on %s: no sign of %s: %v %v", s.name, s.broker.name, what, s.host.owners, s.host.ended)
			})
		}
	}
}

// consumerToolSteps look at the groups that consumerCases leave behind.
func consumerToolSteps() (steps []step) {
	add := func(tool, args string) {
		name := tool[strings.LastIndexByte(tool, '.')+1:] + " " + args
		steps = append(steps, step{name: name, tool: tool, args: "--bootstrap-server $B " + args, unordered: true})
	}
	add(allGroups, "--list")
	add(allGroups, "--list --group-type consumer")
	add(groups, "--list --type --state")
	add(groups, "--list --state Reconciling,Assigning")
	for _, group := range []string{shownGroup, emptyGroup} {
		for _, how := range []string{"--offsets --verbose", "--members --verbose", "--state --verbose"} {
			add(groups, "--describe --group "+group+" "+how)
		}
		add(groups, "--reset-offsets --to-earliest --all-topics --execute --group "+group)
		add(groups, "--delete-offsets --topic "+group+" --group "+group)
		add(groups, "--delete --group "+group)
	}
	add(allGroups, "--list --consumer")
	return steps
}

func kafkaReadsConsumerRecords(t *testing.T, libs kafka.Libs, own nodes) {
	dump := step{name: "dump", tool: "org.apache.kafka.tools.DumpLogSegments", args: fmt.Sprintf(
		"--offsets-decoder --files $L1/__consumer_offsets-%d/%020d.log", groupShard(shownGroup), 0)}
	said := transcript(t, libs, own, []step{dump})[dump.name]
	for _, want := range []string{
		`"metadataHash":`, `"assignmentTimestamp":`, `"assignmentEpochs":[`, `"supportedProtocols":[{"name":"range"`,
		`"regularExpression":"shown.*"`, `"topics":["shown"]`, `"topicPartitions":[{"topicId"`,
	} {
		if !strings.Contains(said, want) || strings.Contains(said, "Error") {
			t.Fatalf("Kafka's tool does not find %s in ottla's log, or fails:\n%s", want, said)
		}
	}
}

func importKeepsConsumerGroups(t *testing.T, peer *broker, args []string) {
	look := func(b *broker) (kmsg.ConsumerGroupDescribeResponseGroup, *kmsg.ConsumerGroupHeartbeatResponse) {
		x := &exchange{broker: b, known: newRawNames(b)}
		defer x.hangUp()
		x.coordinated(shownGroup)
		described := x.describedConsumers(1, shownGroup).Groups[0]
		first := described.Members[0]
		return described, must[*kmsg.ConsumerGroupHeartbeatResponse](x, 1, beatOf(shownGroup, first.MemberID, first.MemberEpoch))
	}
	before, _ := look(peer)
	peer.stop(t)
	data := filepath.Join(t.TempDir(), "data")
	if out, err := exec.Command(process.Binary, "import", peer.data, "--data", data).CombinedOutput(); err != nil {
		t.Fatalf("import: %v\n%s", err, out)
	}
	after, beat := look(serveOttla(t, data, args...))
	if len(before.Members) != 3 || !reflect.DeepEqual(before, after) || beat.ErrorCode != 0 {
		t.Errorf("in Apache Kafka:\n%+v\nimported:\n%+v\na heartbeat gets %+v", before, after, beat)
	}
}
