package cluster

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"ottla/integration/txnclient"
	"ottla/internal/meta/mirror/api"
	"ottla/log/batch"
	"ottla/log/vfs"
	"ottla/protocol/config"
)

// forwardingRig forwards the topic t.
func forwardingRig(t *testing.T, nodes int, partitions int32, configs ...string) *mirrorRig {
	t.Helper()
	r := newMirrorRig(t, nodes, nodes)
	r.source.createTopic("t", partitions, configs...)
	r.create()
	r.must(api.Request{Op: api.Forward})
	return r
}

// countInto has one producer for each set of options write 0, 1, 2... to the topic t. The returned function
// stops them, and checks that the target has each number once, in order, and at its acknowledged offset.
func (r *mirrorRig) countInto(partitions int, every time.Duration, producers ...[]kgo.Opt) (check func()) {
	t, stop := r.t, make(chan struct{})
	sent := make([][]*kgo.Record, len(producers))
	var running sync.WaitGroup
	for i, opts := range producers {
		cl := r.target.all.client(t, append(opts, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.AlwaysRetryEOF(),
			kgo.ProducerLinger(0), kgo.StopProducerOnDataLossDetected(), kgo.MetadataMinAge(100*time.Millisecond))...)
		if _, _, err := cl.ProducerID(t.Context()); err != nil { // later, kgo's mutex would stop the bubble's clock
			t.Fatal(err)
		}
		running.Go(func() {
			for n := 0; t.Context().Err() == nil; n++ {
				record := &kgo.Record{
					Topic: "t", Partition: int32(n % partitions), Key: []byte{byte(i)}, Value: fmt.Append(nil, n),
				}
				sent[i] = append(sent[i], record)
				running.Add(1)
				cl.Produce(t.Context(), record, func(_ *kgo.Record, err error) {
					defer running.Done()
					if err != nil && !t.Failed() {
						t.Errorf("producer %d, record %d: %v", i, n, err)
					}
				})
				select {
				case <-stop:
					return
				case <-time.After(every):
				}
			}
		})
	}
	return func() {
		t.Helper()
		close(stop)
		running.Wait()
		if t.Failed() {
			return // the consumer would wait for the failed records
		}
		total, seen := 0, map[[2]int]int{}
		for _, records := range sent {
			total += len(records)
		}
		for _, got := range r.target.all.consumeAll(t, "t", total) {
			i, partition := int(got.Key[0]), int(got.Partition)
			n := seen[[2]int{i, partition}]*partitions + partition
			seen[[2]int{i, partition}]++
			if string(got.Value) != strconv.Itoa(n) || got.ProducerID >= 0 && sent[i][n].Offset != got.Offset {
				t.Fatalf("t-%d has %s of producer %d at offset %d, want %d", partition, got.Value, i, got.Offset, n)
			}
		}
	}
}

func TestForwardingKeepsOrderThroughLeaderChangesAndPromotion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := forwardingRig(t, 3, 3)
		r.target.network.SetLatency(30 * time.Millisecond) // keeps several requests in flight
		check := r.countInto(3, 50*time.Millisecond, nil, nil)
		for _, side := range []*mirrorSide{r.source, r.target} {
			time.Sleep(time.Second)
			leader := int(side.partition(side.all, "t").Leader - 1)
			side.isolate(leader) // it goes on taking batches
			time.Sleep(15 * time.Second)
			side.heal()
			time.Sleep(5 * time.Second)
			side.restart(int(side.partition(side.all, "t").Leader - 1))
		}
		r.setReachable(false)
		time.Sleep(12 * time.Second) // the requests time out
		r.setReachable(true)
		time.Sleep(10 * time.Second)
		r.must(api.Request{Op: api.Promote})
		time.Sleep(time.Second)
		check()
	})
}

func TestForwardingWorksWithEveryAcks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := forwardingRig(t, 1, 2, "compression.type", "lz4")
		r.target.network.SetLatency(5 * time.Millisecond)
		plain := func(acks kgo.Acks) []kgo.Opt {
			return []kgo.Opt{kgo.DisableIdempotentWrite(), kgo.RequiredAcks(acks), kgo.MaxProduceRequestsInflightPerBroker(5)}
		}
		check := r.countInto(2, 15*time.Millisecond, nil, plain(kgo.NoAck()), plain(kgo.LeaderAck()), plain(kgo.AllISRAcks()))
		time.Sleep(time.Second)
		r.must(api.Request{Op: api.Promote})
		time.Sleep(time.Second)
		check()
	})
}

