package main

import (
	"context"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin/groupadmin"
	"ottla/protocol"
)

// retryPoison consumes the topics "orders" and "refunds" in the group "billing", and seeks back whenever it gets the
// value "poison". The function that it returns waits for some values, and fails the test if it gets others than those
// or the poison.
func retryPoison(t *testing.T, address string, opts ...kgo.Opt) (expect func(values ...string)) {
	cl, err := kgo.NewClient(append(opts, kgo.SeedBrokers(address), kgo.ConsumeTopics("orders", "refunds"),
		kgo.ConsumerGroup("billing"), kgo.DisableAutoCommit(), kgo.BlockRebalanceOnPoll(),
		kgo.HeartbeatInterval(50*time.Millisecond), kgo.FetchMaxWait(50*time.Millisecond))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cl.CloseAllowingRebalance)
	return func(values ...string) {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		for ; len(values) > 0; cl.AllowRebalance() {
			records := cl.PollRecords(ctx, 1).Records() // its error says that the member was removed
			if ctx.Err() != nil {
				t.Fatalf("the consumer has not got %v", values)
			}
			for _, r := range records {
				value := string(r.Value)
				if value == values[0] {
					values = values[1:]
				} else if value != "poison" {
					t.Fatalf("the consumer got %s, want %s", value, values[0])
				}
				if value == "poison" {
					cl.SetOffsets(map[string]map[int32]kgo.EpochOffset{"orders": {0: {Epoch: -1, Offset: r.Offset}}})
				} else if err := cl.CommitRecords(ctx, r); err != nil {
					t.Fatal(err)
				}
			}
		}
	}
}

// stuckIn returns what `ottla group explain billing` would find after some time.
func stuckIn(t *testing.T, address string, later time.Duration) *groupadmin.GroupReport {
	cl := testClient(t, address)
	lags, err := groupLags(t.Context(), cl, "billing")
	if err != nil {
		t.Fatal(err)
	}
	r := groupadmin.NewGroupReport(&lags[0], nil, time.Now())
	r.Coordinator, err = groupadmin.ExplainGroup(t.Context(), cl, lags[0].Coordinator.NodeID, "billing")
	if err != nil {
		t.Fatal(err)
	}
	unread := groupadmin.UnreadTimes{{Topic: "orders"}: time.Now().Add(-2 * time.Hour)}
	if r.Stuck, err = r.FindStuck(t.Context(), cl, &lags[0], unread, time.Now().Add(later)); err != nil {
		t.Fatal(err)
	}
	c := newGroup()
	c.SetContext(t.Context())
	addSkipCommands(c, cl, r)
	return r
}

func TestARunningConsumerGetsPastAPoisonRecordAndBack(t *testing.T) {
	t.Parallel()
	n := startFailingNode(t)
	t.Cleanup(func() { n.stop(t) }) // after the consumer has left
	b := broker{address: n.Addr().String()}
	b.says(t, "", "topic create orders -p 1")
	b.says(t, "a\npoison\nb\n", "produce orders")
	expect := retryPoison(t, b.address)
	expect("a", "poison", "poison")

	if early := stuckIn(t, b.address, -time.Hour); len(early.Stuck) > 0 {
		t.Errorf("an offset that has just moved is stuck: %+v", early.Stuck)
	}
	const skip = "group skip billing --topic=orders --partition=0 --offset=1"
	text := formatGroup(stuckIn(t, b.address, 2*time.Minute), time.Now())
	if !strings.Contains(text, "orders-0 is stuck at offset 1") || !strings.Contains(text, skip+" --dry-run\n") {
		t.Errorf("explain says:\n%s", text)
	}

	b.says(t, "", skip+" --dry-run", "Would skip the record at offset 1", `value "poison"`, "this one may be good")
	printed := b.says(t, "", skip, `value "poison"`, "orders 0 1 2", "1 member must rejoin")
	expect("b")
	b.failsWith(t, skip, "already past offset 1")
	runUndo(t, printed)
	b.says(t, "", "group describe billing", "orders 0 1 3 2")
	expect("poison")

	const reset = "/console/group/reset?name=billing&to=start"
	_, preview := n.browse(t, reset, nil)
	_, question := n.browse(t, reset, hiddenFields(preview))
	if !strings.Contains(question, "running with 1 member; it will read 1 record again") {
		t.Errorf("the console asks: %s", question)
	}
	if status, page := n.browse(t, reset, hiddenFields(question)); status != http.StatusSeeOther {
		t.Fatalf("status %d: %s", status, page)
	}
	expect("a")
}

