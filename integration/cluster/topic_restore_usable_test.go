package cluster

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"ottla"
	"ottla/controller/record"
	"ottla/internal/admin/groupadmin"
	"ottla/internal/admin/trashadmin"
	"ottla/internal/meta/topicrestore"
	"ottla/internal/meta/trash"
	"ottla/internal/registry/api"
	"ottla/internal/registry/client"
	"ottla/internal/registry/rest"
	"ottla/internal/registry/schema"
	"ottla/log/batch"
	"ottla/log/vfs"
	"ottla/protocol"
	"ottla/protocol/config"
	"ottla/protocol/sasl"
)

// usableRig checks what a restored topic has besides its records.
type usableRig struct {
	topicRestoreRig
	positions positionsRig
}

func prepareUsableRig(t *testing.T, nodes int, properties ...string) usableRig {
	r := prepareTopicRestoreRig(t, nodes, append(properties, "share.coordinator.state.topic.num.partitions", "2",
		"auto.create.topics.enable", "true", "num.partitions", "1")...)
	return usableRig{r, positionsRig(r)}
}

func (r usableRig) erase(topic string) {
	r.t.Helper()
	r.positions.askTrash(0, trash.Request{Action: trash.Purge, ID: r.positions.discard(topic)})
}

// commitInTransaction returns the function that ends the transaction.
func (r usableRig) commitInTransaction(id, topic string, offset int64) func(commit bool) {
	producer, epoch, err := r.all.client(r.t, kgo.TransactionalID(id)).ProducerID(r.t.Context())
	r.check(err)
	r.nodes[0].ask(r.t, &kmsg.TxnOffsetCommitRequest{
		TransactionalID: id, ProducerID: producer, ProducerEpoch: epoch, Group: "readers", Generation: -1,
		Topics: []kmsg.TxnOffsetCommitRequestTopic{
			{Topic: topic, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: offset, LeaderEpoch: 7}}},
		},
	}, 5)
	return func(commit bool) {
		end := &kmsg.EndTxnRequest{TransactionalID: id, ProducerID: producer, ProducerEpoch: epoch, Commit: commit}
		r.nodes[0].ask(r.t, end, 5)
	}
}

func TestTopicRestoreBringsPositionsBackThroughFaults(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := prepareUsableRig(t, 3)
		r.startVoters()
		p := r.positions
		for _, topic := range []string{"jobs", "other"} {
			r.createTopic(topic, 1)
			p.writeKeyed(topic, "a", "b", "c", "d")
		}
		p.commit("jobs", 2)
		for _, queue := range []string{"jobs", "deleted"} {
			r.all.createQueue(t, groupadmin.QueueSpec{Name: queue, Topic: "jobs"})
			p.expectJobs(queue, "jobs", "a#1", "b#1", "c#1!")
		}
		at := r.moment()
		p.commit("jobs", 4)
		p.commit("other", 3)
		deleted, err := r.all.admin(t).DeleteGroup(t.Context(), "deleted")
		r.check(errors.Join(err, deleted.Err))
		r.erase("jobs")

		r.faults.Set(vfs.Rule{Ops: vfs.OpRead, Path: "backup/packs", Err: syscall.EIO})
		req := r.begin("jobs", "jobs", at)
		time.Sleep(time.Second)
		cl := r.all.client(t, kgo.ConsumerGroup("readers"), kgo.ConsumeTopics("jobs"), kgo.DisableAutoCommit(),
			kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()))
		time.Sleep(10 * time.Second) // it joins, and asks for an offset that is not back yet
		r.faults.Set()
		r.check(r.await(req))
		fetches := cl.PollRecords(t.Context(), 1)
		if errors.Is(fetches.Err(), kerr.UnknownMemberID) { // the restore makes it rejoin
			fetches = cl.PollRecords(t.Context(), 1)
		}
		if got := fetches.Records(); len(got) != 1 || got[0].Offset != 2 {
			t.Fatalf("the running consumer goes on with %+v, want offset 2", got)
		}
		cl.Close()
		r.restart(0, 1, 2)
		time.Sleep(15 * time.Second)
		p.expectOffsets("jobs=2", "other=3")
		p.expectJobs("jobs", "jobs", "c#2", "d#1")
		p.expectJobs("deleted", "jobs", "c#2", "d#1")
	})
}

