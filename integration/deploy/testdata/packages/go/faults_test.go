package shop

// This file shows how franz-go reacts to each fault, and tries the other verbs.

import (
	"context"
	"errors"
	"io"
	"log"
	"net/http"
	"os"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottlatest"
)

var shared *ottlatest.Shared

func TestMain(m *testing.M) {
	var err error
	shared, err = ottlatest.Share(ottlatest.Options{Nodes: 3, Apply: "../topics.yaml"})
	if err != nil {
		log.Fatal(err)
	}
	code := m.Run()
	if err := shared.Close(); err != nil {
		log.Fatal(err)
	}
	os.Exit(code)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func equal[T any](t *testing.T, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func wantError(t *testing.T, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Errorf("got the error %v, want %v", got, want)
	}
}

func client(t *testing.T, kafka *ottlatest.Cluster, options ...kgo.Opt) *kgo.Client {
	t.Helper()
	cl, err := kgo.NewClient(append(options, kgo.SeedBrokers(kafka.Brokers...), kgo.DefaultProduceTopic("applied"),
		kgo.AllowAutoTopicCreation(), kgo.MetadataMinAge(10*time.Millisecond),
		kgo.UnknownTopicRetries(-1), // with these short waits, the default four may be over before a topic is created
		kgo.RetryBackoffFn(func(int) time.Duration { return 20 * time.Millisecond }))...)
	must(t, err)
	t.Cleanup(cl.Close)
	return cl
}

func consumer(t *testing.T, kafka *ottlatest.Cluster, options ...kgo.Opt) *kgo.Client {
	return client(t, kafka, append(options, kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("applied"),
		kgo.DisableAutoCommit(), kgo.HeartbeatInterval(100*time.Millisecond))...)
}

func send(t *testing.T, cl *kgo.Client, value string) error {
	return cl.ProduceSync(t.Context(), kgo.StringRecord(value)).FirstErr()
}

func inTransaction(t *testing.T, kafka *ottlatest.Cluster) *kgo.Client {
	cl := client(t, kafka, kgo.TransactionalID("shop"))
	must(t, cl.BeginTransaction())
	must(t, send(t, cl, "a"))
	return cl
}

func values(kafka *ottlatest.Cluster, options ...ottlatest.Option) string {
	var all []string
	for _, r := range kafka.Records("applied", options...) {
		all = append(all, string(r.Value))
	}
	return strings.Join(all, " ")
}

// watch returns a function that reports whether a node has got the request. Node 0 is any that no earlier watch names.
func watch(kafka *ottlatest.Cluster, request string, node int) func() bool {
	scope := []ottlatest.Option{ottlatest.Request(request)}
	if node != 0 {
		scope = append(scope, ottlatest.Node(node))
	}
	fault := kafka.Delay(time.Millisecond, scope...)
	return func() bool { return fault.End() > 0 }
}

// impatient gives up on a record after one request, and on that after a second or two.
var impatient = []kgo.Opt{
	kgo.DisableIdempotentWrite(), kgo.RecordRetries(0),
	kgo.ProduceRequestTimeout(100 * time.Millisecond), kgo.RequestTimeoutOverhead(time.Second),
}

func TestFailIsRetried(t *testing.T) {
	kafka := shared.Use(t)
	equal(t, len(kafka.Brokers), 3)
	fault := kafka.Fail("Produce", "NOT_ENOUGH_REPLICAS",
		ottlatest.Topic("applied"), ottlatest.Partition(0), ottlatest.ClientID("shop"), ottlatest.Times(3))
	defer fault.End()
	must(t, send(t, client(t, kafka, kgo.ClientID("shop")), "a"))
	equal(t, fault.Strikes(), 3)
	equal(t, values(kafka), "a")
}

func TestFailWritesNothing(t *testing.T) {
	kafka := shared.Use(t)
	cl := client(t, kafka)
	fault := kafka.Fail("Produce", "MESSAGE_TOO_LARGE")
	wantError(t, send(t, cl, "failed"), kerr.MessageTooLarge)
	equal(t, fault.End(), 1)
	must(t, send(t, cl, "a"))
	equal(t, values(kafka), "a")
}

func TestDelayTimesOutAlthoughTheRecordIsWritten(t *testing.T) {
	kafka := shared.Use(t)
	defer kafka.Delay(20*time.Second, ottlatest.Request("Produce")).End()
	wantError(t, send(t, client(t, kafka, impatient...), "a"), kgo.ErrRecordRetries)
	equal(t, values(kafka, ottlatest.Count(1)), "a")
}

func TestLostResponseDoublesARecordOnlyWithoutIdempotence(t *testing.T) {
	kafka := shared.Use(t)
	first := kafka.LoseResponse("Produce", ottlatest.Times(1))
	must(t, send(t, client(t, kafka, kgo.DisableIdempotentWrite()), "twice"))
	second := kafka.LoseResponse("Produce", ottlatest.Times(1))
	must(t, send(t, client(t, kafka), "once"))
	equal(t, []int{first.End(), second.End()}, []int{1, 1})
	equal(t, values(kafka), "twice twice once")
}

func TestDisconnectDoublesNothing(t *testing.T) {
	kafka := shared.Use(t)
	fault := kafka.Disconnect(ottlatest.Request("Produce"), ottlatest.Times(2))
	must(t, send(t, client(t, kafka, kgo.DisableIdempotentWrite()), "a"))
	equal(t, fault.End(), 2)
	equal(t, values(kafka), "a")
}

func TestPausedLeaderTimesOutAndComesBack(t *testing.T) {
	kafka := shared.Use(t)
	kafka.MoveLeader("applied", 0, ottlatest.To(2))
	cl := client(t, kafka, impatient...)
	must(t, send(t, cl, "before"))
	pause := kafka.Pause(2)
	wantError(t, send(t, cl, "during"), kgo.ErrRecordRetries)
	pause.End()
	must(t, send(t, client(t, kafka), "after"))
	equal(t, strings.Replace(values(kafka), " during", "", 1), "before after") // the node may read the request late
}

func TestCutLeaderIsReplaced(t *testing.T) {
	kafka := shared.Use(t)
	kafka.MoveLeader("applied", 0, ottlatest.To(2))
	cl := client(t, kafka, kgo.ProduceRequestTimeout(time.Second))
	must(t, send(t, cl, "before"))
	cut := kafka.Cut(2)
	onOld, onOthers := watch(kafka, "Produce", 2), watch(kafka, "Produce", 0)
	must(t, send(t, cl, "during"))
	equal(t, []bool{onOld(), onOthers()}, []bool{true, true})
	cut.End()
	equal(t, values(kafka), "before during")
}

func TestProducerFollowsTheLeader(t *testing.T) {
	kafka := shared.Use(t)
	cl := client(t, kafka)
	must(t, send(t, cl, "a"))
	onNew := watch(kafka, "Produce", kafka.MoveLeader("applied", 0))
	onOthers := watch(kafka, "Produce", 0)
	must(t, send(t, cl, "b"))
	equal(t, []bool{onOthers(), onNew()}, []bool{true, true})
	equal(t, values(kafka), "a b")
}

func TestConsumerFollowsTheCoordinator(t *testing.T) {
	kafka := shared.Use(t)
	cl := consumer(t, kafka)
	must(t, send(t, cl, "a"))
	must(t, cl.PollFetches(t.Context()).Err())
	onNew := watch(kafka, "OffsetCommit", kafka.MoveCoordinator(ottlatest.Group("billing")))
	must(t, cl.CommitUncommittedOffsets(t.Context()))
	equal(t, onNew(), true)
	kafka.AwaitCaughtUp("billing")
}

func TestTransactionFollowsTheCoordinator(t *testing.T) {
	kafka := shared.Use(t)
	cl := inTransaction(t, kafka)
	onNew := watch(kafka, "EndTxn", kafka.MoveCoordinator(ottlatest.TransactionalID("shop")))
	must(t, cl.EndTransaction(t.Context(), kgo.TryCommit))
	equal(t, onNew(), true)
	equal(t, values(kafka, ottlatest.Count(1)), "a")
}

func TestRebalanceTakesThePartitionsAndUncommittedRecordsComeAgain(t *testing.T) {
	kafka := shared.Use(t)
	var lost atomic.Int32
	cl := consumer(t, kafka, kgo.OnPartitionsLost(func(context.Context, *kgo.Client, map[string][]int32) { lost.Add(1) }))
	must(t, send(t, cl, "a"))
	equal(t, cl.PollFetches(t.Context()).NumRecords(), 1)
	kafka.Rebalance("billing")
	for cl.PollFetches(t.Context()).NumRecords() == 0 { // the loss comes first, as an error
	}
	equal(t, lost.Load(), 1)
}

func TestFencedProducerCannotCommit(t *testing.T) {
	kafka := shared.Use(t)
	cl := inTransaction(t, kafka)
	kafka.Fence("shop")
	wantError(t, cl.EndTransaction(t.Context(), kgo.TryCommit), kerr.ProducerFenced)
	equal(t, values(kafka), "")
}

func TestRecordsHaveEveryField(t *testing.T) {
	kafka := shared.Use(t)
	cl := client(t, kafka)
	large := strings.Repeat("é", 200_000)
	must(t, send(t, cl, large))
	cl.Produce(t.Context(), &kgo.Record{Key: []byte{}, Timestamp: time.UnixMilli(1234),
		Headers: []kgo.RecordHeader{{Key: "trace", Value: []byte{0, 255}}}}, nil)
	records := kafka.Records("applied", ottlatest.Count(2), ottlatest.Timeout(time.Minute))
	equal(t, string(records[0].Value) == large, true)
	equal(t, records[1], ottlatest.Record{Offset: 1, Timestamp: 1234, Key: []byte{},
		Headers: []ottlatest.Header{{Key: "trace", Value: []byte{0, 255}}}})
}

func TestResetRemovesWhatATestLeft(t *testing.T) {
	kafka := shared.Use(t)
	body := func(response *http.Response, err error) string {
		must(t, err)
		defer response.Body.Close()
		text, err := io.ReadAll(response.Body)
		must(t, err)
		equal(t, response.StatusCode, http.StatusOK)
		return strings.TrimSpace(string(text))
	}
	body(http.Post(kafka.RegistryURL+"/subjects/orders-value/versions", "application/json",
		strings.NewReader(`{"schema":"\"string\""}`)))
	cl := consumer(t, kafka)
	must(t, send(t, cl, "old"))
	must(t, cl.PollFetches(t.Context()).Err())
	must(t, cl.CommitUncommittedOffsets(t.Context()))
	cl.Close()
	kafka.Kill(1)
	kafka.Restart(1)
	kafka.Disconnect()
	kafka.Cut(1, ottlatest.Other(2))
	kafka.Kill(3)
	kafka.Reset()

	equal(t, body(http.Get(kafka.RegistryURL+"/subjects")), "[]")
	equal(t, values(kafka), "")
	groups, err := kmsg.NewPtrListGroupsRequest().RequestWith(t.Context(), client(t, kafka)) // asks all nodes
	must(t, err)
	equal(t, len(groups.Groups), 0)
}
