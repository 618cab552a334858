package cluster

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla"
	"ottla/internal/admin/groupadmin"
	"ottla/internal/meta/mirror/api"
	"ottla/internal/storage/status"
	"ottla/log/vfs"
	"ottla/protocol/config"
)

const (
	sharedGetTime = 100 * time.Millisecond
	// cacheIdleTime is long enough for a broker to drop its shared objects.
	cacheIdleTime = 35 * time.Second
)

// slowSharedGets must be called before the nodes start, so that the bubble outlasts their last request.
func slowSharedGets(t *testing.T) vfs.Rule {
	t.Cleanup(func() { time.Sleep(sharedGetTime) })
	return vfs.Rule{Ops: vfs.OpOpen, Path: "/shared/", Before: func() { time.Sleep(sharedGetTime) }}
}

// withSlowGets runs a test on one node, which it also passes.
func withSlowGets(t *testing.T, test func(*testing.T, *disklessRig, *node), properties ...string) {
	synctest.Test(t, func(t *testing.T) {
		slow := slowSharedGets(t)
		r := newDisklessRig(t, 1, append(properties, "share.coordinator.state.topic.num.partitions", "1")...)
		r.faults.Set(slow)
		test(t, r, r.nodes[0])
	})
}

// timedFetch reads t-0.
func (r *disklessRig) timedFetch(from int64, least, most int32) (kmsg.FetchResponseTopicPartition, time.Duration) {
	wanted, req, began := kmsg.NewFetchRequestTopicPartition(), kmsg.NewPtrFetchRequest(), time.Now()
	wanted.FetchOffset, wanted.PartitionMaxBytes, req.MinBytes, req.MaxWaitMillis = from, most, least, 5000
	req.Topics = []kmsg.FetchRequestTopic{{Topic: "t", Partitions: []kmsg.FetchRequestTopicPartition{wanted}}}
	return r.nodes[0].ask(r.t, req, 12).(*kmsg.FetchResponse).Topics[0].Partitions[0], time.Since(began)
}

// writeToAll writes a record that cannot be compressed to each partition of t.
func (r *disklessRig) writeToAll(partitions int32, size int) {
	var records []*kgo.Record
	for p := range partitions {
		records = append(records, &kgo.Record{Topic: "t", Partition: p, Value: make([]byte, size)})
		rand.Read(records[p].Value)
	}
	r.write(records...)
}

func TestAFetchOfADisklessTopicCountsOriginalSizesAndReadsAhead(t *testing.T) {
	withSlowGets(t, func(t *testing.T, r *disklessRig, _ *node) {
		const size = 10_000
		// A load that ends in the middle of a read lets the fetch answer early, so each GET ends at its own instant.
		var gets atomic.Int64
		r.faults.Set(vfs.Rule{Ops: vfs.OpOpen, Path: "/shared/", Before: func() {
			time.Sleep(sharedGetTime - time.Microsecond + time.Duration(gets.Add(1)))
		}})
		r.createDiskless("t", 1)
		for range 8 {
			r.writeToAll(1, size)
		}
		time.Sleep(cacheIdleTime)
		expect := func(from int64, minBytes, maxBytes int32, batches int, wait time.Duration) {
			t.Helper()
			got, took := r.timedFetch(from, minBytes, maxBytes)
			if got.ErrorCode != 0 || len(got.RecordBatches)/size != batches || took.Round(sharedGetTime) != wait {
				t.Errorf("error %d and %d bytes after %v, want %d batches after %v",
					got.ErrorCode, len(got.RecordBatches), took, batches, wait)
			}
		}
		expect(0, 1, 1.5*size, 1, sharedGetTime)
		time.Sleep(time.Millisecond)
		expect(1, 1, 1.5*size, 1, 0)
		expect(2, 6*size, 1<<20, 6, sharedGetTime)
		expect(2, 7*size, 1<<20, 6, 5*time.Second)

		time.Sleep(cacheIdleTime)
		r.check(r.disk.RemoveAll(sharedDirectory))
		began := time.Now()
		for range 6 {
			if got, _ := r.timedFetch(0, 1, 1<<20); got.ErrorCode != kerr.KafkaStorageError.Code {
				t.Errorf("a missing object gives %+v", got)
			}
		}
		if took := time.Since(began); took < time.Second {
			t.Errorf("six failed fetches took only %v", took)
		}
		if s := r.askAll(status.Request{Op: status.Describe})[0].Broker.Diskless.Reads; !s.Damaged {
			t.Errorf("the status is %+v", s)
		}
	})
}