// autoCreate creates a topic as a producer does.
func (r usableRig) autoCreate(cl *kgo.Client, topic string) {
	r.t.Helper()
	req := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}, AllowAutoTopicCreation: true}
	for range 2 { // the second answer has the topic, and stays in the client's cache
		time.Sleep(time.Second)
		_, err := req.RequestWith(r.t.Context(), cl)
		r.check(err)
	}
}

func (r usableRig) awaitSwap(id protocol.TopicID, name string) {
	r.t.Helper()
	ctx, cancel := context.WithTimeout(r.t.Context(), 2*time.Minute)
	defer cancel()
	var problem string
	if _, err := trashadmin.AwaitSwap(ctx, r.all.client(r.t), id, name, func(p string) { problem = p }); err != nil {
		r.t.Fatalf("the swap of %s: %v (%s)", name, err, problem)
	}
	time.Sleep(time.Second) // until all brokers know
}

// consumeHalf leaves a group and a queue at the third of four records, and returns a moment of that.
func (r usableRig) consumeHalf(topic string) time.Time {
	r.createTopic(topic, 1)
	r.positions.writeKeyed(topic, "a", "b", "c", "d")
	r.positions.commit(topic, 2)
	r.all.createQueue(r.t, groupadmin.QueueSpec{Name: topic})
	r.positions.expectJobs(topic, topic, "a#1", "b#1", "c#1!")
	return r.moment()
}

// restoreOver restores a topic from the backup while another has its name.
func (r usableRig) restoreOver(req topicrestore.Request) {
	r.t.Helper()
	resp, err := r.try(req)
	r.check(err)
	if !resp.Swaps {
		r.t.Fatalf("the restore takes no topic's place: %+v", resp)
	}
	r.awaitSwap(resp.ID, req.As)
}

func TestAReplacementFromTheBackupAndItsUndoEachHaveTheirOwnPositions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := prepareUsableRig(t, 3)
		r.startVoters()
		p, replace := r.positions, topicrestore.Displacement{Replace: true}
		at := r.consumeHalf("jobs")
		p.writeKeyed("jobs", "rubbish", "more")
		p.commit("jobs", 5)
		p.expectJobs("jobs", "jobs", "c#2", "d#1", "rubbish#1", "more#1!")

		r.restoreOver(topicrestore.Request{Topic: "jobs", As: "jobs", At: at, Displacement: replace})
		p.expectOffsets("jobs=2")
		r.restart(0, 1, 2)
		time.Sleep(15 * time.Second)
		p.writeKeyed("jobs", "new")
		p.expectOffsets("jobs=2")
		p.expectJobs("jobs", "jobs", "c#2", "d#1", "new#1")

		_, err := r.restoreFromTrash(r.all.client(t), "jobs", trash.Request{As: "jobs", Displacement: replace})
		r.check(err)
		p.expectOffsets("jobs=5")
		p.expectJobs("jobs", "jobs", "more#2")
	})
}

func TestATopicFromTheBackupKeepsItsPositionsWhenItMergesANamesake(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := prepareUsableRig(t, 3)
		r.startVoters()
		p := r.positions
		at := r.consumeHalf("jobs")
		r.erase("jobs")
		r.autoCreate(r.all.client(t), "jobs")
		p.writeKeyed("jobs", "w", "x", "y", "z")
		p.commit("jobs", 3)
		p.expectJobs("jobs", "jobs", "w#1", "x#1!")

		r.restoreOver(topicrestore.Request{Topic: "jobs", As: "jobs", At: at})
		p.expectOffsets("jobs=2")
		p.expectJobs("jobs", "jobs", "c#2", "d#1", "w#1", "x#1", "y#1", "z#1")
	})
}

