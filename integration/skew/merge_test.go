//go:build skew

package skew

// This file restores a release's trash beside the topics that the release has created again, and finishes its merges.

import (
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"ottla/controller/record"
	"ottla/log/batch"
	"ottla/protocol"
)

// mergeRig is a node and one idempotent producer, which follows its topics by name and keeps its sequences.
type mergeRig struct {
	*node
	old, now  build
	producer  *kgo.Client
	createdMs int64
}

// withMergeRig starts each release that can merge. It auto-creates topics with one partition.
func withMergeRig(t *testing.T, test func(r mergeRig)) {
	fromEachRelease(t, func(t *testing.T, old, now build) {
		if old.level < record.LevelOfSwaps {
			t.Skipf("%s cannot merge", old.name)
		}
		n := newNode(t)
		n.start(old)
		producer := n.client(kgo.MaxVersions(kversion.V2_7_0()))
		defer producer.Close()
		test(mergeRig{n, old, now, producer, time.Now().UnixMilli()})
	})
}

// send writes a batch for each letter to partition 0. "a" has the sequence 0, so a letter that comes again is a retry.
func (r mergeRig) send(topic, letters string) {
	r.t.Helper()
	id, _, err := r.producer.ProducerID(r.t.Context())
	r.must(err)
	for _, letter := range []byte(letters) {
		b := batch.NewBuilder()
		b.ProducerID, b.ProducerEpoch, b.BaseSequence = protocol.ProducerID(id), 0, protocol.Sequence(letter-'a')
		b.Add(r.createdMs, []byte("key"), []byte{letter})
		create := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}}
		create.AllowAutoTopicCreation = true
		produce := &kmsg.ProduceRequest{Topics: []kmsg.ProduceRequestTopic{
			{Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: b.Build(nil)}}},
		}}
		await(r.t, "the batch is acknowledged", func() bool {
			_, err := create.RequestWith(r.t.Context(), r.producer)
			r.must(err)
			resp, err := produce.RequestWith(r.t.Context(), r.producer)
			if err != nil { // the node has restarted
				return false
			}
			err = kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
			if !kerr.IsRetriable(err) {
				r.must(err)
			}
			return err == nil
		})
	}
}

func (r mergeRig) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

// trash deletes a topic that has "ab", and returns its id.
func (r mergeRig) trash(topic string, partitions int32) string {
	cl := r.client()
	defer cl.Close()
	created, err := kadm.NewClient(cl).CreateTopic(r.t.Context(), partitions, 1, nil, topic)
	r.must(err)
	r.send(topic, "ab")
	r.ottla(r.old, 0, "", "topic", "delete", topic)
	return protocol.TopicID(created.ID).String()
}

func (r mergeRig) upgrade() {
	r.stop()
	r.start(r.now)
	r.awaitClock()
	r.ottla(r.now, 0, "the upgrade is finalized", "cluster", "finalize")
}

func (r mergeRig) expect(topic, want string) {
	r.t.Helper()
	if got := strings.Join(r.pipe(r.now, "", "consume", "-e", topic), ""); got != want {
		r.t.Errorf("%s has %q, want %q", topic, got, want)
	}
}

func (r mergeRig) awaitHealth(text string) {
	r.t.Helper()
	await(r.t, "health says: "+text, func() bool {
		out, _ := exec.Command(r.Binary, "cluster", "health", "--brokers", r.Address).Output() // findings may fail it
		return strings.Contains(string(out), text)
	})
}

func TestTheTrashOfAReleaseIsRestoredBesideItsNamesakes(t *testing.T) {
	withMergeRig(t, func(r mergeRig) {
		r.trash("alone", 3)
		r.trash("alike", 1)
		r.send("alike", "bcd")
		r.trash("unlike", 3)
		r.send("unlike", "cd")
		r.upgrade()

		r.ottla(r.now, 0, "", "topic", "restore", "alone")
		r.send("alone", "bc")
		r.expect("alone", "abc")

		r.ottla(r.now, 0, "", "topic", "restore", "alike")
		r.send("alike", "cde")
		r.expect("alike", "abcde")

		refusal := "has 1 partitions and the earlier one 3.*--replace.*topic restore unlike --id=.* --as NAME"
		r.ottla(r.now, 1, refusal, "topic", "restore", "unlike")
		r.ottla(r.now, 0, "", "topic", "restore", "unlike", "--replace")
		r.ottla(r.now, 0, "", "topic", "restore", "unlike", "--as", "later")
		r.send("unlike", "e")
		r.expect("unlike", "abe")
		r.expect("later", "cd")
	})
}

// beginMerge has the release copy the namesake's "bc", of which "b" is a retry. An open transaction with "X" keeps it
// from "d".
func (r mergeRig) beginMerge(topic string, partitions int32) (id string, commit func()) {
	id = r.trash(topic, partitions)
	r.send(topic, "bc")
	cl := r.client(kgo.TransactionalID(topic), kgo.TransactionTimeout(5*time.Minute))
	r.t.Cleanup(cl.Close)
	r.must(cl.BeginTransaction())
	r.must(cl.ProduceSync(r.t.Context(), &kgo.Record{Topic: topic, Value: []byte("X")}).FirstErr())
	r.send(topic, "d")

	restore := exec.Command(r.old.binary, "topic", "restore", topic, "--brokers", r.Address)
	r.must(restore.Start())
	defer func() { _, _ = restore.Process.Kill(), restore.Wait() }() // the node goes on without the command
	r.awaitHealth(topic + ": it waits for an open transaction")
	return id, func() { r.must(cl.EndTransaction(r.t.Context(), kgo.TryCommit)) }
}

func TestAMergeThatAReleaseHasBegunIsFinished(t *testing.T) {
	withMergeRig(t, func(r mergeRig) {
		_, commitInterrupted := r.beginMerge("interrupted", 1)
		id, commitCancelled := r.beginMerge("cancelled", 1)
		r.ottla(r.old, 0, "", "topic", "delete", "cancelled")
		r.upgrade()
		commitInterrupted()
		commitCancelled()
		r.ottla(r.now, 0, "", "topic", "restore", "cancelled", "--merge", "--id="+id)
		await(r.t, "the merge has emptied the trash", func() bool {
			return !slices.Contains(r.pipe(r.now, "", "trash", "list"), "interrupted")
		})
		for _, topic := range []string{"interrupted", "cancelled"} {
			r.send(topic, "de")
			r.expect(topic, "abcXde")
		}
	})
}

func TestAMergeOfDifferentCountsThatAReleaseHasBegunIsCancelledWithoutLoss(t *testing.T) {
	withMergeRig(t, func(r mergeRig) {
		id, commit := r.beginMerge("unlike", 3)
		r.upgrade()
		commit()
		r.awaitHealth("`ottla topic delete unlike` cancels that")
		r.ottla(r.now, 0, "", "topic", "delete", "unlike")
		r.ottla(r.now, 0, "", "topic", "restore", "unlike", "--id="+id)
		r.ottla(r.now, 0, "", "topic", "restore", "unlike", "--as", "later")
		r.expect("unlike", "abc")
		r.expect("later", "bcXd")
	})
}