func TestASkipTakesOnlyTheRecordsThatItIsTold(t *testing.T) {
	t.Parallel()
	b := startBroker(t)
	b.says(t, "", "topic create orders -p 1")
	producer, err := kgo.NewClient(kgo.SeedBrokers(b.address), kgo.TransactionalID("p"),
		kgo.DefaultProduceTopic("orders"))
	if err != nil {
		t.Fatal(err)
	}
	defer producer.Close()
	for _, value := range []string{"a", "aborted", "poison\x1b", "b", "worse"} { // each is followed by a marker
		if err := producer.BeginTransaction(); err != nil {
			t.Fatal(err)
		}
		if err := producer.ProduceSync(t.Context(), kgo.StringRecord(value)).FirstErr(); err != nil {
			t.Fatal(err)
		}
		if err := producer.EndTransaction(t.Context(), value != "aborted"); err != nil {
			t.Fatal(err)
		}
	}
	const skip = "group skip billing -t orders -p 0 "
	b.failsWith(t, skip+"--offset 0", "group billing does not exist")
	b.says(t, "x\n", "produce other")
	b.says(t, "", "group reset billing --topic other --to start")
	b.failsWith(t, skip+"--offset 4", "add --from 0")
	b.says(t, "", skip+"--offset 0 --dry-run", "orders 0 - 1")
	b.says(t, "", "group reset billing --offsets orders:0=1/stream-time")
	for flags, want := range map[string]string{
		"": "missing flag --offset", "--offset -1": "negative", "--offset 4 --from 5": "is after",
		"--offset 3": "no record at offset 3", "--offset 99": "no record at offset 99", "--offset 0": "already past",
		"--offset 8": "add --from 4", "--offset 8 --from 5": "add --from 4",
	} {
		b.failsWith(t, skip+flags, want)
	}
	b.failsWith(t, "group skip billing -t orders -p 1 --offset 0", "no partition 1")
	b.says(t, "", skip+"--offset 4", `Skipped the record at offset 4`, `"poison\x1b"`, "orders 0 1 5",
		"cannot be reached")
	b.failsWith(t, skip+"--offset 4", "already past")

	cl := testClient(t, b.address)
	plan, err := groupadmin.PlanSkip(t.Context(), cl, "billing", protocol.TopicPartition{Topic: "orders"}, 6,
		groupadmin.LogStart)
	if err != nil {
		t.Fatal(err)
	}
	b.says(t, "", skip+"--offset 8 --from 6", "Skipped up to 2 earlier records", "--offsets orders:0=5/stream-time")
	if err := groupadmin.ApplySkip(t.Context(), cl, "billing", plan); err == nil || groupadmin.MayHaveReset(err) {
		t.Errorf("an outdated skip: %v", err)
	}
	offsets, err := kadm.NewClient(cl).FetchOffsets(t.Context(), "billing")
	if err != nil || offsets["orders"][0].At != 9 {
		t.Errorf("the group has %v (%v)", offsets, err)
	}
	b.says(t, "", "queue create jobs --topic orders")
	b.failsWith(t, "group skip jobs -t orders -p 0 --offset 0", "is a queue")
}