func TestARestoreRefusesAQueueThatWouldGetNoPosition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := prepareUsableRig(t, 1)
		r.startVoters()
		r.createTopic("jobs", 1)
		before := r.moment()
		r.all.createQueue(t, groupadmin.QueueSpec{Name: "jobs"})
		after := r.moment()
		r.erase("jobs")
		type request = topicrestore.Request
		r.expectRefused(request{Topic: "jobs", As: "jobs", At: before}, "A queue is set up")
		r.expectRefused(request{Topic: "jobs", As: "jobs", At: after, Positions: new(false)}, "A queue is set up")
		r.expectNote(request{Topic: "jobs", As: "jobs", At: after}, "get their positions")
	})
}

func TestFinishedJobsStayFinishedIfTheLeaderChangesDuringTheCopy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := prepareUsableRig(t, 3)
		r.startVoters()
		r.createTopic("jobs", 1)
		r.positions.writeKeyed("jobs", "a", "b", "c")
		r.moment()
		var withRecords []vfs.Rule
		for _, pack := range r.packs() {
			withRecords = append(withRecords, vfs.Rule{Ops: vfs.OpRead, Path: pack, Err: syscall.EIO})
		}
		r.all.createQueue(t, groupadmin.QueueSpec{Name: "jobs"})
		r.positions.expectJobs("jobs", "jobs", "a#1", "b#1", "c#1!")
		at := r.moment()
		r.erase("jobs")
		r.faults.Set(withRecords...)
		req := r.begin("jobs", "jobs", at)
		time.Sleep(10 * time.Second)
		if state, err := r.try(req); err != nil || state.Finished || state.Origin.AwaitsPositions {
			t.Fatalf("the positions should be back, and the records not: %+v, %v", state, err)
		}
		r.restart(0, 1, 2)
		time.Sleep(15 * time.Second)
		r.faults.Set()
		r.check(r.await(req))
		r.positions.expectJobs("jobs", "jobs", "c#2")
	})
}

func TestASecondCopyGetsOnlyCommittedOffsetsAndOnlyOnRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := prepareUsableRig(t, 1)
		r.startVoters()
		r.createTopic("t", 1)
		r.positions.writeKeyed("t", "a", "b", "c", "d")
		r.positions.commit("t", 1)
		r.commitInTransaction("committed", "t", 2)(true)
		r.commitInTransaction("aborted", "t", 3)(false)
		end := r.commitInTransaction("open", "t", 4)
		at := r.moment()
		end(true)
		r.expectNote(topicrestore.Request{Topic: "t", As: "plain", At: at}, "--positions restores them")
		r.positions.expectOffsets("t=4")

		deleted, err := r.all.admin(t).DeleteGroup(t.Context(), "readers")
		r.check(errors.Join(err, deleted.Err))
		r.expectNote(topicrestore.Request{Topic: "t", As: "with", At: at, Positions: new(true)}, "")
		r.positions.expectOffsets("with=2")
		got := r.nodes[0].ask(t, offsetFetchOf("with"), 7).(*kmsg.OffsetFetchResponse).Topics[0].Partitions[0]
		if got.LeaderEpoch != -1 {
			t.Errorf("the offset has the leader epoch %d of the original", got.LeaderEpoch)
		}
	})
}

// restoreFromTrash does what `ottla topic restore` does for the oldest topic of a name.
func (r usableRig) restoreFromTrash(cl *kgo.Client, topic string, req trash.Request) (string, error) {
	r.t.Helper()
	found, err := trashadmin.Find(r.t.Context(), cl, topic, "")
	r.check(err)
	answer, err := trashadmin.Restore(r.t.Context(), cl, found[0], req)
	if err != nil {
		return "", err
	}
	s := trashadmin.SchemasOf(found[0], req.As)
	s.Restore(r.t.Context(), cl)
	if answer.Swaps {
		r.awaitSwap(found[0].ID, req.As)
	}
	s.Check(r.t.Context(), cl)
	return strings.Join(slices.Concat(answer.Warnings, s.Notes, s.Problems), "\n"), nil
}