func TestAFetchThatPointersWakeAnswersOneGetLater(t *testing.T) {
	withSlowGets(t, func(t *testing.T, r *disklessRig, n *node) {
		r.createDiskless("t", 1, "max.message.bytes", "9000000")
		// The cache cannot keep this object when it is written.
		record := &kgo.Record{Topic: "t", Value: make([]byte, 1<<20)}
		cl := n.client(t, kgo.ProducerBatchMaxBytes(9e6), kgo.ProducerBatchCompression(kgo.NoCompression()))
		committed := make(chan time.Time, 1)
		time.AfterFunc(2*time.Second, func() {
			cl.Produce(t.Context(), record, func(*kgo.Record, error) { committed <- time.Now() })
		})
		got, _ := r.timedFetch(0, 1, 1<<20)
		if delay := time.Since(<-committed); len(got.RecordBatches) < len(record.Value) || delay != sharedGetTime {
			t.Errorf("%d bytes came %v after their commit", len(got.RecordBatches), delay)
		}
	}, "ottla.storage.cache.bytes", "1048576")
}

func TestAConsumerOfManyPartitionsGetsPastClientsThatTakeNoResponses(t *testing.T) {
	withSlowGets(t, func(t *testing.T, r *disklessRig, n *node) {
		const partitions, rounds = 40, 6
		r.createDiskless("t", partitions)
		for range rounds {
			r.writeToAll(partitions, 20_000)
		}
		req := kmsg.NewPtrFetchRequest()
		req.Version, req.Topics = 12, []kmsg.FetchRequestTopic{{Topic: "t"}}
		for i := range int32(partitions) {
			p := kmsg.NewFetchRequestTopicPartition()
			p.Partition, p.PartitionMaxBytes = i, 1<<20
			req.Topics[0].Partitions = append(req.Topics[0].Partitions, p)
		}
		for range 8 {
			conn, err := r.network.Dial(t.Context(), "tcp", r.address(0))
			r.check(err)
			defer conn.Close()
			_, err = conn.Write(slices.Repeat(kmsg.NewRequestFormatter().AppendRequest(nil, req, 1), 8))
			r.check(err)
		}
		time.Sleep(2 * time.Second)
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		cl := n.client(t, kgo.ConsumeTopics("t"))
		for left := partitions * rounds; left > 0; {
			fetches := cl.PollFetches(ctx)
			r.check(fetches.Err())
			left -= fetches.NumRecords()
		}
	}, "ottla.storage.cache.bytes", "4194304")
}

func TestQueuesTablesAndLookupsLoadSharedObjects(t *testing.T) {
	withSlowGets(t, func(t *testing.T, r *disklessRig, n *node) {
		r.createDiskless("t", 1, "ottla.retention", "until-finished")
		r.createDiskless("again", 1)
		n.createQueue(t, groupadmin.QueueSpec{Name: "again"})
		n.createQueue(t, groupadmin.QueueSpec{Name: "ordered", Topic: "t"}, "ottla.share.order=key")
		n.createQueue(t, groupadmin.QueueSpec{Name: "plain", Topic: "t"})
		r.setDiskless("dlq.plain", true)
		at := time.Now()
		r.write(&kgo.Record{Topic: "t", Value: []byte("a"), Timestamp: at.Add(-time.Second)},
			&kgo.Record{Topic: "t", Value: []byte("b"), Timestamp: at})
		r.writeValues("t", 0, "c")

		time.Sleep(cacheIdleTime)
		found, err := n.admin(t).ListOffsetsAfterMilli(t.Context(), at.UnixMilli(), "t")
		if r.check(err); found["t"][0].Offset != 1 || found["t"][0].Err != nil {
			t.Errorf("the lookup by time has found %+v", found)
		}
		time.Sleep(cacheIdleTime)
		r.setMode("t", config.TableKeyValue)
		r.flush("t")
		r.expectValues("t", "a", "b", "c")
		time.Sleep(cacheIdleTime)
		n.finishJobs(t, "plain", 3, kgo.AckReject)
		n.expectKeptFrom(t, 0)
		n.finishJobs(t, "ordered", 3, kgo.AckAccept)
		n.expectKeptFrom(t, 3)
		if sent := n.redrive(t, "plain").Sent; sent != 3 {
			t.Errorf("redrove %d dead letters", sent)
		}
		n.expectEndOffset(t, "again", 3)
	})
}

