//go:build clients

package clients

import (
	"os/exec"
	"path"
	"path/filepath"
	"sync"
	"testing"

	"ottla/integration/kafka"
)

// The same invocations against Apache Kafka and against ottla say the same, but for what differences.txt allows.
func TestToolsSayTheSame(t *testing.T) {
	if _, err := exec.LookPath(kcat); err != nil {
		t.Fatal(err) // steps would wait for members that never began
	}
	libs := kafkaLibs(t)
	allowed := readDifferences(t, "testdata/differences.txt")
	for _, c := range []struct {
		name  string
		steps []step
	}{{"topics", script()}, {"groups", groupSteps()}, {"kcat", kcatSteps()}, {"cluster", clusterSteps()}, {"quotas", quotaSteps()}, {"transactions", transactionSteps()}, {"librdkafka", librdkafkaSteps()}} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel() // they wait for timeouts now and then
			sayTheSame(t, libs, nodes{startKafka(t, libs)}, nodes{startOttla(t, "--set", "group.initial.rebalance.delay.ms=0")}, c.steps, allowed)
		})
	}
}

// What clients are answered that connect to the controllers: to a listener of their own there, to a node that is nothing else here.
func TestControllersSayTheSame(t *testing.T) {
	libs := kafkaLibs(t)
	peer := startKafka(t, libs)
	peer.address = peer.controller
	sayTheSame(t, libs, nodes{peer}, nodes{startOttla(t, "--set", "process.roles=controller")}, controllerSteps(), readDifferences(t, "testdata/differences.txt"))
}

// A node with two log directories: replicas move from one to the other.
func TestLogDirectoriesSayTheSame(t *testing.T) {
	libs := kafkaLibs(t)
	peer := formKafkaOf(t, libs, kafka.Options{Nodes: 1, Small: true, Two: true})
	dir := t.TempDir()
	own := serveOttlaWith(t, filepath.Join(dir, "data"), "--set", "log.dirs="+filepath.Join(dir, "data")+","+filepath.Join(dir, "more"))
	own.more = filepath.Join(dir, "more")
	sayTheSame(t, libs, peer, nodes{own}, directoriesSteps(), readDifferences(t, "testdata/differences.txt"))
}

// Clusters of three nodes answer the same, whoever is asked, also while one of them is down.
func TestClustersSayTheSame(t *testing.T) {
	libs := kafkaLibs(t)
	peer, own := formKafka(t, libs, 3), formOttla(t, 3)
	t.Run("requests", func(t *testing.T) { answerTheSame(t, nodesCases(), peer, own, "raw_nodes_differences.txt") })
	t.Run("tools", func(t *testing.T) {
		sayTheSame(t, libs, peer, own, nodesSteps(), readDifferences(t, "testdata/differences.txt"))
	})
}

// sayTheSame runs the steps against both, side by side.
func sayTheSame(t *testing.T, libs kafka.Libs, peer, own nodes, steps []step, allowed map[string]string) {
	t.Helper()
	if !own[0].needsLogin { // those steps list no broker configs
		own[0].storeKafkasMinISR(t)
	}
	var theirs, ours map[string]string
	var both sync.WaitGroup
	both.Go(func() { theirs = transcript(t, libs, peer, steps) })
	both.Go(func() { ours = transcript(t, libs, own, steps) })
	both.Wait()
	var names []string
	for _, s := range steps {
		if s.invokes() {
			names = append(names, s.name)
		}
		if s.deviation != nil {
			ours[s.name] = s.deviation(ours[s.name])
		}
	}
	judge(t, names, theirs, ours, allowed)
	if *rawMinutes != "" {
		writeTranscript(t, filepath.Join(*rawMinutes, path.Base(t.Name())+".txt"), steps, theirs)
	}
}

// judge fails for every invocation that differs and may not, or may and does not.
func judge(t *testing.T, names []string, theirs, ours, allowed map[string]string) {
	t.Helper()
	differ := 0
	for _, name := range names {
		same := theirs[name] == ours[name]
		reason, expected := allowed[name]
		switch {
		case same && expected:
			t.Errorf("%q is the same on both: take it out of differences.txt", name)
		case !same && expected:
			differ++
			t.Logf("%q differs, as allowed: %s", name, reason)
		case !same:
			differ++
			t.Errorf("%q differs.\nApache Kafka says:\n%s\nottla says:\n%s", name, theirs[name], ours[name])
		}
	}
	t.Logf("%d of %d invocations differ", differ, len(names))
}
