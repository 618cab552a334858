package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin/apply"
	"ottla/internal/admin/groupadmin"
	"ottla/internal/base/local"
	"ottla/internal/registry/api"
	registry "ottla/internal/registry/client"
	"ottla/internal/throwaway/verbs"
)

// runVerb returns a command's answer as JSON, or its error.
func (r mergeRig) runVerb(file *apply.File, line string) string {
	r.t.Helper()
	access, err := local.AdminOf(r.nodes[0].Node)
	r.check(err)
	answer, err := verbs.Run(r.t.Context(), access, file, []byte(line))
	if err != nil {
		return err.Error()
	}
	text, err := json.Marshal(answer)
	r.check(err)
	return string(text)
}

func (r mergeRig) expectVerb(line, want string) {
	r.t.Helper()
	if got := r.runVerb(nil, line); !strings.Contains(got, want) {
		r.t.Fatalf("%s gives %s, want %s", line, got, want)
	}
}

func TestATestMovesLeadersAndCoordinators(t *testing.T) {
	withMerge(t, 3, func(t *testing.T, r mergeRig) {
		adm := r.all.admin(t)
		_, err := adm.CreateTopic(t.Context(), 1, 1, nil, "single")
		r.check(err)
		r.createTopic("t", 1)
		for _, to := range []int32{1, 2, 3} {
			moved := fmt.Sprintf(`{"node":%d}`, to)
			for _, topic := range []string{"t", "single"} {
				r.expectVerb(fmt.Sprintf(`{"do":"move_leader","topic":%q,"to":%d}`, topic, to), moved)
				topics, err := r.nodes[2].admin(t).ListTopics(t.Context(), topic)
				r.check(err)
				same(t, "the leader", topics[topic].Partitions[0].Leader, to)
			}
			r.expectVerb(fmt.Sprintf(`{"do":"move_coordinator","group":"g","to":%d}`, to), moved)
			same(t, "the coordinator", r.all.admin(t).FindGroupCoordinators(t.Context(), "g")["g"].NodeID, to)
			r.expectVerb(fmt.Sprintf(`{"do":"move_coordinator","transactional_id":"x","to":%d}`, to), moved)
		}
		r.expectVerb(`{"do":"move_leader","topic":"t","to":4}`, "node 4 is not in service")
		r.expectVerb(`{"do":"move_leader","topic":"t","partition":1}`, "has no partition 1")
	})
}

func TestATestFencesReadsAndWaitsForAGroup(t *testing.T) {
	withMerge(t, 1, func(t *testing.T, r mergeRig) {
		r.expectVerb(`{"do":"records","topic":"t"}`, "does not exist")
		r.expectVerb(`{"do":"records","topic":"t","partition":1}`, `unknown field "partition"`)
		r.expectVerb(`{"do":"fence","transactional_id":"txn"}`, "cannot find")
		r.send("a")
		txn := repartitionRig{mergeRig: r}.beginTransaction("aborted")
		r.expectVerb(`{"do":"fence","transactional_id":"txn"}`, "{}")
		if err := txn.EndTransaction(t.Context(), kgo.TryCommit); err == nil {
			t.Error("the fenced producer has committed")
		}
		r.expectVerb(`{"do":"records","topic":"t"}`, `"key":"YQ==","value":"YQ==","headers":[]}]}`)
		r.expectVerb(`{"do":"records","topic":"t","count":2,"timeout_ms":100}`, "has 1 of 2 records")
		r.expectVerb(`{"do":"records","topic":"t","count":2,"timeout_ms":0}`, "at least 1 ms")

		lost := make(chan struct{}, 10)
		cl := r.all.client(t, kgo.ConsumeTopics("t"), kgo.ConsumerGroup("g"), kgo.DisableAutoCommit(),
			kgo.FetchIsolationLevel(kgo.ReadCommitted()),
			kgo.OnPartitionsLost(func(context.Context, *kgo.Client, map[string][]int32) { lost <- struct{}{} }))
		records := r.drain(cl)
		r.expectVerb(`{"do":"await_caught_up","group":"g","timeout_ms":500}`, "has not caught up")
		r.check(cl.CommitRecords(t.Context(), records...))
		r.expectVerb(`{"do":"await_caught_up","group":"g"}`, "{}")
		r.expectVerb(`{"do":"rebalance","group":"g"}`, "{}")
		<-lost
	})
}

func TestAResetLeavesOnlyWhatTheFileHas(t *testing.T) {
	withMerge(t, 3, func(t *testing.T, r mergeRig) {
		input := apply.Input{Name: "file", Text: "topics: [{name: t, partitions: 2}]\n"}
		file, err := apply.Parse([]apply.Input{input}, apply.Sources{})
		r.check(err)
		cl := r.all.client(t)
		adm, schemas := kadm.NewClient(cl), registry.OverKafka(cl)
		baseline := r.runVerb(nil, `{"do":"baseline"}`)
		r.send("a")
		r.createTopic("other", 1)
		repartitionRig{mergeRig: r}.beginTransaction("open")
		limit := kadm.AlterConfig{Name: "message.max.bytes", Value: new("9999")}
		_, err = adm.AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{limit})
		r.check(err)
		_, err = adm.AlterUserSCRAMs(t.Context(), nil, []kadm.UpsertSCRAM{
			{User: "bob", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "secret"},
		})
		r.check(err)
		repartitionRig{mergeRig: r}.consume("g")
		_, err = groupadmin.CreateQueue(t.Context(), cl, groupadmin.QueueSpec{Name: "jobs"})
		r.check(err)
		schema := api.Schema{Subject: "t-value", Content: api.Content{Text: `"string"`}}
		_, err = schemas.Register(t.Context(), schema, false)
		r.check(err)
		r.check(schemas.SetMode(t.Context(), "", api.ReadOnly, false))

		same(t, "the answer", r.runVerb(file, `{"do":"reset",`+baseline[1:]), "{}")
		eventually(t, "the users and configs are as before", func() (any, bool) {
			now := r.runVerb(nil, `{"do":"baseline"}`)
			return now, now == baseline
		})
		open, err := adm.ListTransactions(t.Context(), nil, []string{"Ongoing"})
		r.check(err)
		same(t, "the open transactions", len(open), 0)
		topics, err := adm.ListTopics(t.Context())
		r.check(err)
		groups, err := adm.ListGroups(t.Context())
		r.check(err)
		subjects, err := schemas.Subjects(t.Context(), "", true)
		r.check(err)
		left := fmt.Sprint(topics.Names(), len(topics["t"].Partitions), groups.Groups(), subjects)
		same(t, "what is left", left, "[t] 2 [] []")
		r.expectVerb(`{"do":"records","topic":"t"}`, `{"records":[]}`)
	})
}
