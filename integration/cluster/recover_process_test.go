package cluster

import (
	"crypto/sha256"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
)

// hashFiles returns a checksum of each file below dir, apart from the large and empty ballast.
func hashFiles(t *testing.T, dir string) map[string][sha256.Size]byte {
	t.Helper()
	sums := map[string][sha256.Size]byte{}
	err := filepath.WalkDir(dir, func(name string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() || e.Name() == "ottla.ballast" {
			return err
		}
		content, err := os.ReadFile(name)
		sums[name] = sha256.Sum256(content)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return sums
}

func TestAClusterIsRecoveredFromOneVoter(t *testing.T) {
	t.Parallel()
	c := startProcesses(t, bothRoles, bothRoles, bothRoles)
	first := c.nodes[0]
	first.mustRun(t, "cluster", "health", "--wait", "1m")
	first.mustRun(t, "topic", "create", "t", "-p", "2", "-r", "3", "--config", "min.insync.replicas=2")
	first.node().produce(t, "t", 0, 10)
	first.node().produce(t, "t", 1, 10)
	var offsets kadm.Offsets
	offsets.AddOffset("t", 0, 7, -1)
	if err := first.node().admin(t).CommitAllOffsets(t.Context(), "g", offsets); err != nil {
		t.Fatal(err)
	}
	c.add("broker")
	recoverFirst := []string{"cluster", "recover", "--data", c.data[0]}
	matches(t, "a running node", first.mustFail(t, recoverFirst...), "a node is running on it")
	for _, i := range []int{1, 2, 3, 0} {
		c.nodes[i].Kill()
	}

	matches(t, "an empty directory", first.mustFail(t, "cluster", "recover", "--data", t.TempDir()),
		"not the data directory")
	matches(t, "a broker", first.mustFail(t, "cluster", "recover", "--data", c.data[3]), "only a broker")
	before := hashFiles(t, c.data[0])
	matches(t, "--dry-run", first.mustRun(t, append(recoverFirst, "--dry-run")...),
		"(?s)Node 2 .* is unregistered.*What may be lost.*Of 5 partitions, this node serves 5.*nothing was changed")
	matches(t, "without an answer", first.mustFail(t, recoverFirst...), "not confirmed")
	same(t, "the files", hashFiles(t, c.data[0]), before)
	asked := command(t, recoverFirst...)
	asked.Stdin = strings.NewReader("yes\n")
	out, err := asked.CombinedOutput()
	id := regexp.MustCompile(`new id is (\S+)\.`).FindSubmatch(out)
	if err != nil || id == nil {
		t.Fatalf("%v\n%s", err, out)
	}
	matches(t, "a second time", first.mustRun(t, append(recoverFirst, "--yes", "-o", "json")...), `"action": "none"`)

	first = serve(t, c.data[0], "--listen", first.kafka)
	c.nodes[0] = first
	first.node().produce(t, "t", 0, 1)
	first.node().consumeAll(t, "t", 21)
	same(t, "the committed offset", first.node().committed(t, "g", "t", 0), int64(7))

	matches(t, "an old node", first.mustFail(t, "serve", "--data", c.data[1], "--listen", c.nodes[1].kafka, "--http", ""),
		"must not run.*--cluster-id "+string(id[1]))
	eventually(t, "health reports the old node", func() (any, bool) {
		out := first.mustRun(t, "cluster", "health")
		return out, strings.Contains(out, "old node 2 ") && strings.Contains(out, "lost in a recovery")
	})

	first.mustRun(t, "cluster", "recover", "--data", c.data[3], "--join", first.kafka,
		"--cluster-id", string(id[1]), "--yes")
	broker := serve(t, c.data[3], "--set", "process.roles=broker")
	c.add(bothRoles)
	matches(t, "refilled", first.mustRun(t, "cluster", "health", "--wait", "1m"), "(?s)^all is well.*old node 2 came back")
	topics, err := broker.node().admin(t).ListTopics(t.Context(), "t")
	if err != nil || len(topics["t"].Partitions[0].ISR) != 3 {
		t.Errorf("%v, %+v", err, topics)
	}
}
