//go:build clients

package clients

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/integration/kafka"
)

// transcript runs the steps against a cluster: name → normalised output.
func transcript(t *testing.T, libs kafka.Libs, n nodes, steps []step) map[string]string {
	t.Helper()
	r := &reader{t: t, nodes: n, dir: t.TempDir(), members: map[string]*member{}, tools: kafka.Toolbox{Libs: libs, Classes: compiled(t, libs)}}
	defer r.tools.Close()
	out := map[string]string{}
	for _, s := range steps {
		began := time.Now()
		out[s.name] = s.arrange(r.nodes.normalise(r.read(s)))
		if d := time.Since(began); d > 3*time.Second {
			t.Logf("slow step on %s: %q took %v", n[0].name, s.name, d.Round(time.Second/10))
		}
	}
	return out
}

// reader is a script under way against one cluster.
type reader struct {
	t       *testing.T
	nodes   nodes
	dir     string // $D
	tools   kafka.Toolbox
	members map[string]*member
}

// read does what s says, and returns what was printed.
func (r *reader) read(s step) string {
	ctx, cancel := context.WithTimeout(r.t.Context(), patience)
	defer cancel()
	for name, text := range s.files {
		file := filepath.Join(r.dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o755), os.WriteFile(file, []byte(r.fill(text)), 0o644)); err != nil {
			r.t.Error(err)
		}
	}
	switch args := strings.Fields(r.fill(s.args)); {
	case !s.invokes():
		r.happen(s)
	case s.until != "" && s.tool == kcat:
		r.members[s.name] = startMember(r.t, exec.CommandContext(r.t.Context(), kcat, args...), s.until)
	case s.until != "":
		r.members[s.name] = startMember(r.t, r.tools.Libs.Program(r.t.Context(), r.tools.Classes, s.tool, args...), s.until)
	case s.ends != "":
		return r.members[s.ends].end(ctx, r.t, syscall.SIGTERM)
	case s.kills != "":
		return r.members[s.kills].end(ctx, r.t, syscall.SIGKILL)
	case s.alone:
		return run(r.tools.Libs.Tool(ctx, "256m", s.tool, args...), s.stdin)
	case s.tool == kcat || filepath.IsAbs(s.tool):
		return s.askUntilSettled(func() (string, bool) {
			return run(exec.CommandContext(ctx, s.tool, args...), s.stdin), ctx.Err() == nil
		})
	case s.tool == librdkafka:
		return run(exec.CommandContext(ctx, "/usr/bin/python3", append([]string{librdkafka}, args...)...), "") // the one that has Debian's packages
	default:
		said := s.askUntilSettled(func() (string, bool) {
			out, code, err := r.tools.Run(ctx, s.stdin, s.tool, args)
			return ended(string(out), code, err), err == nil
		})
		if len(r.nodes) > 1 && changes.MatchString(s.args) {
			r.nodes.settle(ctx)
		}
		return said
	}
	return ""
}

// askUntilSettled repeats ask until its output contains s.settles, the tool cannot run or the time is up. It returns
// the last output.
func (s step) askUntilSettled(ask func() (said string, ran bool)) string {
	said, ran := ask()
	deadline, tick := time.Now().Add(settleWithin), time.Tick(50*time.Millisecond)
	for ran && !strings.Contains(said, s.settles) && time.Now().Before(deadline) {
		<-tick
		said, ran = ask()
	}
	return said
}

// changes finds the invocations that change metadata.
var changes = regexp.MustCompile(`--(create|alter|delete)\b`)

// happen does to a node, or awaits of a tool, what s says.
func (r *reader) happen(s step) {
	switch {
	case s.waits != "":
		r.members[s.waits].await(r.t, s.until)
		return
	case s.share != nil:
		var members []*member
		for _, name := range s.share {
			members = append(members, r.members[name])
		}
		awaitShares(r.t, s.name, members)
		return
	case s.stops > 0:
		r.nodes[s.stops-1].stop(r.t)
	case s.crashes > 0:
		r.nodes[s.crashes-1].Kill()
	case s.starts > 0:
		r.nodes[s.starts-1].restart(r.t)
	case s.joins:
		r.nodes = append(slices.Clone(r.nodes), r.nodes[0].another(r.t))
	}
	r.nodes.await(r.t)
}