func (r usableRig) deleteSubjects(permanent bool, subjects ...string) {
	r.t.Helper()
	registry := client.OverKafka(r.all.client(r.t))
	for _, subject := range subjects {
		_, err := registry.DeleteSubject(r.t.Context(), subject, false)
		if r.check(err); permanent {
			_, err = registry.DeleteSubject(r.t.Context(), subject, true)
			r.check(err)
		}
	}
}

// restoreWithSchemas does what `ottla topic restore` does.
func (r usableRig) restoreWithSchemas(topic, as string, at time.Time, opts ...kgo.Opt) string {
	r.t.Helper()
	req, cl := r.begin(topic, as, at), r.all.client(r.t, opts...)
	s := trashadmin.Schemas{Request: topicrestore.SchemasRequest{Topic: as}}
	s.Restore(r.t.Context(), cl)
	r.check(r.await(req))
	s.Check(r.t.Context(), cl)
	return strings.Join(append(s.Notes, s.Problems...), "\n")
}

func (r usableRig) expectText(got, want string) {
	r.t.Helper()
	if !strings.Contains(got, want) {
		r.t.Fatalf("got %q, want %q", got, want)
	}
}

func TestARestoredTopicHasItsSchemas(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := prepareUsableRig(t, 1)
		r.startVoters()
		n, cl := r.nodes[0], r.all.client(t)
		registry := client.OverKafka(cl)
		r.createTopic("t", 1, config.ValueValidation, "full")
		n.registerNote(t, "note", "shared")
		s, err := registry.Register(t.Context(), api.Schema{Subject: "t-value", Content: api.Content{
			Text:       `{"type":"record","name":"Wrapper","fields":[{"name":"note","type":"Note"}]}`,
			References: []api.Reference{{Name: "Note", Subject: "note", Version: 1}},
		}}, false)
		r.check(err)
		id := *s.ID
		produce := func() { n.expectProduce(t, nil, batch.NewBuilder(), noteWith(id)) }
		produce()

		for _, permanent := range []bool{false, true} {
			r.moment()
			r.positions.discard("t")
			r.deleteSubjects(permanent, "t-value", "note")
			time.Sleep(time.Minute) // the leader forgets the id
			warnings, err := r.restoreFromTrash(cl, "t", trash.Request{As: "t"})
			r.check(err)
			r.expectText(warnings, "restored to subject note.")
			r.expectText(warnings, fmt.Sprintf("Schema %d: restored to subject t-value.", id))
			produce()
		}

		r.moment()
		r.positions.discard("t")
		r.deleteSubjects(true, "t-value")
		r.autoCreate(cl, "t")
		warnings, err := r.restoreFromTrash(cl, "t", trash.Request{As: "t"})
		r.check(err)
		if !strings.HasSuffix(warnings, "restored to subject t-value.") {
			t.Errorf("a restore over a namesake: %s", warnings)
		}

		at := r.moment()
		r.erase("t")
		r.deleteSubjects(true, "t-value")
		r.expectText(r.restoreWithSchemas("t", "copy", at), "restored to subject copy-value.")
		r.check(cl.ProduceSync(t.Context(), &kgo.Record{Topic: "copy", Value: noteWith(id)}).FirstErr())

		r.deleteSubjects(true, "copy-value")
		newer := n.registerNote(t, "t-value", "a producer has registered this meanwhile")
		r.expectText(r.restoreWithSchemas("t", "t", at), "as soft-deleted")
		latest, err := registry.Version(t.Context(), "t-value", api.Latest)
		if _, found, _ := registry.InSubject(t.Context(), schema.ID{Number: id}, "t-value"); !found || *latest.ID != newer {
			t.Errorf("the old id is found: %t; the latest version is %+v, %v", found, latest, err)
		}

		r.deleteSubjects(true, "t-value")
		r.check(registry.SetMode(t.Context(), "imported", api.Import, true))
		imported := api.Schema{Subject: "imported", ID: &id, Content: api.Content{Text: `"int"`}}
		_, err = registry.Register(t.Context(), imported, false)
		r.check(err)
		r.expectText(r.restoreWithSchemas("t", "clash", at), "stands for another schema now")
		if s, err := registry.ByID(t.Context(), schema.ID{Number: id}, ""); err != nil || s.Text != `"int"` {
			t.Errorf("the id has changed its meaning: %+v, %v", s, err)
		}
		if err := registry.Do(t.Context(), http.MethodPost, rest.RestoreTarget, s, nil); api.CodeOf(err) != api.NoRoute {
			t.Errorf("a client's call of the brokers' route: %v", err)
		}
	})
}

