//go:build franzgo

package franzgo

import (
	"cmp"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/integration/diskless"
	"ottla/integration/process"
)

// Every test of pkg/kgo passes. RECORDS says how many records a test produces (50000), and ONLY is a
// regular expression that chooses tests.
func TestClientsOwnTestsPass(t *testing.T) { run(t, 1) }

// On three nodes every topic has three replicas.
func TestClientsOwnTestsPassOnThreeNodes(t *testing.T) { run(t, 3) }

// Every topic is diskless. Many tests wait for one small batch after the other, so the linger is 5 ms, or LINGER.
func TestClientsOwnTestsPassOnDisklessTopics(t *testing.T) {
	store := t.TempDir()
	run(t, 3, "--storage", "file://"+store, "--set", "log.diskless.enable=true",
		"--set", "ottla.diskless.linger.ms="+cmp.Or(os.Getenv("LINGER"), "5"))
	least, err := strconv.Atoi(recordsPerTest())
	if err != nil {
		t.Fatal(err)
	}
	if os.Getenv("ONLY") != "" {
		least = 1
	}
	diskless.ExpectRecords(t, store, least)
}

func recordsPerTest() string { return cmp.Or(os.Getenv("RECORDS"), "50000") }

func run(t *testing.T, count int, args ...string) {
	s := newSuite(t)
	said, err := s.run(t, startNodes(t, count, args...).Addresses())
	failed := named(said, "--- FAIL:")
	t.Logf("%d passed, %d failed", len(named(said, "--- PASS:")), len(failed))
	for _, name := range named(said, "--- SKIP:") {
		t.Logf("%s skips itself", name)
	}
	if err != nil || len(failed) > 0 {
		t.Fatalf("%v: %v\n%s", failed, err, tail(said, 60000))
	}
}

// suite is the tests of pkg/kgo.
type suite struct{ folder, binary string }

func newSuite(t *testing.T) suite {
	folder, binary := compile(t)
	return suite{folder, binary}
}

// run gives what the tests say. Topics get a replica on each node.
func (s suite) run(t *testing.T, seeds []string) (said string, err error) {
	cmd := exec.CommandContext(t.Context(), s.binary, "-test.v", "-test.timeout", "15m", "-test.run", os.Getenv("ONLY"))
	cmd.Dir = s.folder // as go test does: one of the tests reads the sources
	cmd.Env = append(os.Environ(), "KGO_SEEDS="+strings.Join(seeds, ","), "KGO_TEST_RF="+strconv.Itoa(len(seeds)),
		"KGO_TEST_RECORDS="+recordsPerTest(), "KGO_TEST_MAX_TOPIC_PARTS=31")
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// compile builds the tests of pkg/kgo. It builds them from this module, whose dependencies are compiled already.
func compile(t *testing.T) (folder, binary string) {
	t.Helper()
	module, err := exec.CommandContext(t.Context(), "go", "list", "-m", "-f", "{{.Dir}}", "github.com/twmb/franz-go").Output()
	if err != nil {
		t.Fatal(err)
	}
	folder, binary = filepath.Join(strings.TrimSpace(string(module)), "pkg", "kgo"), filepath.Join(t.TempDir(), "kgo.test")
	cmd := exec.CommandContext(t.Context(), "go", "test", "-c", "-vet=off", "-o", binary,
		"-modfile", withCorrectedWait(t, strings.TrimSpace(string(module))), "github.com/twmb/franz-go/pkg/kgo")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("compile franz-go's tests: %v\n%s", err, out)
	}
	return folder, binary
}

// startNodes starts so many nodes, which form a cluster. They end with the test.
func startNodes(t *testing.T, count int, args ...string) *process.Cluster {
	t.Helper()
	// franz-go tests against Kafka with this limit too. The consumers of TestShareGroupETL release records and leave
	// with prefetched ones, which can use up the default of 5 deliveries.
	args = append([]string{"--set", "group.share.delivery.count.limit=10"}, args...)
	c := process.NewCluster(t, count, process.Options{
		Patience: time.Minute, Args: args, StopAtEnd: true,
		Env: append(os.Environ(), "OTTLA_SECRET=a secret for the tests of clients"),
	})
	c.Bootstrap()
	awaitBrokers(t, c.Addresses())
	return c
}

// awaitBrokers waits until the nodes are one cluster.
func awaitBrokers(t *testing.T, addresses []string) {
	t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(addresses...))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for look := time.NewTicker(50 * time.Millisecond); ; <-look.C {
		brokers, err := kadm.NewClient(client).ListBrokers(ctx)
		if err == nil && len(brokers) == len(addresses) {
			return
		}
		if ctx.Err() != nil {
			t.Fatalf("%d of %d nodes are one cluster: %v", len(brokers), len(addresses), err)
		}
	}
}

// named are the tests, subtests too, of which it is said that they ended so ("--- PASS:"), or that they began ("=== RUN  ").
func named(said, so string) (names []string) {
	for _, m := range regexp.MustCompile(`(?m)^ *`+so+` (\S+)`).FindAllStringSubmatch(said, -1) {
		names = append(names, m[1])
	}
	return names
}

// tail is the last n bytes.
func tail(s string, n int) string { return s[max(0, len(s)-n):] }
