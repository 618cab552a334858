package fault

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla"
)

// rig is a node with the topics "a" and "b", of two partitions each.
type rig struct {
	*Table
	t       *testing.T
	address string
}

func startRig(t *testing.T) *rig {
	dir := t.TempDir()
	n, err := ottla.Start(Intercepted(t.Context(), dir, 1), ottla.Config{
		Data: dir + "/node", Listen: "127.0.0.1:0", Logger: slog.New(slog.DiscardHandler),
		Properties: map[string]string{"ottla.ballast.bytes": "0", "offsets.topic.num.partitions": "1"},
	})
	if err != nil {
		t.Fatal(err)
	}
	r := &rig{NewTable(dir), t, n.Addr().String()}
	t.Cleanup(func() { r.check(n.Close(context.Background())) })
	created, err := kadm.NewClient(r.client()).CreateTopics(t.Context(), 2, 1, nil, "a", "b")
	r.check(errors.Join(err, created.Error()))
	return r
}

func (r *rig) check(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *rig) client(opts ...kgo.Opt) *kgo.Client {
	cl, err := kgo.NewClient(append(opts, kgo.SeedBrokers(r.address), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.MetadataMinAge(1e7))...)
	r.check(err)
	r.t.Cleanup(cl.Close)
	return cl
}

// during returns the strikes of a rule.
func (r *rig) during(rule Rule, work func()) int {
	r.t.Helper()
	id, err := r.Add(rule)
	r.check(err)
	work()
	_, err = r.End(id)
	r.check(err)
	strikes, err := r.Strikes(id)
	r.check(err)
	return strikes
}

// stored returns the end offsets of a-0, a-1, b-0 and b-1.
func (r *rig) stored() (ends []int64) {
	listed, err := kadm.NewClient(r.client()).ListEndOffsets(r.t.Context(), "a", "b")
	r.check(err)
	for _, topic := range []string{"a", "b"} {
		ends = append(ends, listed[topic][0].Offset, listed[topic][1].Offset)
	}
	return ends
}

// produceToAll sends one record to each partition, and returns those that fail.
func (r *rig) produceToAll(opts ...kgo.Opt) (failed []string) {
	cl := r.client(opts...)
	records := []*kgo.Record{{Topic: "a"}, {Topic: "a", Partition: 1}, {Topic: "b"}, {Topic: "b", Partition: 1}}
	for _, result := range cl.ProduceSync(r.t.Context(), records...) {
		if result.Err != nil {
			failed = append(failed, fmt.Sprint(result.Record.Topic, "-", result.Record.Partition))
		}
	}
	return failed
}

func TestAFaultOfProduceWritesWhatItsErrorSays(t *testing.T) {
	t.Parallel()
	plain := []kgo.Opt{kgo.DisableIdempotentWrite(), kgo.ClientID("plain")}
	for name, c := range map[string]struct {
		rule   Rule
		opts   []kgo.Opt
		failed []string
		stored []int64
	}{
		"refused":      {Rule{Do: Fail, Error: "INVALID_RECORD"}, nil, []string{"a-1"}, []int64{1, 0, 1, 1}},
		"retried":      {Rule{Do: Fail, Error: "NOT_ENOUGH_REPLICAS"}, plain, nil, []int64{1, 1, 1, 1}},
		"not leader":   {Rule{Do: Fail, Error: "NOT_LEADER_OR_FOLLOWER"}, nil, nil, []int64{1, 1, 1, 1}},
		"after append": {Rule{Do: Fail, Error: "NOT_ENOUGH_REPLICAS_AFTER_APPEND"}, plain, nil, []int64{1, 2, 1, 1}},
		"idempotent":   {Rule{Do: LoseResponse}, nil, nil, []int64{1, 1, 1, 1}},
		"disconnected": {Rule{Do: Disconnect}, nil, nil, []int64{1, 1, 1, 1}},
		"delayed":      {Rule{Do: Delay, Ms: 10, ClientID: "plain"}, plain, nil, []int64{1, 1, 1, 1}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := startRig(t)
			c.rule.Request, c.rule.Topic, c.rule.Partition, c.rule.Times = "Produce", "a", new(int32(1)), new(1)
			var failed []string
			strikes := r.during(c.rule, func() { failed = r.produceToAll(c.opts...) })
			stored := r.stored()
			if strikes != 1 || !slices.Equal(failed, c.failed) || !slices.Equal(stored, c.stored) {
				t.Errorf("%d strikes, %v have failed, and the partitions end at %v", strikes, failed, stored)
			}
		})
	}
}

func TestALostResponseDoublesARecordWithoutIdempotence(t *testing.T) {
	t.Parallel()
	r := startRig(t)
	r.during(Rule{Do: LoseResponse, Request: "Produce", Times: new(1)}, func() {
		r.check(r.client(kgo.DisableIdempotentWrite()).ProduceSync(t.Context(), &kgo.Record{Topic: "a"}).FirstErr())
	})
	if stored := r.stored(); stored[0] != 2 {
		t.Errorf("the partitions end at %v", stored)
	}
}

func TestADelayHidesNoOtherFault(t *testing.T) {
	t.Parallel()
	r := startRig(t)
	delayed := r.during(Rule{Do: Delay, Request: "Produce", Ms: 1}, func() {
		r.during(Rule{Do: Fail, Request: "Produce", Topic: "a", Error: "INVALID_RECORD"}, func() { r.produceToAll() })
	})
	if stored := r.stored(); delayed == 0 || !slices.Equal(stored, []int64{0, 0, 1, 1}) {
		t.Errorf("%d delays, and the partitions end at %v", delayed, stored)
	}
}

