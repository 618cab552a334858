package cluster

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla"
	"ottla/internal/admin/groupadmin"
	"ottla/internal/admin/trashadmin"
	"ottla/internal/meta/partitioner"
	"ottla/internal/meta/topicrestore"
	"ottla/internal/meta/trash"
)

// repartitionRig repartitions the topic "t".
type repartitionRig struct {
	mergeRig
	cl *kgo.Client
}

func withRepartition(t *testing.T, nodes int, test func(*testing.T, repartitionRig)) {
	withMerge(t, nodes, func(t *testing.T, r mergeRig) { test(t, repartitionRig{r, r.all.client(t)}) },
		"share.coordinator.state.topic.num.partitions", "1", "offsets.topic.num.partitions", "3")
}

func (r repartitionRig) ask(req topicrestore.RepartitionRequest) (trashadmin.Repartition, error) {
	return trashadmin.AskRepartition(r.t.Context(), r.cl, "t", req)
}

// copyTo returns when the copy is ready.
func (r repartitionRig) copyTo(partitions int) trashadmin.Repartition {
	r.t.Helper()
	job, err := r.ask(topicrestore.RepartitionRequest{Partitions: partitions, Partitioner: partitioner.Java})
	r.check(err)
	isCopying := func(s *topicrestore.Repartition, _ string) bool { return s == nil || !s.Ready }
	_, err = job.Await(r.t.Context(), r.cl, isCopying)
	r.check(err)
	return job
}

func (r repartitionRig) askToFinish(finish topicrestore.Finish) {
	r.t.Helper()
	_, err := r.ask(topicrestore.RepartitionRequest{Finish: &finish})
	r.check(err)
}

// outcome returns the refusal or the cancellation, or "" once the copy has the name.
func (r repartitionRig) outcome(job trashadmin.Repartition) string {
	ctx, cancel := context.WithTimeout(r.t.Context(), 2*time.Minute)
	defer cancel()
	isUndecided := func(s *topicrestore.Repartition, _ string) bool { return s == nil || s.Refusal == nil }
	state, err := job.Await(ctx, r.cl, isUndecided)
	switch {
	case err != nil:
		return err.Error()
	case state != nil:
		return fmt.Sprint(*state.Refusal)
	}
	return ""
}

func (r repartitionRig) expectFinish(job trashadmin.Repartition, finish topicrestore.Finish, want string) {
	r.t.Helper()
	r.askToFinish(finish)
	if got := r.outcome(job); !strings.Contains(got, want) || (want == "" && got != "") {
		r.t.Fatalf("the swap ends with %q, want %q", got, want)
	}
}

func (r repartitionRig) partitions() int {
	topics, err := r.nodes[0].admin(r.t).ListTopics(r.t.Context(), "t")
	r.check(err)
	return len(topics["t"].Partitions)
}

// expectPlaced wants each value once, where a producer would put it now.
func (r repartitionRig) expectPlaced(partitions int, want ...string) {
	r.t.Helper()
	same(r.t, "the partitions", r.partitions(), partitions)
	records := r.committedRecords()
	for _, record := range records {
		same(r.t, "the partition", record.Partition, partitioner.Java.Partition(record.Key, partitions))
	}
	same(r.t, "the values", slices.Sorted(slices.Values(valuesOfRecords(records))), want)
}