// fill puts the values of this run into a text: see step.
func (r *reader) fill(text string) string {
	for i, b := range slices.Backward(r.nodes) {
		for _, v := range []struct{ letter, value string }{{"B", b.address}, {"C", b.controller}, {"L", b.data}, {"M", b.more}} {
			text = strings.ReplaceAll(text, fmt.Sprint("$", v.letter, i+1), v.value)
		}
		if name := fmt.Sprint("$V", i+1); strings.Contains(text, name) {
			text = strings.ReplaceAll(text, name, r.nodes.directory(int32(i+1)))
		}
	}
	values := []string{"$B", r.nodes[0].address, "$D", r.dir}
	if strings.Contains(text, "$F") {
		f := r.nodes.metadataFeature()
		values = append(values, "$F-min", fmt.Sprint(f.MinVersion), "$F-max", fmt.Sprint(f.MaxVersion), "$F", f.Name)
	}
	return strings.NewReplacer(values...).Replace(text)
}

func (n nodes) metadataFeature() kmsg.ApiVersionsResponseSupportedFeature {
	x := &exchange{broker: n[0], known: newRawNames(n...)}
	defer x.hangUp()
	return x.metadataFeature()
}

// directory is the id of the folder in which a voter has the quorum's log.
func (n nodes) directory(id int32) string {
	x := &exchange{broker: n[0], known: newRawNames(n...)}
	defer x.hangUp()
	for _, v := range x.quorum().CurrentVoters {
		if v.ReplicaID == id {
			return base64.RawURLEncoding.EncodeToString(v.ReplicaDirectoryID[:])
		}
	}
	return "NONE"
}

// run executes one invocation and returns what it printed and its exit code.
func run(cmd *exec.Cmd, stdin string) string {
	cmd.Stdin = strings.NewReader(stdin)
	out, err := cmd.CombinedOutput()
	if exit := (*exec.ExitError)(nil); errors.As(err, &exit) {
		return ended(string(out), exit.ExitCode(), nil)
	}
	return ended(string(out), 0, err)
}

func ended(said string, code int, err error) string {
	switch {
	case err != nil:
		return said + fmt.Sprintf("error %v\n", err)
	case code != 0:
		return said + fmt.Sprintf("exit %d\n", code)
	}
	return said
}

// arrange leaves out and sorts lines as s says.
func (s step) arrange(said string) string {
	lines := strings.Split(said, "\n")
	lines = slices.DeleteFunc(lines, func(line string) bool { return !strings.Contains(line, s.only) })
	if s.anywhere {
		for i := range lines {
			lines[i] = partitionNumber.ReplaceAllString(lines[i], "")
		}
	}
	if s.unordered || s.anywhere {
		for i, line := range lines {
			if strings.HasPrefix(line, " \t") { // kafka-acls puts a blank before whichever ACL its hash set yields first
				lines[i] = line[1:]
			}
		}
		slices.Sort(lines)
	}
	return strings.Join(lines, "\n")
}

var partitionNumber = regexp.MustCompile(`Partition: \d+|\[\d+\]`)

func writeTranscript(t *testing.T, name string, steps []step, said map[string]string) {
	t.Helper()
	var b strings.Builder
	for _, s := range steps {
		fmt.Fprintf(&b, "=== %s\n> %s %s\n%s\n", s.name, s.tool, s.args, said[s.name])
	}
	if err := os.WriteFile(name, []byte(b.String()), 0o644); err != nil {
		t.Error(err)
	}
}