func TestTheTrashTellsOfSchemasThatAreGoneForGood(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPositionsRig(t, 1)
		r := usableRig{topicRestoreRig(p), p}
		r.createTopic("t", 1)
		r.createTopic("plain", 1)
		p.writeKeyed("plain", "a")
		r.nodes[0].expectProduce(t, nil, batch.NewBuilder(), noteWith(r.nodes[0].registerNote(t, "t-value", "")))
		p.discard("t")
		p.discard("plain")
		r.deleteSubjects(true, "t-value")
		warnings, err := r.restoreFromTrash(r.all.client(t), "t", trash.Request{As: "t"})
		r.check(err)
		r.expectText(warnings, "lacks: id 1. Consumers that use this registry cannot decode them. The schemas were deleted")
		warnings, err = r.restoreFromTrash(r.all.client(t), "plain", trash.Request{As: "plain"})
		if strings.Contains(warnings, "schema") {
			t.Errorf("a topic without schemas: %s", warnings)
		}
		r.check(err)
	})
}

// startUsableRigWithAlice starts a node with an authorizer, and returns the login of a user who is no super user.
func startUsableRigWithAlice(t *testing.T) (usableRig, []kgo.Opt) {
	r := prepareUsableRig(t, 1, "authorizer.class.name", config.StandardAuthorizer,
		"allow.everyone.if.no.acl.found", "true", "super.users", "User:ANONYMOUS", "sasl.enabled.mechanisms", "PLAIN",
		"listener.name.sasl_plaintext.plain.sasl.jaas.config", sasl.PlainModule+" required user_alice=pw;")
	configure, secured := r.configure, r.host(0)+":9094"
	r.configure = func(c *ottla.Config) {
		configure(c)
		c.Properties["listeners"] = fmt.Sprintf("PLAINTEXT://%s,SASL_PLAINTEXT://%s", c.Listen, secured)
		c.Listen = ""
	}
	r.startVoters()
	return r, []kgo.Opt{kgo.SeedBrokers(secured), kgo.SASL(plain.Auth{User: "alice", Pass: "pw"}.AsMechanism())}
}