func TestABusyDisklessFIFOQueueDeletesFinishedRecords(t *testing.T) {
	withSlowGets(t, func(t *testing.T, r *disklessRig, n *node) {
		r.createDiskless("t", 1, "ottla.retention", "until-finished")
		n.createQueue(t, groupadmin.QueueSpec{Name: "q.fifo", Topic: "t"}, "ottla.share.order=key")
		const batches = 12 // the deduplication window begins in another one at each check
		first := time.Now()
		for range batches {
			r.write(&kgo.Record{Topic: "t"}, &kgo.Record{Topic: "t"})
			time.Sleep(10 * time.Second)
		}
		n.finishJobs(t, "q.fifo", 2*batches, kgo.AckAccept)
		time.Sleep(time.Until(first.Add(440 * time.Second)))
		starts, err := n.admin(t).ListStartOffsets(t.Context(), "t")
		if r.check(err); starts["t"][0].Offset < 17 {
			t.Errorf("t starts at %+v", starts["t"][0])
		}
	})
}

func TestAMirrorCopiesBetweenDisklessTopics(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const partitions = 8
		var sides []*disklessRig
		m := newMirrorRig(t, 1, 1, func(m *mirrorRig) {
			for _, side := range []*mirrorSide{m.source, m.target} {
				disk := vfs.NewMem()
				r := &disklessRig{tableRig: &tableRig{mirrorSide: side, disk: disk}}
				r.faults = vfs.NewFaulty(disk, slowSharedGets(t))
				side.configure = func(c *ottla.Config) { c.FS, c.Storage = r.faults, tableStoreURL }
				sides = append(sides, r)
			}
		})
		source, target := sides[0], sides[1]
		source.createDiskless("t", partitions)
		source.createTopic("classic", 1)
		writeAll := func() { source.writeToAll(partitions, 10_000) }
		writeAll()
		time.Sleep(cacheIdleTime)
		m.create()
		target.setDiskless("t", true)
		writeAll()
		m.awaitCaughtUp()
		if objects := len(target.sharedObjects()); objects == 0 || objects >= partitions {
			t.Errorf("the copy has taken %d objects", objects)
		}

		target.faults.Set(vfs.Rule{Ops: vfs.OpCreate, Path: "/store", Err: syscall.EIO})
		writeAll()
		source.writeValues("classic", 0, "a")
		time.Sleep(100 * time.Millisecond)
		target.all.expectEndOffset(t, "classic", 1)
		m.await("the cause", func(s api.Mirror) bool { return strings.Contains(fmt.Sprint(s), "cannot write the copy") })
		target.faults.Set()
		target.restart(0)
		m.awaitCaughtUp()
		m.must(api.Request{Op: api.Promote})
		for p := range int32(partitions) {
			m.expectSameBatches("t", p)
		}
	})
}

func TestTheHTTPFeaturesLoadSharedObjects(t *testing.T) {
	t.Parallel()
	pushed := make(chan string, 16)
	endpoint := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		pushed <- fmt.Sprint(string(body), err)
	}))
	defer endpoint.Close()
	c := ottla.Config{Data: "/data", FS: vfs.NewMem(), HTTP: "127.0.0.1:0", Properties: map[string]string{
		"ottla.diskless.linger.ms": "10", "ottla.push.allow": endpoint.Listener.Addr().String(),
		"offsets.topic.num.partitions": "1", "share.coordinator.state.topic.num.partitions": "1",
	}}
	n := startNode(t, c)
	for _, topic := range []string{"browsed", "hooks", "lagging", "jobs"} { // each feature meets a cold object
		n.topic(t, topic, 1, config.DisklessEnable, "true")
		record := &kgo.Record{Topic: topic, Value: []byte("canary")}
		if err := n.client(t).ProduceSync(t.Context(), record).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	closeNode(t, n.Node)
	n = startNode(t, c)

	web := (&httpNode{Node: n.Node, t: t}).visitConsole(nil)
	n.expectEndOffset(t, "browsed", 1)
	web.expect("/console/topic/records?name=browsed", "", http.StatusOK, "canary")
	start := kadm.Offsets{"lagging": {0: {Topic: "lagging", LeaderEpoch: -1}}}
	if err := n.admin(t).CommitAllOffsets(t.Context(), "g", start); err != nil {
		t.Fatal(err)
	}
	web.expect("/metrics", "", http.StatusOK, `ottla_group_lag_seconds{group="g"`)
	n.createQueue(t, groupadmin.QueueSpec{Name: "jobs"})
	got := (&process{http: n.HTTPAddr().String()}).callJobs(t, "ReceiveMessage", `"WaitTimeSeconds":20`)
	if !slices.ContainsFunc(got, func(m polledMessage) bool { return m.Body == "canary" }) {
		t.Errorf("SQS has delivered %v", got)
	}
	n.createQueue(t, groupadmin.QueueSpec{Name: "hooks"}, "ottla.push.url="+endpoint.URL,
		"ottla.push.secret=whsec_"+strings.Repeat("abcd", 8))
	if body := <-pushed; body != "canary<nil>" {
		t.Errorf("pushed %q", body)
	}
}
