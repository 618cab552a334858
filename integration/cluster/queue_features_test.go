package cluster

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/integration/txnclient"
	"ottla/log/vfs"
)

// featureQueue is the share group "q" on the topic "q" of a node in a bubble.
type featureQueue struct {
	t     *testing.T
	disk  *vfs.Mem
	node  *node
	codec kgo.CompressionCodec
	// rough makes the batches transactional, with an aborted copy of each, and makes restart cut the power.
	rough bool
	// unpolled counts, by offset, the deliveries that a consumer had fetched but not polled when it stopped.
	unpolled map[int64]int32
}

// testFeature runs a scenario with plain batches and clean restarts, and again the rough way.
// The codec cannot be zstd, whose decoder franz-go closes outside the bubble; the Java suite covers it.
func testFeature(t *testing.T, codec kgo.CompressionCodec, configs []string, scenario func(*featureQueue)) {
	for name, rough := range map[string]bool{"plain": false, "compressed and transactional": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				q := &featureQueue{t: t, disk: vfs.NewMem(), codec: kgo.NoCompression(), rough: rough}
				q.unpolled = map[int64]int32{}
				q.start()
				q.node.topic(t, "q", 1)
				q.node.topic(t, "dlq.q", 1, "errors.deadletterqueue.group.enable", "true")
				q.configure(append(configs, "share.auto.offset.reset=earliest", "errors.deadletterqueue.topic.name=dlq.q",
					"errors.deadletterqueue.copy.record.enable=true")...)
				if rough {
					q.codec = codec
					q.configure("share.isolation.level=read_committed")
				}
				scenario(q)
			})
		})
	}
}

func (q *featureQueue) start() {
	q.node = startBubbleNode(q.t, q.disk, map[string]string{"offsets.topic.num.partitions": "1",
		"transaction.state.log.num.partitions": "1", "share.coordinator.state.topic.num.partitions": "1"})
}

func (q *featureQueue) restart() {
	if q.rough {
		q.disk = q.disk.CrashClone(nil, 0)
	}
	closeNode(q.t, q.node.Node)
	q.start()
}

func (q *featureQueue) configure(configs ...string) {
	q.t.Helper()
	group := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "q"}
	for _, pair := range configs {
		name, value, _ := strings.Cut(pair, "=")
		group.Configs = append(group.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Value: &value})
	}
	cl := q.node.client(q.t)
	defer cl.Close()
	req := kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{group}}
	if resp, err := req.RequestWith(q.t.Context(), cl); err != nil || resp.Resources[0].ErrorCode != 0 {
		q.t.Fatalf("set %v: %+v, %v", configs, resp, err)
	}
}

// padding makes a batch worth compressing.
var padding = strings.Repeat(" ", 200)

// produce writes one batch. A record is "NAME HEADER=VALUE...", and the key is the name's first letter.
func (q *featureQueue) produce(records ...string) {
	q.t.Helper()
	opts := []kgo.Opt{kgo.DefaultProduceTopic("q"), kgo.ProducerBatchCompression(q.codec), kgo.ManualFlushing()}
	commits := []kgo.TransactionEndTry{kgo.TryCommit}
	if q.rough {
		opts, commits = append(opts, kgo.TransactionalID("producer")), []kgo.TransactionEndTry{kgo.TryAbort, kgo.TryCommit}
	}
	cl := q.node.client(q.t, opts...)
	defer cl.Close()
	check := func(err error) {
		if err != nil {
			q.t.Error(err)
		}
	}
	for _, commit := range commits {
		if q.rough {
			check(cl.BeginTransaction())
		}
		for _, text := range records {
			words := strings.Fields(text)
			r := &kgo.Record{Key: []byte(text[:1]), Value: []byte(words[0] + padding)}
			for _, header := range words[1:] {
				name, value, _ := strings.Cut(header, "=")
				r.Headers = append(r.Headers, kgo.RecordHeader{Key: name, Value: []byte(value)})
			}
			cl.Produce(q.t.Context(), r, func(_ *kgo.Record, err error) { check(err) })
		}
		check(cl.Flush(q.t.Context()))
		if q.rough {
			check(txnclient.End(q.t.Context(), cl, commit))
		}
	}
}