func TestARefusedTopicIsNotCreated(t *testing.T) {
	t.Parallel()
	r := startRig(t)
	cl := r.client(kgo.AllowAutoTopicCreation())
	r.during(Rule{Do: Fail, Request: "Metadata", Topic: "c", Error: "TOPIC_AUTHORIZATION_FAILED"}, func() {
		if err := cl.ProduceSync(t.Context(), &kgo.Record{Topic: "c"}).FirstErr(); err == nil {
			t.Error("the record was written")
		}
		cl.Close()
	})
	created, err := kadm.NewClient(r.client()).CreateTopic(t.Context(), 1, 1, nil, "c")
	r.check(errors.Join(err, created.Err))
}

func TestAFaultSparesOtherClientsAndNodes(t *testing.T) {
	t.Parallel()
	r := startRig(t)
	for _, rule := range []Rule{{ClientID: "other"}, {Node: 2}, {Topic: "c"}} {
		rule.Do = Disconnect
		if strikes := r.during(rule, func() { r.produceToAll() }); strikes != 0 {
			t.Errorf("%+v has struck %d times", rule, strikes)
		}
	}
}

func TestAFetchFailsOnlyInItsScopeAndLosesNothing(t *testing.T) {
	t.Parallel()
	r := startRig(t)
	r.produceToAll()
	cl, got := r.client(kgo.ConsumeTopics("a", "b"), kgo.FetchMaxWait(1e7)), map[string]int{}
	pollUntil := func(done func() bool) {
		for !done() {
			fetches := cl.PollFetches(t.Context())
			fetches.EachRecord(func(r *kgo.Record) { got[r.Topic]++ })
			fetches.EachError(func(topic string, _ int32, err error) { got[topic+" "+err.(*kerr.Error).Message]++ })
		}
	}
	pollUntil(func() bool { return got["a"]+got["b"] == 4 })
	r.during(Rule{Do: Fail, Request: "Fetch", Topic: "a", Error: "TOPIC_AUTHORIZATION_FAILED"}, func() {
		r.produceToAll()
		pollUntil(func() bool { return got["b"] == 4 && got["a TOPIC_AUTHORIZATION_FAILED"] > 0 })
	})
	if len(got) != 3 || got["a"] != 2 {
		t.Errorf("got %v", got)
	}
	pollUntil(func() bool { return got["a"] == 4 })
}

// fill gives each slice of a message one element, and each name a value that exists.
func fill(v reflect.Value, name string) {
	switch {
	case v.Kind() == reflect.Struct && name != "UnknownTags":
		for field, value := range v.Fields() {
			fill(value, field.Name)
		}
	case v.Kind() == reflect.Slice &&
		slices.Contains([]string{"Topics", "Partitions", "Groups", "CoordinatorKeys"}, name):
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fill(v.Index(0), "Topic")
	case v.Kind() == reflect.Pointer && name == "Topic":
		v.Set(reflect.ValueOf(new("a")))
	case v.Kind() == reflect.String:
		v.SetString("a")
	case name == "Acks":
		v.SetInt(-1)
	}
}

func hasErrorCode(v reflect.Value, code int16) (found bool) {
	switch v.Kind() {
	case reflect.Struct:
		for field, value := range v.Fields() {
			found = found || (field.Name == "ErrorCode" && value.Int() == int64(code)) || hasErrorCode(value, code)
		}
	case reflect.Slice:
		for _, element := range v.Seq2() {
			found = found || hasErrorCode(element, code)
		}
	}
	return found
}

func TestEveryListedErrorReachesTheClient(t *testing.T) {
	t.Parallel()
	r := startRig(t)
	broker := r.client().Broker(1)
	for key, api := range apis {
		for _, failure := range api.errors {
			req := key.Request()
			fill(reflect.ValueOf(req).Elem(), "")
			r.during(Rule{Do: Fail, Request: key.Name(), Error: failure.Message}, func() {
				resp, err := broker.Request(t.Context(), req)
				if err != nil || !hasErrorCode(reflect.ValueOf(resp).Elem(), failure.Code) {
					t.Errorf("%s lacks %s: %+v, %v", key.Name(), failure.Message, resp, err)
				}
			})
		}
	}
}

func TestAFaultThatCouldNotHappenIsRefused(t *testing.T) {
	table := NewTable(t.TempDir())
	for want, rule := range map[string]Rule{
		"does not answer Produce with": {Do: Fail, Request: "Produce", Error: "REBALANCE_IN_PROGRESS"},
		"cannot be made to fail":       {Do: Fail, Request: kmsg.DescribeACLs.Name(), Error: "NOT_CONTROLLER"},
		"there is no request":          {Do: Delay, Request: "Consume", Ms: 1},
		"needs a request":              {Do: LoseResponse},
		"limited to a topic":           {Do: Disconnect, Request: "Heartbeat", Topic: "a"},
		"needs a topic":                {Do: Disconnect, Partition: new(int32(0))},
		"at least 1":                   {Do: Disconnect, Times: new(0)},
		"positive time":                {Do: Delay},
		"takes only nodes":             {Do: Cut, Node: 1, Topic: "a"},
	} {
		if _, err := table.Add(rule); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
