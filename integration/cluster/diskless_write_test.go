package cluster

import (
	"errors"
	"io"
	"net"
	"os"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"ottla"
	"ottla/integration/txnclient"
	"ottla/internal/meta/mirror/api"
	"ottla/log/batch"
	"ottla/log/vfs"
	"ottla/protocol"
	"ottla/protocol/config"
)

// produceConn pipelines Produce requests to a node, and retries nothing. Its records count from 0.
type produceConn struct {
	net.Conn
	r    *disklessRig
	sent int

	clientID   string
	idempotent bool // its sequences count like its records
}

func (r *disklessRig) dialProducer() *produceConn {
	time.Sleep(2 * time.Second) // until new topics have leaders
	return r.dialZone(0)
}

func (r *disklessRig) dialZone(node int) *produceConn {
	conn, err := r.network.Dial(r.t.Context(), "tcp", r.address(node))
	r.check(err)
	r.t.Cleanup(func() { conn.Close() })
	return &produceConn{Conn: conn, r: r, clientID: "diskless_az=zone" + strconv.Itoa(node)}
}

func (c *produceConn) send(topic string, acks int16) {
	b := batch.NewBuilder()
	if c.idempotent {
		b.ProducerID, b.ProducerEpoch, b.BaseSequence = 1, 0, protocol.Sequence(c.sent)
	}
	b.Add(time.Now().UnixMilli(), nil, []byte(strconv.Itoa(c.sent)))
	c.sent++
	req := &kmsg.ProduceRequest{Version: 8, Acks: acks, TimeoutMillis: 30_000, Topics: []kmsg.ProduceRequestTopic{
		{Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: b.Build(nil)}}},
	}}
	_, err := c.Write(kmsg.NewRequestFormatter(kmsg.FormatterClientID(c.clientID)).AppendRequest(nil, req, 0))
	c.r.check(err)
}

func (c *produceConn) expect(want error) kmsg.ProduceResponseTopicPartition {
	c.r.t.Helper()
	size := kbin.Reader{Src: make([]byte, 4)}
	_, err := io.ReadFull(c, size.Src)
	c.r.check(err)
	frame, resp := make([]byte, size.Int32()), kmsg.ProduceResponse{Version: 8}
	_, err = io.ReadFull(c, frame)
	c.r.check(errors.Join(err, resp.ReadFrom(frame[4:])))
	answer := resp.Topics[0].Partitions[0]
	if err := kerr.ErrorForCode(answer.ErrorCode); err != want {
		c.r.t.Fatalf("topic %s answers %v, want %v", resp.Topics[0].Topic, err, want)
	}
	return answer
}

func (c *produceConn) expectAllIn(topic string) {
	c.r.t.Helper()
	for i, record := range c.r.all.consumeAll(c.r.t, topic, c.sent) {
		if string(record.Value) != strconv.Itoa(i) {
			c.r.t.Fatalf("record %d is %q", i, record.Value)
		}
	}
}

func TestDisklessIsSwitchedInOrderUnderConstantPipelining(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newDisklessRig(t, 1)
		r.createDiskless("t", 1)
		c := r.dialProducer()
		for _, on := range []bool{true, false, true, false} {
			r.setDiskless("t", on)
			before := len(r.sharedObjects())
			for range 40 {
				time.Sleep(30 * time.Millisecond)
				c.send("t", 0)
			}
			if added := len(r.sharedObjects()) - before; on != (added > 1) || added > 6 {
				t.Errorf("%d objects with diskless.enable=%v", added, on)
			}
		}
		c.expectAllIn("t")
	})
}

func TestDisklessRecordsOutliveAHangUpAndAShutdown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newDisklessRig(t, 1, "ottla.diskless.linger.ms", "5000")
		r.createDiskless("t", 1)
		c := r.dialProducer()
		c.send("t", 1)
		c.expect(nil)
		for range 200 {
			c.send("t", 0)
		}
		r.check(c.Close())
		time.Sleep(time.Second)
		r.restart(0)
		c.expectAllIn("t")
	})
}

func TestAFailingStoreFailsOnlyDisklessProduces(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newDisklessRig(t, 1)
		r.createDiskless("t", 1)
		r.createTopic("plain", 1)
		unacknowledged, c := r.dialProducer(), r.dialProducer()
		r.faults.Set(vfs.Rule{Ops: vfs.OpWrite, Path: "/store/", Err: syscall.EIO})
		unacknowledged.send("t", 0)
		r.check(unacknowledged.SetReadDeadline(time.Now().Add(10 * time.Second)))
		if _, err := unacknowledged.Read(make([]byte, 1)); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("the connection with acks=0 stays open: %v", err)
		}
		c.send("t", -1)
		c.send("plain", -1)
		text := *c.expect(kerr.KafkaStorageError).ErrorMessage
		if c.expect(nil); !strings.Contains(text, "object store") || strings.Contains(text, "/store") {
			t.Errorf("the client reads %q", text)
		}
		r.faults.Set()
		time.Sleep(5 * time.Second)
		if c.send("t", -1); c.expect(nil).BaseOffset != 0 {
			t.Error("a refused batch is in the log")
		}
	})
}