// queueDelivery is a record as a consumer got it.
type queueDelivery struct {
	name         string
	count        int32
	produced, at time.Time
}

// consumption says how to consume.
type consumption struct {
	duration  time.Duration
	consumers int                               // 0 means one
	limit     int                               // if set, take so many records, one at a time
	answer    func(queueDelivery) kgo.AckStatus // nil accepts
}

// expect consumes, and checks the deliveries. Each is a name, with "#N" for its Nth delivery.
func (q *featureQueue) expect(c consumption, want string) []queueDelivery {
	q.t.Helper()
	got := q.consume(c)
	if names := deliveryNames(got); names != want {
		q.t.Fatalf("delivered %q, want %q", names, want)
	}
	return got
}

func deliveryNames(deliveries []queueDelivery) string {
	var names []string
	for _, d := range deliveries {
		names = append(names, strings.TrimSuffix(fmt.Sprint(d.name, "#", d.count), "#1"))
	}
	return strings.Join(names, " ")
}

func (q *featureQueue) consume(c consumption) (got []queueDelivery) {
	ctx, cancel := context.WithTimeout(q.t.Context(), c.duration)
	defer cancel()
	opts := []kgo.Opt{kgo.ShareGroup("q"), kgo.ConsumeTopics("q")}
	if c.limit > 0 {
		// Even so, franz-go starts another fetch if it gets to that before the poll has returned.
		var fetched fetchedOffsets
		opts = append(opts, kgo.ShareMaxRecords(1), kgo.ShareMaxRecordsStrict(), kgo.WithHooks(&fetched))
		defer func() {
			time.Sleep(time.Millisecond) // its release is stored
			for _, offset := range fetched[len(got):] {
				q.unpolled[offset]++
			}
		}()
	}
	var mu sync.Mutex
	var all sync.WaitGroup
	for range max(c.consumers, 1) {
		cl := q.node.client(q.t, opts...)
		all.Go(func() {
			defer cl.Close()
			for taken := 0; ctx.Err() == nil && (c.limit == 0 || taken < c.limit); {
				fetches := cl.PollFetches(ctx)
				if err := fetches.Err(); err != nil && ctx.Err() == nil {
					q.t.Errorf("poll: %v", err)
				}
				for r := range fetches.RecordsAll() {
					d := queueDelivery{strings.TrimSpace(string(r.Value)), r.DeliveryCount(), r.Timestamp, time.Now()}
					d.count -= q.unpolled[r.Offset]
					mu.Lock()
					got, taken = append(got, d), taken+1
					mu.Unlock()
					if c.answer != nil {
						r.Ack(c.answer(d))
					}
				}
				cl.MarkAcks(kgo.AckAccept)
			}
			if err := cl.FlushAcks(q.t.Context()); err != nil {
				q.t.Errorf("acknowledge: %v", err)
			}
			time.Sleep(time.Millisecond) // a fetch that has found a record arrives
		})
	}
	all.Wait()
	return got
}

// fetchedOffsets is a hook of one client.
type fetchedOffsets []int64

func (f *fetchedOffsets) OnFetchRecordBuffered(r *kgo.Record) { *f = append(*f, r.Offset) }

func (q *featureQueue) expectDeadLetters(want ...string) {
	q.t.Helper()
	ends, err := q.node.admin(q.t).ListEndOffsets(q.t.Context(), "dlq.q")
	if err != nil || ends["dlq.q"][0].Offset != int64(len(want)) {
		q.t.Fatalf("the dead-letter topic ends at %v (%v), want %v", ends, err, want)
	}
	for i, r := range q.node.consumeAll(q.t, "dlq.q", len(want)) {
		if got := strings.TrimSpace(string(r.Value)); got != want[i] {
			q.t.Errorf("dead letter %d is %q, want %q", i, got, want[i])
		}
	}
}

// onTime checks that a delivery was not early, and at most two seconds of virtual time late.
func (q *featureQueue) onTime(d queueDelivery, due time.Time) {
	q.t.Helper()
	if late := d.at.Sub(due.Truncate(time.Millisecond)); late < 0 || late > 2*time.Second {
		q.t.Errorf("%s#%d came %v after it was due", d.name, d.count, late)
	}
}

