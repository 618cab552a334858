package cluster

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	launch "ottla/integration/process"
)

// processCluster is a cluster of real processes. Node i+1 is nodes[i].
type processCluster struct {
	t     *testing.T
	nodes []*process
	data  []string
}

// startProcesses starts one node for each value of process.roles.
func startProcesses(t *testing.T, roles ...string) *processCluster {
	t.Helper()
	c := &processCluster{t: t}
	for _, r := range roles {
		c.add(r)
	}
	return c
}

const bothRoles = "broker,controller"

func (c *processCluster) add(roles string) {
	c.t.Helper()
	address, err := launch.FreeAddress() // a restarted node needs its old address
	if err != nil {
		c.t.Fatal(err)
	}
	args := []string{"--listen", address, "--set", "process.roles=" + roles, "--set", "offsets.topic.num.partitions=3",
		"--set", "group.initial.rebalance.delay.ms=0"}
	if len(c.nodes) > 0 {
		args = append(args, launch.JoinArgs(c.nodes[0].kafka, c.data[0])...)
	}
	c.data = append(c.data, c.t.TempDir())
	c.nodes = append(c.nodes, serve(c.t, c.data[len(c.data)-1], args...))
}

// awaitVoters waits until the quorum has n voters, and returns the index of its leader.
func (c *processCluster) awaitVoters(via *process, n int) (leader int) {
	c.t.Helper()
	eventually(c.t, fmt.Sprintf("the quorum has %d voters", n), func() (any, bool) {
		var described struct {
			Quorum struct {
				Leader int
				Voters []struct{}
			}
		}
		out := via.mustRun(c.t, "cluster", "describe", "-o", "json")
		if err := json.Unmarshal([]byte(out), &described); err != nil {
			c.t.Fatal(err)
		}
		leader = described.Quorum.Leader - 1
		return out, len(described.Quorum.Voters) == n
	})
	return leader
}

// mustRun runs a command against the node and returns its output.
func (p *process) mustRun(t testing.TB, args ...string) string {
	t.Helper()
	out, complaint, err := p.run(t, args...)
	if err != nil {
		t.Fatalf("%v: %v\n%s\n%s", args, err, out, complaint)
	}
	return out
}

// mustFail runs a command that has to exit with code 1, and returns both of its outputs.
func (p *process) mustFail(t testing.TB, args ...string) string {
	t.Helper()
	out, complaint, err := p.run(t, args...)
	if exit, ok := errors.AsType[*exec.ExitError](err); !ok || exit.ExitCode() != 1 {
		t.Errorf("%v: %v instead of exit code 1\n%s\n%s", args, err, out, complaint)
	}
	return out + complaint
}

func TestHealthCheckSetsTheExitCode(t *testing.T) {
	t.Parallel()
	c := startProcesses(t, bothRoles, "broker")
	first, second := c.nodes[0], c.nodes[1]
	first.mustRun(t, "topic", "create", "t", "-p", "2", "-r", "1")
	matches(t, "a healthy cluster", first.mustRun(t, "cluster", "health", "--wait", "1m"), "^all is well")
	matches(t, "a healthy cluster", first.mustRun(t, "cluster", "health", "--check"), "^all is well")

	second.signal(t, syscall.SIGTERM)
	<-second.Exited()
	const offline = `(?s)t-\d is offline.*node 2 is down`
	matches(t, "without a flag", first.mustRun(t, "cluster", "health"), offline)
	matches(t, "--check", first.mustFail(t, "cluster", "health", "--check"), offline+".*not healthy: 2 findings")
	matches(t, "--check as JSON", first.mustFail(t, "cluster", "health", "--check", "-o", "json"), `"kind": "unavailable"`)
	matches(t, "--wait", first.mustFail(t, "cluster", "health", "--wait", "100ms"), offline+".*gave up waiting after 100ms")
	matches(t, "--wait for a stopped node", second.mustFail(t, "cluster", "health", "--wait", "100ms"), "no broker answers")
	matches(t, "a negative --wait", first.mustFail(t, "cluster", "health", "--wait", "-1s"),
		`"--wait" flag: it must not be negative`)

	// The node starts only after the waiting command has failed on its address once.
	listener, err := net.Listen("tcp", second.kafka)
	if err != nil {
		t.Fatal(err)
	}
	waiting := command(t, "cluster", "health", "--wait", "1m", "--brokers", second.kafka)
	var out strings.Builder
	waiting.Stdout, waiting.Stderr = &out, &out
	if err := waiting.Start(); err != nil {
		t.Fatal(err)
	}
	conn, err := listener.Accept()
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(listener.Close(), conn.Close()); err != nil {
		t.Fatal(err)
	}
	serve(t, c.data[1], "--listen", second.kafka, "--set", "process.roles=broker")
	if err := waiting.Wait(); err != nil || !strings.HasPrefix(out.String(), "all is well") {
		t.Errorf("--wait for a starting node: %v\n%s", err, &out)
	}
}

// A controller without the broker role holds no replicas, so only the quorum shows that it is gone.
func TestHealthReportsADeadVoterThatIsNoBroker(t *testing.T) {
	t.Parallel()
	c := startProcesses(t, bothRoles, "controller", "controller")
	c.awaitVoters(c.nodes[0], 3)
	c.nodes[0].mustRun(t, "cluster", "health", "--wait", "1m")
	c.nodes[2].Kill()
	eventually(t, "health misses the voter", func() (any, bool) {
		out := c.nodes[0].mustRun(t, "cluster", "health")
		return out, strings.HasPrefix(out, "node 3, one of the metadata quorum's 3 voters, does not answer")
	})
}

func TestANewClusterSurvivesAKillOnceItIsHealthy(t *testing.T) {
	t.Parallel()
	c := startProcesses(t, bothRoles, bothRoles, bothRoles)
	c.nodes[2].mustRun(t, "cluster", "health", "--wait", "1m")
	c.nodes[0].Kill() // the only voter at first
	eventually(t, "the other nodes fence the first", func() (any, bool) {
		out := c.nodes[1].mustRun(t, "cluster", "health")
		return out, strings.Contains(out, "node 1 is down")
	})
	serve(t, c.data[0], "--listen", c.nodes[0].kafka)
	c.nodes[1].mustRun(t, "cluster", "health", "--wait", "1m")
	c.nodes[1].Kill() // its log may be read only after it has ended
	matches(t, "the log of another node", c.nodes[1].stderr.String(),
		`(?s)msg="broker is down[^"]*" broker=1\n.*msg="broker is in service" broker=1\n`)
}