// What changes from run to run, or from broker to broker without meaning: ports, ids, times and rates.
var noise = []struct {
	re *regexp.Regexp
	by string
}{
	{regexp.MustCompile(`TopicId: [\w-]{22}`), "TopicId: ID"},
	{regexp.MustCompile(`(Cluster ID:) [\w-]{22}`), "$1 ID"},
	{regexp.MustCompile(`(?m)^(ClusterId: +)[\w-]{22}$`), "$1 ID"},
	{regexp.MustCompile(`(?m)^(LeaderEpoch|HighWatermark|MaxFollowerLag|MaxFollowerLagTimeMs): +\d+$`), "$1: SOME"},
	{regexp.MustCompile(`(cluster id ")[\w-]{22}"`), `${1}ID"`},
	{regexp.MustCompile(`(directory id )[\w-]{22}`), "${1}ID"},
	{regexp.MustCompile(` \(controller\)`), ""}, // Apache Kafka names any broker
	{regexp.MustCompile(`(?m)^(console +)[\w-]{22}( +/HOST)`), "${1}MEMBER$2"},
	{regexp.MustCompile(`console-consumer-\d+`), "console-consumer-N"},
	{regexp.MustCompile(`(directoryId=|"directoryId": ")[\w-]{22}`), "${1}ID"},
	{regexp.MustCompile(`"endpoints": \["[^"\]]*"\]`), `"endpoints": ENDPOINTS`}, // the quorum of ours has no listeners of its own
	{regexp.MustCompile(`(?m)^(\d+\s+)[\w-]{22}(\s+)\d+(\s+)\d+(\s+)\d+(?: ms ago)?(\s+)\d+(?: ms ago)?(\s+(?:Leader|Follower|Observer))`), "${1}ID${2}END${3}LAG${4}NOW${5}NOW$6"},
	{regexp.MustCompile(`(?m)^\[[-0-9 :,]{23}\] `), ""},
	{regexp.MustCompile(`(?m)^\d{4}-\d\d-\d\d [\d:,]{12}: `), ""},
	{regexp.MustCompile(`clientId=adminclient-\d+`), "clientId=ADMIN"},
	{regexp.MustCompile(`TimeoutException: (?:Call\(|Timed out waiting for a node).*`), "TimeoutException"}, // its words depend on where the time was up
	{regexp.MustCompile(`\.\.\. \d+ more`), "... MORE"},                                                     // of a stack: whether a future was already done when it was asked
	{regexp.MustCompile(`(?:\d+ records sent, [^\n]*\s*)+`), "RECORDS SENT\n"},                              // one line more for every five seconds that it takes
	{regexp.MustCompile(`(?m)^%\d\|[\d.]+\|`), "%T|"},
	{regexp.MustCompile(`(?m)^%T\|GETPID\|.*: retrying\n`), ""}, // Apache Kafka is still fetching its first producer ids
	{regexp.MustCompile(`CreateTime:\d{13}`), "CreateTime:T"},
	{regexp.MustCompile(`(CreateTime: |Timestamp(?:Ms)?":)\d{13}`), "${1}T"},
	{regexp.MustCompile(`\[(\{"topic":"__consumer_offsets"[^}]*\}),(\{[^}]*\})\]`), "[$2,$1]"}, // the topics of a transaction are in the order of a hash table
	{regexp.MustCompile(`/tmp/[\w/.-]+/more\b`), "SECOND PATH"},
	{regexp.MustCompile(`/tmp/[\w/.-]+`), "PATH"},
	{regexp.MustCompile(`,?(\{"partitions":\[[^\n]*?"logDir":"[A-Z ]+"\})`), "\n$1\n"}, // directories come in the order of a hash table: on lines of their own they can be sorted
	{regexp.MustCompile(`\b[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}\b`), "UUID"},
	{regexp.MustCompile(`Valid states are: [\w, ]+`), "Valid states are: STATES"}, // the tool's, in the order of a hash table
	{regexp.MustCompile(`"timestamp":\d+`), `"timestamp":T`},
	{regexp.MustCompile(`"ts":\d{13}`), `"ts":T`},
	{regexp.MustCompile(`"size":[1-9]\d*`), `"size":SOME`},
	{regexp.MustCompile(`"avg_throughput":[\d.]+`), `"avg_throughput":RATE`},
	{regexp.MustCompile(`(?m)^\d{4}-[^,]+, \d{4}-[^,]+, ([\d.]+), [\d.]+, (\d+), .*$`), "T, T, $1, RATE, $2, RATES"},
	{regexp.MustCompile(`(?m) {2,}|[ \t]+$`), " "}, // columns are as wide as what is in them
	{regexp.MustCompile(`(?m)^\s+at .*\n`), ""},
	{regexp.MustCompile(`(?s)Terminate batch.*`), "Terminate batch"},
}

// normalise names the addresses: BROKER, PORT for the first node, BROKER2, PORT2 and so on for the others.
func (n nodes) normalise(s string) string {
	for i, b := range n {
		number := ""
		if i > 0 {
			number = fmt.Sprint(i + 1)
		}
		for _, named := range []struct{ address, name, port string }{{b.address, "BROKER", "PORT"}, {b.controller, "CONTROLLER", "CONTROLLERPORT"}} {
			_, port, _ := net.SplitHostPort(named.address)
			s = strings.ReplaceAll(s, named.address, named.name+number)
			s = regexp.MustCompile(`\b`+port+`\b`).ReplaceAllString(s, named.port+number)
		}
	}
	s = sortVoters(strings.ReplaceAll(s, "127.0.0.1", "HOST"))
	for _, n := range noise {
		s = n.re.ReplaceAllString(s, n.by)
	}
	return s
}

// settleWithin is how long a step is asked again. It is no count: a warm tool answers in milliseconds, and a throttled move takes its time.
const settleWithin = 20 * time.Second