// aWhile is long enough to join and to get all that is ready.
var aWhile = consumption{duration: 15 * time.Second}

func TestQueueDelaysRecordsWithoutHoldingUpOthers(t *testing.T) {
	configs := []string{"ottla.share.delay.enable=true", "ottla.share.delay.max.ms=60000"}
	testFeature(t, kgo.GzipCompression(), configs, func(q *featureQueue) {
		at := time.Now().Add(40 * time.Second)
		q.produce("capped ottla.delay.ms=999999999", "relative ottla.delay.ms=50000",
			fmt.Sprint("absolute ottla.deliver.at=", at.UnixMilli()), "malformed ottla.delay.ms=soon", "now")
		q.expect(aWhile, "malformed now")
		q.restart()
		got := q.expect(consumption{duration: time.Minute}, "absolute relative capped")
		q.onTime(got[0], at)
		q.onTime(got[1], got[1].produced.Add(50*time.Second))
		q.onTime(got[2], got[2].produced.Add(time.Minute))
	})
}

func TestQueueExpiresRecords(t *testing.T) {
	configs := []string{"ottla.share.ttl.enable=true", "ottla.share.ttl.ms=5000"}
	testFeature(t, kgo.SnappyCompression(), configs, func(q *featureQueue) {
		q.produce("short ottla.ttl.ms=1000", "long ottla.ttl.ms=600000", "default")
		time.Sleep(6 * time.Second)
		q.expect(aWhile, "long")
		q.produce("second ottla.ttl.ms=1000", "third ottla.ttl.ms=600000")
		q.restart()
		time.Sleep(2 * time.Second)
		q.expect(aWhile, "third")
		q.configure("ottla.share.ttl.action=drop")
		q.produce("dropped ottla.ttl.ms=0")
		q.expect(aWhile, "")
		q.expectDeadLetters("short", "default", "second")
	})
}

// failing answers the records with a name in the given way, and accepts the others.
func failing(name string, status kgo.AckStatus) func(queueDelivery) kgo.AckStatus {
	return func(d queueDelivery) kgo.AckStatus {
		if d.name == name {
			return status
		}
		return kgo.AckAccept
	}
}

func TestQueueBacksOffAndGivesUp(t *testing.T) {
	configs := []string{"share.release.backoff.mode=exponential", "share.release.backoff.ms=30000",
		"share.release.backoff.max.ms=45000", "share.delivery.count.limit=3"}
	testFeature(t, kgo.Lz4Compression(), configs, func(q *featureQueue) {
		q.produce("bad", "good")
		release := failing("bad", kgo.AckRelease)
		first := q.expect(consumption{duration: aWhile.duration, answer: release}, "bad good")
		q.restart()
		got := q.expect(consumption{duration: 90 * time.Second, answer: release}, "bad#2 bad#3")
		// The release waits behind the client's parked fetch, for up to five seconds.
		for i, wait := range []time.Duration{got[0].at.Sub(first[0].at), got[1].at.Sub(got[0].at)} {
			if want := []time.Duration{30 * time.Second, 45 * time.Second}[i]; wait < want-time.Millisecond ||
				wait > want+7*time.Second {
				q.t.Errorf("retry %d came after %v, want %v", i+1, wait, want)
			}
		}
		q.expectDeadLetters("bad")
	})
}

func TestQueueDeliversByPriority(t *testing.T) {
	testFeature(t, kgo.SnappyCompression(), []string{"ottla.share.priority.enable=true"}, func(q *featureQueue) {
		q.produce("none", "p3 ottla.priority=3", "p9 ottla.priority=9", "invalid ottla.priority=10")
		q.produce("p5 ottla.priority=5", "q9 ottla.priority=9", "p1 ottla.priority=1")
		q.expect(consumption{duration: time.Minute, limit: 3}, "p9 q9 p5")
		q.restart()
		q.produce("p2 ottla.priority=2")
		q.expect(consumption{duration: time.Minute, limit: 5}, "p3 p2 p1 none invalid")
		q.expect(aWhile, "")
	})
}

