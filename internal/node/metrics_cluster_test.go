package node

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/protocol/memnet"
)

func scrapeText(n *Node) string {
	w := httptest.NewRecorder()
	n.metrics.handler().ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/metrics", nil))
	return w.Body.String()
}

func expectSeries(t *testing.T, n *Node, present bool, series ...string) {
	t.Helper()
	scrape := scrapeText(n)
	for _, s := range series {
		if strings.Contains(scrape, "\n"+s+"\n") != present {
			t.Errorf("node %d exports %s: %v", n.id, s, !present)
		}
	}
}

func TestASurvivorClaimsNoZerosWithoutAQuorum(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startLagCluster(t)
		zeros := []string{
			`ottla_cluster_partitions{state="leaderless"} 0`, `ottla_cluster_partitions{state="reassigning"} 0`,
			`ottla_cluster_unfinished_partitions{work="growth"} 0`, "ottla_cluster_metadata_stale 0",
			`ottla_leader_partition_states{state="under_min_isr"} 0`,
		}
		expectSeries(t, c.nodes[0], true, zeros...)
		for _, n := range c.nodes[1:] {
			if err := n.Close(context.Background()); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(10 * time.Second)
		expectSeries(t, c.nodes[0], false, zeros...)
		expectSeries(t, c.nodes[0], true, "ottla_cluster_metadata_stale 1", "ottla_controller_active 0")
	})
}

func TestEveryNodeExportsAStuckReassignment(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startLagCluster(t)
		leader, target := c.nodes[0], c.nodes[2]
		var req kadm.AlterPartitionAssignmentsReq
		for n, p := range leader.metadata.Image().Topic("t").Partitions {
			if p.Leader == leader.id {
				req.Assign("t", int32(n), []int32{int32(target.id)})
			}
		}
		if err := target.Close(context.Background()); err != nil {
			t.Fatal(err)
		}
		time.Sleep(5 * time.Second)
		if resp, err := c.admin.AlterPartitionAssignments(t.Context(), req); err != nil || resp.Error() != nil {
			t.Fatal(resp, err)
		}
		time.Sleep(5 * time.Second)
		for _, n := range c.nodes[:2] {
			expectSeries(t, n, true, `ottla_cluster_unfinished_partitions{work="reassignment"} 2`)
		}
		expectSeries(t, leader, true, "ottla_replica_copy_lag_records 300")
	})
}

func TestADecommissionIsUnfinishedAfterItsLastReplicaHasMoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network, seed := memnet.New(), lagHost(0)+":9092"
		first := startMemoryNode(t, network, 0, nil)
		startMemoryNode(t, network, 1, []string{seed})
		cl, err := kgo.NewClient(kgo.SeedBrokers(seed), kgo.Dialer(network.Dial))
		if err != nil {
			t.Fatal(err)
		}
		defer cl.Close()
		for marked, want := range map[string]string{"2": "1", "9": "0", "": "0"} { // node 9 is not registered
			change := []kadm.AlterConfig{{Name: "ottla.decommissioned", Value: &marked}}
			if resp, err := kadm.NewClient(cl).AlterBrokerConfigs(t.Context(), change); err != nil || resp[0].Err != nil {
				t.Fatal(resp, err)
			}
			time.Sleep(time.Second)
			expectSeries(t, first, true, `ottla_cluster_unfinished_partitions{work="decommission"} `+want)
		}
	})
}

func TestEachMemoryLimitIsPairedWithItsUse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var used int64
		for _, n := range startLagCluster(t).nodes {
			limits, err := memoryLimitsOf(n.groups, n.transactions.Local)()
			if err != nil || len(limits) == 0 {
				t.Fatal(limits, err)
			}
			for _, l := range limits {
				if l.limitBytes != n.configs.values().Int(l.setting) || l.refusals != 0 {
					t.Errorf("%+v", l)
				}
				if l.setting == "ottla.groups.max.bytes" {
					used += l.usedBytes
				}
			}
		}
		if used == 0 {
			t.Error("a group with committed offsets uses no memory")
		}
	})
}

// sumOf adds up one series over the nodes, each of which must export it.
func sumOf(t *testing.T, nodes []*Node, series string) (sum float64) {
	t.Helper()
	for _, n := range nodes {
		_, rest, _ := strings.Cut(scrapeText(n), "\n"+series+" ")
		text, _, _ := strings.Cut(rest, "\n")
		value, err := strconv.ParseFloat(text, 64)
		if err != nil {
			t.Fatalf("%s of node %d: %v", series, n.id, err)
		}
		sum += value
	}
	return sum
}

