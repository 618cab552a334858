package cluster

import (
	"io"
	"net/http"
	"strings"
	"sync"
	"syscall"
	"testing"
)

func (p *process) awaitMetricLine(t testing.TB, line string) {
	t.Helper()
	eventually(t, "the metrics have "+line, func() (any, bool) {
		resp, err := http.Get("http://" + p.http + "/metrics")
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		body, err := io.ReadAll(resp.Body)
		return err, strings.Contains(string(body), "\n"+line+"\n")
	})
}

// One lost voter is killed and the other is frozen, so one refuses connections and one hangs them.
func TestEverySurvivorReportsALostQuorum(t *testing.T) {
	t.Parallel()
	for _, survivor := range []string{"leader", "follower"} {
		t.Run(survivor, func(t *testing.T) {
			t.Parallel()
			c := startProcesses(t, bothRoles, bothRoles, bothRoles)
			kept := c.awaitVoters(c.nodes[0], 3)
			if survivor == "follower" {
				kept = (kept + 1) % 3
			}
			c.add(bothRoles) // a learner
			c.add("broker")
			c.add("controller")
			survivors := append([]*process{c.nodes[kept]}, c.nodes[3:]...)
			for _, p := range survivors {
				p.awaitMetricLine(t, "ottla_raft_has_leader 1")
			}

			killed, frozen := c.nodes[(kept+1)%3], c.nodes[(kept+2)%3]
			frozen.signal(t, syscall.SIGSTOP)
			killed.Kill()
			var asking sync.WaitGroup
			for _, p := range survivors {
				asking.Go(func() {
					out := p.mustFail(t, "cluster", "health", "--check", "--brokers", killed.kafka+","+p.kafka)
					matches(t, "health", out, "^the metadata quorum is lost.*Start the stopped controllers")
					matches(t, "the killed node", out, "Not answering: .*"+killed.kafka)
					matches(t, "the frozen node", out, "Not answering: .*"+frozen.kafka)
				})
			}
			asking.Wait()
			for _, p := range survivors {
				p.awaitMetricLine(t, "ottla_raft_has_leader 0")
			}

			frozen.signal(t, syscall.SIGCONT)
			for _, p := range survivors {
				p.awaitMetricLine(t, "ottla_raft_has_leader 1")
			}
			if out := survivors[0].mustRun(t, "cluster", "health"); strings.Contains(out, "quorum is lost") {
				t.Errorf("with two of three voters:\n%s", out)
			}
			for _, p := range survivors {
				p.Kill()
				matches(t, "the log", p.stderr.String(),
					`(?s)level=ERROR msg="lost contact with the metadata quorum.*msg="contact with the metadata quorum restored`)
			}
		})
	}
}