func TestForcedPromotionKeepsAcknowledgedForwards(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := forwardingRig(t, 1, 2)
		r.target.network.SetLatency(20 * time.Millisecond)
		check := r.countInto(2, 30*time.Millisecond, nil, nil)
		time.Sleep(time.Second)
		r.setReachable(false)
		r.must(api.Request{Op: api.Promote, Force: true})
		check()
	})
}

func TestForwardedSequencesCarryOverThePromotion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := forwardingRig(t, 1, 1, "message.timestamp.type", "LogAppendTime")
		n, value := r.target.nodes[0], []byte("v")
		first := n.expectProduce(t, nil, batchAt(0), value)
		if stored := r.source.batches("t", 0)[0]; first.LogAppendTime != stored.MaxTimestamp || stored.ProducerID != 7 {
			t.Fatalf("the answer is %+v, but the source has %+v", first, stored.Header)
		}
		n.expectProduce(t, nil, batch.NewBuilder(), value)

		r.source.stopAll(0)
		failed, later := batchAt(0), batchAt(1)
		failed.ProducerID, later.ProducerID = 8, 8
		time.Sleep(2 * time.Second)
		n.expectProduce(t, kerr.NotEnoughReplicas, failed, value)
		r.source.restart(0)
		n.expectProduce(t, kerr.NotEnoughReplicas, later, value)
		r.awaitCaughtUp()
		r.must(api.Request{Op: api.Promote})

		n.expectProduce(t, kerr.NotEnoughReplicas, later, value)
		time.Sleep(time.Minute)
		n.expectProduce(t, kerr.OutOfOrderSequenceNumber, later, value)
		n.expectProduce(t, nil, failed, value)
		n.expectProduce(t, nil, later, value)
		n.expectProduce(t, nil, batchAt(0), value)
		n.expectEndOffset(t, "t", 4)
	})
}

func TestOneProduceMixesForwardedAndOtherTopics(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cases := []struct {
			topic string
			err   error
			text  string
		}{
			{"mirroring", kerr.PolicyViolation, "ottla mirror forward old mirroring"},
			{"small", kerr.MessageTooLarge, "The source of mirror old refused"},
			{"checked", kerr.InvalidRecord, ""},
			{topic: "promoted"}, {topic: "forwarding"}, {topic: "ordinary"},
		}
		r, b := newMirrorRig(t, 1, 1), batch.NewBuilder()
		b.Add(time.Now().UnixMilli(), nil, []byte(strings.Repeat("x", 2000)))
		req := &kmsg.ProduceRequest{Acks: -1, TimeoutMillis: 10_000}
		for _, c := range cases {
			side := r.source
			if c.topic == "ordinary" {
				side = r.target
			}
			side.createTopic(c.topic, 1)
			req.Topics = append(req.Topics, kmsg.ProduceRequestTopic{
				Topic: c.topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: b.Build(nil)}},
			})
		}
		r.create()
		r.must(api.Request{Op: api.Promote, Topics: []string{"promoted"}})
		r.must(api.Request{Op: api.Forward, Topics: []string{"small", "checked", "forwarding"}})
		r.target.all.setResourceConfigs(t, kmsg.ConfigResourceTypeTopic, "checked", config.ValueValidation, "id")
		synctest.Wait() // a copy of configs that is under way would take the limit along, and the target would refuse
		r.source.all.setResourceConfigs(t, kmsg.ConfigResourceTypeTopic, "small", "max.message.bytes", "1000")
		for offset, version := range []int16{8, 12} {
			resp := r.target.nodes[0].ask(t, req, version).(*kmsg.ProduceResponse)
			for i, c := range cases {
				got := resp.Topics[i].Partitions[0]
				switch err := kerr.ErrorForCode(got.ErrorCode); {
				case err != c.err, err == nil && got.BaseOffset != int64(offset):
					t.Errorf("%s: offset %d, error %v", c.topic, got.BaseOffset, err)
				case err != nil && !strings.Contains(*got.ErrorMessage, c.text):
					t.Errorf("%s: %s", c.topic, *got.ErrorMessage)
				}
			}
		}
		r.source.all.expectEndOffset(t, "checked", 0)
	})
}