func expectSums(t *testing.T, nodes []*Node, want map[string]float64) {
	t.Helper()
	for series, sum := range want {
		if got := sumOf(t, nodes, series); got != sum {
			t.Errorf("the sum of %s is %v, want %v", series, got, sum)
		}
	}
}

func TestLeadersCountEachPartitionAndISRChangeOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network, seed := memnet.New(), lagHost(0)+":9092"
		nodes := []*Node{startMemoryNode(t, network, 0, nil), startMemoryNode(t, network, 1, []string{seed})}
		cl, err := kgo.NewClient(kgo.SeedBrokers(seed), kgo.Dialer(network.Dial))
		if err != nil {
			t.Fatal(err)
		}
		defer cl.Close()
		admin := kadm.NewClient(cl)
		nodes = append(nodes, startMemoryNode(t, network, 2, []string{seed}))
		time.Sleep(time.Minute)
		for topic, minISR := range map[string]string{"one": "1", "two": "2", "three": "3"} {
			configs := map[string]*string{"min.insync.replicas": &minISR}
			if _, err := admin.CreateTopic(t.Context(), 3, 3, configs, topic); err != nil {
				t.Fatal(err)
			}
		}
		if _, err := admin.CreateTopic(t.Context(), 1, 1, nil, "moved"); err != nil {
			t.Fatal(err)
		}
		reassign := func(replicas ...*Node) {
			var ids []int32
			for _, n := range replicas {
				ids = append(ids, int32(n.id))
			}
			var req kadm.AlterPartitionAssignmentsReq
			req.Assign("moved", 0, ids)
			if resp, err := admin.AlterPartitionAssignments(t.Context(), req); err != nil || resp.Error() != nil {
				t.Fatal(resp, err)
			}
			time.Sleep(10 * time.Second)
		}
		state := func(name string) string { return `ottla_leader_partition_states{state="` + name + `"}` }

		reassign(nodes[1])
		expansions := sumOf(t, nodes, "ottla_isr_expansions_total")
		reassign(nodes[0], nodes[1])
		reassign(nodes[0])
		expectSums(t, nodes, map[string]float64{
			"ottla_leader_partitions": 10, "ottla_controller_active": 1,
			state("under_replicated"): 0, state("at_min_isr"): 4, state("under_min_isr"): 0,
			"ottla_isr_shrinks_total": 0, "ottla_isr_expansions_total": expansions + 1,
		})

		if err := nodes[2].Close(context.Background()); err != nil {
			t.Fatal(err)
		}
		time.Sleep(10 * time.Second)
		reassign(nodes[0], nodes[2]) // it cannot finish, but the partition has all the copies that it had
		expectSums(t, nodes[:2], map[string]float64{
			"ottla_leader_partitions": 10, "ottla_controller_active": 1, "ottla_isr_shrinks_total": 9,
			state("under_replicated"): 9, state("at_min_isr"): 4, state("under_min_isr"): 3,
			state("reassigning"): 1, state("not_preferred"): 3,
		})
		expectSeries(t, nodes[0], true,
			`ottla_cluster_brokers{state="active"} 2`, `ottla_cluster_brokers{state="fenced"} 1`)
	})
}

func TestTheOldestOpenTransactionSetsTheAge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := memnet.New()
		nodes := []*Node{startMemoryNode(t, network, 0, nil)}
		var producers []*kgo.Client
		for _, id := range []string{"older", "newer"} {
			cl, err := kgo.NewClient(kgo.SeedBrokers(lagHost(0)+":9092"), kgo.Dialer(network.Dial),
				kgo.TransactionalID(id), kgo.TransactionTimeout(10*time.Minute), kgo.AllowAutoTopicCreation())
			if err != nil {
				t.Fatal(err)
			}
			defer cl.Close()
			if err := cl.BeginTransaction(); err != nil {
				t.Fatal(err)
			}
			if err := cl.ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr(); err != nil {
				t.Fatal(err)
			}
			producers = append(producers, cl)
			time.Sleep(time.Minute)
		}
		const age = "ottla_transaction_oldest_open_seconds"
		for i, cl := range producers {
			if minutes := int(sumOf(t, nodes, age) / 60); minutes != 2-i {
				t.Errorf("after %d commits the age is %d minutes", i, minutes)
			}
			if err := cl.EndTransaction(t.Context(), kgo.TryCommit); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second)
		}
		expectSums(t, nodes, map[string]float64{age: 0, "ottla_broker_records_in_total": 2})
	})
}