// consume returns the sorted values that a group gets, and commits them.
func (r repartitionRig) consume(group string) string {
	cl := r.all.client(r.t, kgo.ConsumeTopics("t"), kgo.ConsumerGroup(group),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	defer cl.Close()
	values := valuesOfRecords(r.drain(cl))
	r.check(cl.CommitUncommittedOffsets(r.t.Context()))
	return strings.Join(slices.Sorted(slices.Values(values)), "")
}

func (r repartitionRig) beginTransaction(value string) *kgo.Client {
	cl := r.all.client(r.t, kgo.TransactionalID("txn"))
	r.check(cl.BeginTransaction())
	r.check(cl.ProduceSync(r.t.Context(), &kgo.Record{Topic: "t", Key: []byte(value), Value: []byte(value)}).FirstErr())
	return cl
}

func TestARepartitionCarriesRecordsConfigsGroupsAndQueuesAndCanBeUndone(t *testing.T) {
	withRepartition(t, 3, func(t *testing.T, r repartitionRig) {
		jobs := positionsRig{r.disklessRig}
		r.createTopic("t", 1)
		r.nodes[0].createQueue(t, groupadmin.QueueSpec{Name: "queue", Topic: "t", NoDeadLetters: true})
		r.send("a", "b", "c", "d")
		same(t, "the slow group", r.consume("slow"), "abcd")
		jobs.expectJobs("queue", "t", "a#1", "b#1", "c#1", "d#1")
		job := r.copyTo(5)
		r.send("e")
		r.setConfigsVia(r.nodes[0], "t", "retention.ms", "987654321")
		txn := r.beginTransaction("x")
		r.expectFinish(job, topicrestore.Finish{}, "open transaction")
		r.check(txn.EndTransaction(t.Context(), kgo.TryAbort))
		same(t, "the fast group", r.consume("fast"), "abcde")
		r.expectFinish(job, topicrestore.Finish{}, "not having caught up. [queue slow]")
		r.expectFinish(job, topicrestore.Finish{AllowRepeats: true}, "")
		jobs.expectJobs("queue", "t", "e#1")
		r.send("f")
		r.restart(0, 1, 2)
		r.expectPlaced(5, "a", "b", "c", "d", "e", "f")
		same(t, "the fast group", r.consume("fast"), "f")
		same(t, "the slow group", r.consume("slow"), "ef")
		jobs.expectJobs("queue", "t", "f#1")
		configs, err := r.nodes[0].admin(t).DescribeTopicConfigs(t.Context(), "t")
		r.check(err)
		isSet := func(c kadm.Config) bool { return c.Key == "retention.ms" && *c.Value == "987654321" }
		same(t, "the changed config", slices.ContainsFunc(configs[0].Configs, isSet), true)

		r.swap(replacing)
		r.expectPlaced(1, "a", "b", "c", "d", "e")
		same(t, "the slow group", r.consume("slow"), "e")
	})
}

func TestAWriteAtAnyTimeOfTheSwapIsKept(t *testing.T) {
	withRepartition(t, 1, func(t *testing.T, r repartitionRig) {
		r.createTopic("t", 1)
		var want []string
		outcomes := map[bool]bool{}
		for after := time.Duration(0); after < 1500*time.Millisecond; after += 200 * time.Millisecond {
			want = append(want, fmt.Sprint(len(want)+10), fmt.Sprint(len(want)+11))
			r.send(want[len(want)-2])
			before := r.partitions()
			job := r.copyTo(before + 1)
			r.askToFinish(topicrestore.Finish{})
			time.Sleep(after + 150*time.Millisecond)
			last := []byte(want[len(want)-1])
			cl := r.all.client(t)
			if cl.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Key: last, Value: last}).FirstErr() != nil {
				r.send(string(last)) // the name has passed to the copy
			}
			cl.Close()
			refused := r.outcome(job) != ""
			outcomes[refused] = true
			if !refused {
				before++
			} else if _, err := r.ask(topicrestore.RepartitionRequest{Cancel: true}); err != nil {
				t.Fatal(err)
			}
			r.expectPlaced(before, want...)
		}
		same(t, "refused and finished swaps", len(outcomes), 2)
	})
}

func TestACrashAtAnyTimeLeavesTheOldTopicOrTheNewOne(t *testing.T) {
	withRepartition(t, 3, func(t *testing.T, r repartitionRig) {
		r.createTopic("t", 2)
		r.send("a", "b", "c", "d")
		same(t, "the group", r.consume("g"), "abcd")
		var outcomes []string
		for _, afterMs := range []time.Duration{0, 500, 1300, 2000} {
			job, err := r.ask(topicrestore.RepartitionRequest{
				Partitions: 3, Partitioner: partitioner.Java, Finish: &topicrestore.Finish{},
			})
			r.check(err)
			time.Sleep(afterMs * time.Millisecond)
			named := r.partitions()
			r.crashAll()
			r.startAll(0, map[int]ottla.Config{0: r.nodeConfig(0), 1: r.nodeConfig(1), 2: r.nodeConfig(2)})
			isNew := r.outcome(job) == ""
			outcomes = append(outcomes, fmt.Sprint(named, isNew))
			r.expectPlaced(map[bool]int{false: 2, true: 3}[isNew], "a", "b", "c", "d")
			same(t, "the group", r.consume("g"), "")
			if isNew {
				break
			}
			r.expectTrash()
		}
		if !slices.Contains(outcomes, "3 false") || !slices.Contains(outcomes, "3 true") {
			t.Errorf("no crash came during the swap, or none after it: %q", outcomes)
		}
	})
}

func TestARepartitionOutlastsTheRestartOfOtherBrokers(t *testing.T) {
	withRepartition(t, 3, func(t *testing.T, r repartitionRig) {
		r.createTopic("t", 6)
		r.send("a", "b", "c", "d")
		job := r.copyTo(2)
		for n, value := range []string{"e", "f"} {
			r.restart(n + 1)
			r.send(value)
		}
		r.expectFinish(job, topicrestore.Finish{}, "")
		r.expectPlaced(2, "a", "b", "c", "d", "e", "f")
	})
}