func TestARestoreOpensATopicToNobodyNew(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, alice := startUsableRigWithAlice(t)
		acls, cl := surveyRig{&mirrorRig{t: t, source: r.mirrorSide}}, r.all.client(t)
		r.createTopic("t", 1)
		r.positions.commit("t", 0)
		r.nodes[0].registerNote(t, "t-value", "")
		acls.addACLs("allow alice read topic t", "allow alice read topic safe+", "allow alice create topic safe+",
			"allow bob read topic shared+", "allow bob read group readers", "allow bob describe cluster kafka-cluster")
		at := r.moment()
		type request = topicrestore.Request
		r.expectRefused(request{Topic: "t", As: "open"}, "every user (User:*), who could not read the original")
		r.expectRefused(request{Topic: "t", As: "shared1"}, "User:bob, who could not read the original")
		r.expectNote(request{Topic: "t", As: "shared1", AllowWiderAccess: true}, "")
		r.expectText(r.restoreWithSchemas("t", "safe1", at, alice...), "needs the permission Write on the topic safe1")
		r.expectRefused(request{Topic: "t", As: "safe3", Positions: new(true)}, "needs Alter on the cluster", alice...)

		r.positions.discard("t")
		copied, err := r.try(request{Topic: "t", As: "safe3", At: at}, alice...)
		r.check(errors.Join(err, r.await(request{Topic: "t", As: "safe3", ID: copied.ID})))
		r.expectText(strings.Join(copied.Origin.Changes, "\n"), "no positions in the copy, because under another name")
		r.positions.expectOffsets()
		expectWider := func(as, who string) {
			t.Helper()
			_, err := r.restoreFromTrash(cl, "t", trash.Request{As: as})
			if !errors.Is(err, kerr.PolicyViolation) {
				t.Fatalf("a restore from the trash as %s: %v", as, err)
			}
			r.expectText(err.Error(), who)
			r.expectText(err.Error(), "--allow-wider-access")
		}
		expectWider("shared2", "User:bob")
		r.check(r.await(r.begin("t", "safe2", at)))

		acls.removeACLs("allow alice read topic t")
		expectWider("t", "every user")
		_, err = r.restoreFromTrash(cl, "t", trash.Request{As: "t", AllowWiderAccess: true})
		r.check(err)
		r.erase("t")
		r.expectRefused(request{Topic: "t", As: "t", At: at}, "every user")

		// The ACLs of a topic's own name are meant for it, but a merge must not open another topic's records.
		acls.addACLs("allow alice read topic t")
		for range 2 {
			r.createTopic("t", 1)
			r.positions.discard("t")
		}
		acls.addACLs("allow bob read topic t")
		merge := topicrestore.Displacement{Merge: true}
		r.expectRefused(request{Topic: "t", As: "t", At: at, Displacement: merge}, "--merge includes the deleted topic")
		_, err = r.restoreFromTrash(cl, "t", trash.Request{As: "t", Displacement: merge})
		r.expectText(fmt.Sprint(err), "--merge includes the deleted topic")
		warnings, err := r.restoreFromTrash(cl, "t", trash.Request{As: "t"})
		r.check(err)
		r.expectText(warnings, "Other ACLs apply")
		r.erase("t")
		r.expectNote(request{Topic: "t", As: "t", At: at}, "other ACLs apply")
	})
}

func TestAStuckReplacementIsCancelledWithoutDeletingTheLiveTopic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := prepareUsableRig(t, 1)
		r.startVoters()
		at := r.consumeHalf("jobs")
		later := r.moment()
		r.faults.Set(vfs.Rule{Ops: vfs.OpRead, Path: "backup/packs", Err: syscall.EIO})
		req := topicrestore.Request{Topic: "jobs", As: "jobs", At: at}
		req.Replace = true
		resp, err := r.try(req)
		r.check(err)
		cancel := fmt.Sprintf("run `ottla trash purge jobs --id=%s`", resp.ID)
		r.expectRefused(topicrestore.Request{Topic: "jobs", As: "jobs", At: later}, cancel)
		time.Sleep(time.Minute)
		req.ID = resp.ID
		resp, err = r.try(req)
		r.check(err)
		r.expectText(resp.Progress.Problem, cancel+", and restore the topic with --positions=false")

		r.positions.askTrash(0, trash.Request{Action: trash.Purge, ID: req.ID})
		r.expectRefused(req, "cancelled its restore")
		r.positions.expectOffsets("jobs=2")
		r.positions.expectJobs("jobs", "jobs", "c#2", "d#1")
	})
}

