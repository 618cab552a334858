package write

import (
	"reflect"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/ingest/produce"
	"ottla/log/batch"
	"ottla/protocol"
)

// sampleMessage has a pointer to 16 KiB and a result for each partition.
func sampleMessage(partitions int32) message {
	m := message{from: 3, process: 1 << 63, number: 9}
	for i := range partitions {
		r := run{id: m.process + uint64(i), leaderEpoch: 4, batches: make([]runBatch, 1)}
		r.partition = protocol.TopicIDPartition{ID: topicID, Partition: i}
		h := batch.Header{
			Length: 16000 + i, CRC: uint32(i) * 0x9e3779b1, BaseTimestamp: int64(i) * 300, MaxTimestamp: int64(i) * 301,
			ProducerID: protocol.ProducerID(i), BaseSequence: protocol.Sequence(i * 100_000),
			Count: i, LastOffsetDelta: i,
		}
		batch.AppendPointer(r.batches[0].pointer[:0], h, batch.SharedObject{Serial: m.process}, 8<<20, i*16100)
		m.runs = append(m.runs, r)
		m.reports = append(m.reports, report{run: r.id, results: []produce.Result{{BaseOffset: 1e9, LogStart: 1e8}}})
	}
	return m
}

func TestAPointerAndItsResultAreSmall(t *testing.T) {
	m := sampleMessage(100)
	if each := len(m.encode()) / 100; each > 64 {
		t.Errorf("%d bytes for each batch", each)
	}
}

func TestOnlyAWholeMessageIsDecoded(t *testing.T) {
	m := sampleMessage(3)
	m.runs[1].transaction, m.runs[2].batches[0].unacknowledged = transaction{true, true, "id", 5, 6}, true
	m.reports[0].results = []produce.Result{produce.Failed(kerr.RequestTimedOut), produce.Failed(errSilent(1))}
	b := m.encode()
	if got, err := decodeMessage(b); err != nil || !reflect.DeepEqual(got, m) {
		t.Errorf("got %+v, %v; want %+v", got, err, m)
	}
	for n := range b {
		if _, err := decodeMessage(b[:n]); err != errMalformed {
			t.Errorf("the first %d bytes: %v", n, err)
		}
	}
}