func TestRepartitionedRecordsExpireWhenTheyWouldHave(t *testing.T) {
	withRepartition(t, 1, func(t *testing.T, r repartitionRig) {
		r.createTopic("t", 3, "retention.ms", "3600000", "segment.ms", "600000")
		r.send("a", "b", "c", "d")
		time.Sleep(40 * time.Minute)
		r.send("e", "f", "g", "h")
		r.expectFinish(r.copyTo(2), topicrestore.Finish{}, "")
		r.expectPlaced(2, "a", "b", "c", "d", "e", "f", "g", "h")
		time.Sleep(30 * time.Minute)
		r.expectPlaced(2, "e", "f", "g", "h")
	})
}

func TestNothingDeletesRecordsThatTheCopyWouldBringBack(t *testing.T) {
	withRepartition(t, 1, func(t *testing.T, r repartitionRig) {
		r.createTopic("t", 1, "cleanup.policy", "compact,delete", "segment.ms", "1000")
		job := r.copyTo(2)
		for _, value := range []string{"a", "a", "b"} {
			r.send(value)
			time.Sleep(2 * time.Minute)
		}
		r.expectValues("a", "a", "b")
		var all kadm.Offsets
		all.AddOffset("t", 0, -1, -1)
		deleted, err := r.nodes[0].admin(t).DeleteRecords(t.Context(), all)
		r.check(err)
		same(t, "the deletion", deleted.Error(), error(kerr.PolicyViolation))
		if _, err := r.request(trash.Request{Action: trash.Purge, ID: job.Copy}); err == nil {
			t.Error("the copy was purged")
		}
		_, err = r.ask(topicrestore.RepartitionRequest{Cancel: true})
		r.check(err)
		time.Sleep(2 * time.Minute)
		r.expectValues("a", "b")
		r.expectTrash()

		r.copyTo(2)
		r.remove("t")
		r.expectTrash("t")
	})
}

func TestATopicThatDoesNotFitIsNotRepartitioned(t *testing.T) {
	withRepartition(t, 1, func(t *testing.T, r repartitionRig) {
		for want, configs := range map[string][]string{
			"tiered": {"remote.storage.enable", "true"}, "diskless": {"diskless.enable", "true"},
			"retention.bytes": {"retention.bytes", "1000000000"},
		} {
			r.createTopic("t", 2, configs...)
			_, err := r.ask(topicrestore.RepartitionRequest{Partitions: 1, Partitioner: partitioner.Java})
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("got %v, want %q", err, want)
			}
			r.remove("t")
		}
		r.createTopic("t", 2)
		job := r.copyTo(1)
		r.setConfigsVia(r.nodes[0], "t", "retention.bytes", "1000000000")
		r.expectFinish(job, topicrestore.Finish{}, "retention.bytes")
	})
}

func TestARedrivenRecordStaysHiddenFromOtherReadersOfTheCopy(t *testing.T) {
	withRepartition(t, 1, func(t *testing.T, r repartitionRig) {
		jobs := positionsRig{r.disklessRig}
		r.nodes[0].createQueue(t, groupadmin.QueueSpec{Name: "t", Partitions: 1})
		redrive := func(value string) {
			r.send(value)
			w := groupadmin.JoinQueue(t.Context(), r.cl, "t", "t")
			job, err := w.Take(t.Context())
			for tries := 0; job == nil && tries < 50; tries++ {
				time.Sleep(100 * time.Millisecond)
				job, err = w.Take(t.Context())
			}
			if job == nil {
				t.Fatalf("the queue has no job: %v", err)
			}
			r.check(w.Acknowledge(t.Context(), job, kgo.AckReject))
			r.check(w.Leave(t.Context()))
			time.Sleep(5 * time.Second)
			_, err = groupadmin.Redrive(t.Context(), r.cl, "t", groupadmin.RedriveOptions{})
			r.check(err)
		}
		redrive("a")
		same(t, "the group", r.consume("g"), "a")
		job := r.copyTo(3)
		r.expectFinish(job, topicrestore.Finish{}, "not having caught up. [t]")
		jobs.expectJobs("t", "t", "a#1")
		r.expectFinish(job, topicrestore.Finish{}, "")
		r.expectPlaced(3, "a")
		redrive("a") // to the partition that knows the producer id
		r.restart(0)
		jobs.expectJobs("t", "t", "a#1")
		r.expectPlaced(3, "a", "a")
		same(t, "the group", r.consume("g"), "a")
	})
}