func TestAResetIsAllOrNothingAndASkipWaitsForATransaction(t *testing.T) {
	b := startSecuredBroker(t)
	b.admin("produce payments")
	b.admin("produce secret")
	u := newQueueUser(b, "app", "read,write topic/payments group/ledger txn/run-1", "describe topic/secret")
	u.holdOffsets()
	for line, want := range map[string]string{
		"group skip ledger -t payments -p 0 --offset 0":     "open transaction",
		"group skip ledger -t secret -p 0 --offset 0":       "topic/secret",
		"group reset ledger --topic payments,secret --to 0": "topic/secret",
	} {
		_, err := run(t.Context(), nil, u.as(u.name, u.password, line)...)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", line, err, want)
		}
	}
	u.says("group reset ledger --topic payments --to 0 --dry-run", "had no committed offsets")
}

func TestAnOldConsolePageSkipsNothing(t *testing.T) {
	t.Parallel()
	n := startFailingNode(t)
	defer n.stop(t)
	b := broker{address: n.Addr().String()}
	b.produceAged(t, "orders")
	b.says(t, "", "group reset billing --topic orders --to 4")
	const skip = "/console/group/skip?name=billing&topic=orders&partition=0&offset=4"
	ask := func() url.Values {
		_, question := n.browse(t, skip, url.Values{"offset": {"4"}})
		return hiddenFields(question)
	}
	answer, old := ask(), ask()
	for range 2 {
		if status, page := n.browse(t, skip, answer); status != http.StatusSeeOther {
			t.Fatalf("status %d: %s", status, page)
		}
	}
	b.says(t, "", "group reset billing --to 2", "orders 0 5 2")
	if status, page := n.browse(t, skip, old); status != http.StatusConflict || !strings.Contains(page, "out of date") {
		t.Errorf("status %d: %s", status, page)
	}
	b.says(t, "", "group reset billing --to 2 --dry-run", "orders 0 2 2")
}

func TestAResetLosesNothingWhereARunningGroupHasNeverCommitted(t *testing.T) {
	for name, opts := range map[string][]kgo.Opt{"classic": nil, "consumer": {kgo.ServerSideBalancer()}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := startFailingNode(t)
			t.Cleanup(func() { n.stop(t) }) // after the consumer has left
			b := broker{address: n.Addr().String()}
			b.says(t, "", "topic create orders -p 1")
			b.says(t, "", "topic create refunds -p 2")
			b.says(t, "poison\n", "produce orders")
			b.says(t, "x\ny\n", "produce refunds --partition 1")
			b.says(t, "", "group reset billing --offsets refunds:0=0")
			b.says(t, "trimmed\n", "produce refunds --partition 0")
			b.says(t, "", "topic trim refunds --partition 0 --all --yes")
			b.says(t, "", "group reset billing --topic orders --to start")
			retryPoison(t, b.address, append(opts, kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()))...)("poison")

			const skip = "group skip billing --topic=orders --partition=0 --offset=0"
			b.failsWith(t, skip, "has no valid offset in refunds-1,")
			b.failsWith(t, "group reset billing --topic orders --to end --yes", "has no valid offset in refunds-1,")
			b.says(t, "", skip+" --dry-run", "Would skip", "Add --uncommitted start")
			const page = "/console/group/skip?name=billing&topic=orders&partition=0&offset=0"
			_, question := n.browse(t, page, url.Values{"offset": {"0"}})
			if !strings.Contains(question, "2 records left") {
				t.Errorf("the console asks: %s", question)
			}
			b.failsWith(t, "group reset billing --offsets orders:0=none --yes", "no valid offset in orders-0")
			b.says(t, "", skip+" --uncommitted -1", "Skipped", "1 record left to read")
			b.says(t, "", "group describe billing", "orders 0 1 1 0", "refunds 0 1 1 0", "refunds 1 1 2 1")
		})
	}
}

func TestTheUndoOfAFirstSkipGoesBackToTheRecord(t *testing.T) {
	t.Parallel()
	b := startBroker(t)
	b.produceAged(t, "orders")
	b.says(t, "", "topic create other")
	b.says(t, "", "group reset billing --topic other --to start")
	b.says(t, "", "group skip billing --topic orders --partition 0 --offset 0", "--offsets orders:0=0")
}