func TestTransactionThatIsNotForwardedCanBeAborted(t *testing.T) {
	for name, versions := range map[string]*kversion.Versions{"v1": kversion.V3_7_0(), "v2": kversion.Stable()} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := forwardingRig(t, 1, 1)
				r.target.createTopic("ordinary", 1)
				cl := r.target.all.client(t, kgo.TransactionalID("shop"), kgo.MaxVersions(versions))
				transact := func(topic string, want error) {
					t.Helper()
					begun := cl.BeginTransaction()
					got := cl.ProduceSync(t.Context(), &kgo.Record{Topic: topic}).FirstErr()
					if err := errors.Join(begun, txnclient.End(t.Context(), cl, got == nil)); err != nil || !errors.Is(got, want) {
						t.Fatalf("produce to %s: %v, want %v; transaction: %v", topic, got, want, err)
					}
				}
				transact("t", kerr.PolicyViolation)
				transact("ordinary", nil)
				r.target.all.expectEndOffset(t, "t", 0)
				r.must(api.Request{Op: api.Promote})
				transact("t", nil)
			})
		})
	}
}

func TestNothingIsForwardedToAnotherCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := forwardingRig(t, 1, 1)
		r.target.nodes[0].expectProduce(t, nil, batchAt(0), nil)
		r.source.swapDisk(0, vfs.NewMem())
		time.Sleep(2 * time.Second)
		r.source.bootstrap()
		r.source.createTopic("t", 1)
		got := r.target.nodes[0].expectProduce(t, kerr.NotEnoughReplicas, batchAt(1), nil)
		if !strings.Contains(*got.ErrorMessage, "answers at the address of cluster") {
			t.Error(*got.ErrorMessage)
		}
		r.source.all.expectEndOffset(t, "t", 0)
	})
}

func TestNothingIsForwardedToARecreatedTopic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := forwardingRig(t, 1, 1)
		r.target.nodes[0].expectProduce(t, nil, batchAt(0), nil)
		if _, err := r.source.all.admin(t).DeleteTopic(t.Context(), "t"); err != nil {
			t.Fatal(err)
		}
		r.source.createTopic("t", 1)
		r.target.nodes[0].expectProduce(t, kerr.NotEnoughReplicas, batchAt(1), nil)
		time.Sleep(time.Minute)
		r.target.nodes[0].expectProduce(t, kerr.PolicyViolation, batchAt(1), nil)
		r.source.all.expectEndOffset(t, "t", 0)
	})
}

func TestSequencesSurviveUndoingTheForwarding(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := forwardingRig(t, 1, 1)
		n := r.target.nodes[0]
		n.expectProduce(t, nil, batchAt(0), nil)
		r.must(api.Request{Op: api.Unforward})
		n.expectProduce(t, nil, batchAt(0), nil)
		n.expectProduce(t, kerr.PolicyViolation, batchAt(1), nil)
		r.must(api.Request{Op: api.Forward})
		n.expectProduce(t, kerr.NotEnoughReplicas, batchAt(2), nil)
		n.expectProduce(t, nil, batchAt(1), nil)
		r.source.all.expectEndOffset(t, "t", 2)
	})
}

func TestForwardsOfManyProducersAndPartitionsShareRoundTrips(t *testing.T) {
	const roundTrip = 100 * time.Millisecond
	for _, c := range []struct{ producers, partitions int32 }{{32, 1}, {1, 200}} {
		synctest.Test(t, func(t *testing.T) {
			r := forwardingRig(t, 1, c.partitions)
			r.target.network.SetLatency(roundTrip / 2)
			var running sync.WaitGroup
			for range c.producers {
				cl := r.target.all.client(t, kgo.RecordPartitioner(kgo.ManualPartitioner()))
				running.Go(func() {
					for round := range 4 { // the first ones connect
						var records []*kgo.Record
						for p := range c.partitions {
							records = append(records, &kgo.Record{Topic: "t", Partition: p})
						}
						start := time.Now()
						err := cl.ProduceSync(t.Context(), records...).FirstErr()
						if trips := time.Since(start) / roundTrip; err != nil || round == 3 && trips > 12 {
							t.Errorf("%+v: %d round trips, error %v", c, trips, err)
						}
					}
				})
			}
			running.Wait()
		})
	}
}