func TestQueueKeepsEachKeysOrderAcrossConsumers(t *testing.T) {
	configs := []string{"ottla.share.order=key", "share.release.backoff.mode=fixed", "share.release.backoff.ms=40000"}
	testFeature(t, kgo.SnappyCompression(), configs, func(q *featureQueue) {
		var records []string
		for i := range 4 {
			records = append(records, "a"+strconv.Itoa(i), "b"+strconv.Itoa(i), "c"+strconv.Itoa(i))
		}
		q.produce(records...)
		const work = 100 * time.Millisecond
		c := consumption{duration: 20 * time.Second, consumers: 3, answer: func(d queueDelivery) kgo.AckStatus {
			time.Sleep(work)
			return failing("a1", kgo.AckRelease)(d)
		}}
		got := q.consume(c)
		slices.SortStableFunc(got, func(a, b queueDelivery) int { return int(a.name[0]) - int(b.name[0]) })
		if names := deliveryNames(got); names != "a0 a1 b0 b1 b2 b3 c0 c1 c2 c3" {
			q.t.Fatalf("by key: %s", names)
		}
		for i := 1; i < len(got); i++ {
			if got[i].name[0] == got[i-1].name[0] && got[i].at.Sub(got[i-1].at) < work {
				q.t.Errorf("%s came before %s was finished", got[i].name, got[i-1].name)
			}
		}
		q.restart()
		q.expect(consumption{duration: 45 * time.Second, consumers: 3}, "a1#2 a2 a3")
	})
}

func TestQueueBlocksAKeyAfterAFailure(t *testing.T) {
	configs := []string{"ottla.share.order=key", "ottla.share.order.on.failure=block"}
	testFeature(t, kgo.GzipCompression(), configs, func(q *featureQueue) {
		q.produce("a0", "a1", "b0", "b1")
		q.expect(consumption{duration: aWhile.duration, answer: failing("a0", kgo.AckReject)}, "a0 b0 b1")
		q.restart()
		q.produce("a2", "b2")
		q.expect(aWhile, "b2")
		q.configure("ottla.share.order.on.failure=continue")
		q.expect(aWhile, "a1 a2")
		q.expectDeadLetters("a0")
	})
}

func TestQueueFiltersByHeaders(t *testing.T) {
	configs := []string{"ottla.share.filter=region = 'eu' AND (kind IN ('a', 'b') OR size > 9)"}
	testFeature(t, kgo.Lz4Compression(), configs, func(q *featureQueue) {
		records := []string{"us region=us kind=a", "listed region=eu kind=b", "bare", "small region=eu size=9",
			"large region=eu size=10", "unknown region=eu"}
		q.produce(records...)
		q.expect(aWhile, "listed large")
		q.produce(records...)
		q.restart()
		q.expect(aWhile, "listed large")
		q.configure("ottla.share.filter=region IS NULL")
		q.produce(records...)
		q.expect(aWhile, "bare")
		q.expectDeadLetters()
	})
}

func TestQueueFeaturesWorkTogether(t *testing.T) {
	configs := []string{"ottla.share.delay.enable=true", "ottla.share.delay.ms=1000", "ottla.share.ttl.enable=true",
		"ottla.share.priority.enable=true", "ottla.share.priority.aging.ms=10000", "ottla.share.order=key",
		"ottla.share.filter=skip IS NULL"}
	testFeature(t, kgo.GzipCompression(), configs, func(q *featureQueue) {
		q.produce("old") // gains two and a half levels
		time.Sleep(25 * time.Second)
		q.produce("a0 skip=1 ottla.delay.ms=999999", "a1 ottla.priority=3", "a2 ottla.priority=9", "p2 ottla.priority=2",
			"b0 ottla.delay.ms=999999 ottla.ttl.ms=40000", "b1 ottla.priority=9")
		time.Sleep(2 * time.Second)
		q.expect(consumption{duration: time.Minute, limit: 1}, "a1")
		q.restart()
		got := q.expect(consumption{duration: time.Minute, limit: 4}, "a2 old p2 b1")
		q.onTime(got[3], got[3].produced.Add(40*time.Second)) // when b0 expires
		q.produce("default")
		got = q.expect(aWhile, "default")
		q.onTime(got[0], got[0].produced.Add(time.Second))
		q.expectDeadLetters("b0")
	})
}