func TestARunningGroupWithoutCommitsGetsTheOldRecordsOnlyWithConsent(t *testing.T) {
	withRepartition(t, 1, func(t *testing.T, r repartitionRig) {
		r.createTopic("t", 1)
		r.send("a", "b")
		idle := r.all.client(t, kgo.ConsumeTopics("t"), kgo.ConsumerGroup("idle"), kgo.DisableAutoCommit(),
			kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()))
		time.Sleep(time.Minute)
		job := r.copyTo(2)
		r.expectFinish(job, topicrestore.Finish{}, "not having caught up. [idle]")
		r.expectFinish(job, topicrestore.Finish{AllowRepeats: true}, "")
		idle.Close()
		offsets, err := r.nodes[0].admin(t).FetchOffsets(t.Context(), "idle")
		r.check(err)
		same(t, "the offsets", fmt.Sprint(len(offsets["t"]), offsets["t"][0].At, offsets["t"][1].At), "2 0 0")
	})
}

func TestIdleProducersAreDisconnectedWhenTheirTopicHasOtherPartitions(t *testing.T) {
	withRepartition(t, 1, func(t *testing.T, r repartitionRig) {
		r.createTopic("t", 1)
		var last net.Conn // takes the records
		dial := r.cl.OptValue(kgo.Dialer).(func(context.Context, string, string) (net.Conn, error))
		producer := r.all.client(t, kgo.Dialer(func(ctx context.Context, network, to string) (_ net.Conn, err error) {
			last, err = dial(ctx, network, to)
			return last, err
		}))
		r.check(producer.ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr())
		idle := last
		isOpen := func() bool {
			err := idle.SetReadDeadline(time.Now().Add(time.Second))
			if err == nil {
				_, err = idle.Read(make([]byte, 1))
			}
			return errors.Is(err, os.ErrDeadlineExceeded)
		}
		job := r.copyTo(2)
		same(t, "open before the swap", isOpen(), true)
		r.expectFinish(job, topicrestore.Finish{}, "")
		same(t, "open after the swap", isOpen(), false)
	})
}

func TestACopyWithFewerReplicasThanTheTopicHasGotIsNotSwappedIn(t *testing.T) {
	withRepartition(t, 3, func(t *testing.T, r repartitionRig) {
		adm := r.nodes[0].admin(t)
		_, err := adm.CreateTopic(t.Context(), 1, 1, nil, "t")
		r.check(err)
		job := r.copyTo(2)
		brokers, err := adm.ListBrokers(t.Context())
		r.check(err)
		moved, err := adm.AlterPartitionAssignments(t.Context(),
			kadm.AlterPartitionAssignmentsReq{"t": {0: brokers.NodeIDs()}})
		r.check(errors.Join(err, moved.Error()))
		r.expectFinish(job, topicrestore.Finish{}, "more replicas than its copy")
	})
}

func TestAnOutdatedFileCannotAddThePartitionsThatARepartitionHasRemoved(t *testing.T) {
	withRepartition(t, 1, func(t *testing.T, r repartitionRig) {
		r.createTopic("t", 4)
		r.expectFinish(r.copyTo(2), topicrestore.Finish{}, "")
		for partitions, want := range map[int]error{4: kerr.PolicyViolation, 5: nil} {
			results, err := r.nodes[0].admin(t).ValidateUpdatePartitions(t.Context(), partitions, "t")
			r.check(err)
			same(t, "the error", results["t"].Err, want)
		}
	})
}

func TestAProducerThatKnowsTheFormerNumberOfPartitionsCannotMisplaceAKey(t *testing.T) {
	withRepartition(t, 1, func(t *testing.T, r repartitionRig) {
		// produceBy returns the keys that the topic takes from a producer that believes in a number of partitions.
		produceBy := func(partitions int) (stored []string) {
			cl := r.all.client(t, kgo.RecordPartitioner(kgo.ManualPartitioner()))
			defer cl.Close()
			for _, key := range strings.Split("abcdefghijkl", "") {
				record := &kgo.Record{Topic: "t", Key: []byte(key), Value: []byte(key)}
				record.Partition = partitioner.Java.Partition(record.Key, partitions)
				if int(record.Partition) >= r.partitions() {
					continue
				}
				if err := cl.ProduceSync(t.Context(), record).FirstErr(); err == nil {
					stored = append(stored, key)
				} else if !errors.Is(err, kerr.InvalidRecord) {
					t.Fatal(err)
				}
			}
			return stored
		}
		r.createTopic("t", 3)
		r.expectFinish(r.copyTo(4), topicrestore.Finish{}, "")
		r.expectFinish(r.copyTo(5), topicrestore.Finish{}, "")
		r.restart(0)
		stored := slices.Concat(produceBy(3), produceBy(5))
		slices.Sort(stored)
		r.expectPlaced(5, stored...)
		same(t, "some keys are refused, and some have not moved", len(stored) > 12 && len(stored) < 24, true)

		r.swap(replacing) // to the oldest topic
		r.expectPlaced(3, produceBy(5)...)
		before := len(produceBy(5))
		time.Sleep(31 * time.Minute)
		same(t, "the check has ended", len(produceBy(5)) > before, true)
	})
}