func TestDisklessBatchesAreCheckedAndRewrittenLikeOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newDisklessRig(t, 1)
		r.createDiskless("keyed", 1, "cleanup.policy", "compact")
		r.createDiskless("checked", 1, config.ConfluentValueValidation, "true")
		r.createDiskless("stamped", 1, "message.timestamp.type", "LogAppendTime", "compression.type", "lz4")
		c := r.dialProducer()
		for _, topic := range []string{"keyed", "checked"} {
			if c.send(topic, 1); len(c.expect(kerr.InvalidRecord).ErrorRecords) != 1 {
				t.Errorf("topic %s does not name the refused record", topic)
			}
		}
		for i := range 2 { // the second one lingers
			c.send("stamped", 1)
			answer, got := c.expect(nil), r.all.consumeAll(t, "stamped", i+1)[i]
			if got.Timestamp.UnixMilli() != answer.LogAppendTime || got.Attrs.CompressionType() != uint8(batch.LZ4) {
				t.Errorf("the producer gets %+v, and the consumer reads %+v", answer, got)
			}
		}
	})
}

func TestDisklessTransactionsOfBothVersionsPassThroughAFollower(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newDisklessRig(t, 3)
		r.createDiskless("t", 3)
		for _, versions := range []*kversion.Versions{kversion.V3_7_0(), kversion.Stable()} {
			cl := r.all.client(t, inZone(0), kgo.TransactionalID("id"), kgo.MaxVersions(versions),
				kgo.RecordPartitioner(kgo.RoundRobinPartitioner()), kgo.DefaultProduceTopic("t"))
			for _, commit := range []bool{false, true} {
				value := strconv.FormatBool(commit)
				r.check(cl.BeginTransaction())
				records := []*kgo.Record{kgo.StringRecord(value), kgo.StringRecord(value), kgo.StringRecord(value)}
				r.check(cl.ProduceSync(t.Context(), records...).FirstErr())
				r.check(txnclient.End(t.Context(), cl, kgo.TransactionEndTry(commit)))
			}
		}
		for _, got := range r.all.consumeAll(t, "t", 6, kgo.FetchIsolationLevel(kgo.ReadCommitted())) {
			if string(got.Value) != "true" {
				t.Errorf("an aborted record is visible: %+v", got)
			}
		}
	})
}

func TestAFirstDisklessBatchIsNotOvertakenThroughAnotherBroker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newDisklessRig(t, 3, "ottla.diskless.linger.ms", "5000")
		r.createDiskless("t", 1)
		r.createDiskless("forgotten", 1)
		before, after := r.dialProducer(), r.dialZone(1)
		before.idempotent, after.idempotent = true, true
		for _, want := range []error{kerr.NotEnoughReplicas, nil} {
			before.sent = 50
			before.send("forgotten", -1)
			before.expect(want)
		}

		before.sent, after.sent = 0, 1
		before.send("t", -1) // lingers
		after.send("t", -1)
		after.expect(kerr.NotEnoughReplicas)
		before.expect(nil)
		after.sent = 1
		after.send("t", -1)
		after.expect(nil)
		before.sent = 2
		before.send("t", -1)
		before.expect(nil)
		before.expectAllIn("t")
	})
}

func TestManySmallDisklessRequestsShareAnUpload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newDisklessRig(t, 1)
		r.createDiskless("t", 1)
		c := r.dialProducer()
		for range 3 {
			began := time.Now()
			for range 800 {
				c.send("t", -1)
			}
			for range 800 {
				c.expect(nil)
			}
			if time.Since(began) >= time.Second {
				t.Errorf("the requests took %v", time.Since(began))
			}
		}
		c.expectAllIn("t")
	})
}

func TestADisklessMirrorIsPromotedUnderItsProducers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfs.NewMem()
		m := newMirrorRig(t, 1, 1, func(m *mirrorRig) {
			m.target.configure = func(c *ottla.Config) { c.FS, c.Storage = disk, tableStoreURL }
		})
		m.source.createTopic("t", 2)
		m.create()
		target := disklessRig{tableRig: &tableRig{mirrorSide: m.target}}
		target.setDiskless("t", true)
		m.must(api.Request{Op: api.Forward})
		check := m.countInto(2, 30*time.Millisecond, nil, nil)
		time.Sleep(time.Second)
		m.must(api.Request{Op: api.Promote})
		time.Sleep(time.Second)
		check()
	})
}

func TestAPointerThatComesAfterItsTransactionIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newDisklessRig(t, 1, "ottla.diskless.linger.ms", "5000")
		r.createDiskless("t", 1)
		version1 := kgo.MaxVersions(kversion.V3_7_0()) // the epoch stays
		cl := r.all.client(t, version1, kgo.TransactionalID("id"), kgo.DefaultProduceTopic("t"))
		r.check(cl.BeginTransaction())
		first, late := kgo.StringRecord("first"), make(chan error, 1)
		r.check(cl.ProduceSync(t.Context(), first).FirstErr())
		cl.Produce(t.Context(), kgo.StringRecord("late"), func(_ *kgo.Record, err error) { late <- err })
		time.Sleep(time.Second)
		abort := kmsg.EndTxnRequest{TransactionalID: "id", ProducerID: first.ProducerID, ProducerEpoch: first.ProducerEpoch}
		resp, err := abort.RequestWith(t.Context(), r.all.client(t, version1))
		r.check(err)
		r.check(kerr.ErrorForCode(resp.ErrorCode))
		if err := <-late; !errors.Is(err, kerr.InvalidTxnState) {
			t.Errorf("the late batch is answered with %v", err)
		}
		r.all.expectEndOffset(t, "t", 2)
	})
}