func TestARestoreOfSchemasRevealsNoneOfOtherTopics(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, alice := startUsableRigWithAlice(t)
		acls, n := surveyRig{&mirrorRig{t: t, source: r.mirrorSide}}, r.nodes[0]
		acls.addACLs("allow bob read topic t", "allow bob describe cluster kafka-cluster")
		r.createTopic("t", 1)
		n.registerNote(t, "t-value", "first")
		first := r.moment()
		later, hidden := n.registerNote(t, "t-value", "later"), n.registerNote(t, "com.hidden", "hidden")
		second := r.moment()
		r.deleteSubjects(true, "com.hidden")
		r.expectNote(topicrestore.Request{Topic: "t", As: "copy", At: first, AllowWiderAccess: true}, "")

		cl := r.all.client(t, alice...)
		s := trashadmin.Schemas{Request: topicrestore.SchemasRequest{Topic: "copy", At: second, Backup: true}}
		s.Restore(t.Context(), cl)
		_, found, err := client.OverKafka(r.all.client(t)).InSubject(t.Context(), schema.ID{Number: later}, "copy-value")
		if r.check(err); found {
			t.Errorf("the copy has a schema that the original got after its moment: %q", s.Notes)
		}

		r.expectNote(topicrestore.Request{Topic: "t", As: "own", At: second, AllowWiderAccess: true}, "")
		s = trashadmin.Schemas{Request: topicrestore.SchemasRequest{Topic: "own", IDs: []string{fmt.Sprint(hidden)}}}
		s.Restore(t.Context(), cl)
		if told := fmt.Sprint(s.Problems); !strings.Contains(told, "needs Alter") || strings.Contains(told, "com.hidden") {
			t.Errorf("a user without a right on the cluster is told %s", told)
		}
	})
}

func TestARestoreSaysWhatItLeavesOutBeforeTheUpgradeIsFinalized(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := prepareUsableRig(t, 1)
		formatAtLevel(t, r.disk, "/data0", record.LevelOfUndo)
		r.startVoters()
		r.createTopic("t", 1)
		r.nodes[0].expectProduce(t, nil, batch.NewBuilder(), noteWith(r.nodes[0].registerNote(t, "t-value", "")))
		at := r.moment()
		r.deleteSubjects(true, "t-value")
		r.expectRefused(topicrestore.Request{Topic: "t", As: "copy", Positions: new(true)}, "not finalized")
		told := r.restoreWithSchemas("t", "copy", at)
		r.expectText(told, "No schema is restored until the upgrade is finalized")
		r.expectText(told, "The schemas are not restored.")

		r.nodes[0].setResourceConfigs(t, kmsg.ConfigResourceTypeGroupConfig, "t", "ottla.share.ttl.ms", "1")
		at = r.moment()
		r.remove("t")
		r.expectRefused(topicrestore.Request{Topic: "t", As: "t", At: at}, "Finalize the upgrade")
	})
}

// The member's own position may lie beyond the restored records, and it would skip the new ones below it.
func TestAMemberThatHasMissedTheDeletionMustFetchItsRestoredPosition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := prepareUsableRig(t, 1)
		r.startVoters()
		r.createTopic("t", 1)
		r.writeValues("t", 0, "a", "b")
		r.positions.commit("t", 1)
		at := r.moment()
		req := kmsg.NewPtrConsumerGroupHeartbeatRequest()
		req.Group, req.MemberID, req.RebalanceTimeoutMillis = "readers", "busy", 300_000
		req.SubscribedTopicNames, req.Topics = []string{"t"}, []kmsg.ConsumerGroupHeartbeatRequestTopic{}
		heartbeat := func() error {
			resp := r.nodes[0].ask(t, req, 1).(*kmsg.ConsumerGroupHeartbeatResponse)
			req.MemberEpoch = resp.MemberEpoch
			return kerr.ErrorForCode(resp.ErrorCode)
		}
		r.check(heartbeat())
		r.erase("t")
		r.check(r.await(r.begin("t", "t", at)))
		same(t, "the member is expelled", errors.Is(heartbeat(), kerr.UnknownMemberID), true)
		r.positions.expectOffsets("t=1")
	})
}
