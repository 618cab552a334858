package write

import (
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/ingest/produce"
	"ottla/protocol"
)

// A message is the body of a relayed call with key 10006. It crosses zones, so numbers are varints, and a run id,
// topic id or pointer is given as its difference from the previous one.
//
//	from · process int64 · number
//	runs    [ id · topic id · partition · leader epoch
//	          in a transaction? ( adds partition? · transactional id · producer id · producer epoch )
//	          batches [ unacknowledged? · oldest? · pointer ] ]
//	reports [ run id · results [ error code ( text ) · base offset · log append time · log start offset ] ]
type message struct {
	from    protocol.BrokerID
	process uint64 // the sender's FirstSerial
	number  uint64 // counts the process's messages to this broker
	runs    []run
	reports []report
}

// run is consecutive pointers of a lane.
type run struct {
	id uint64
	laneKey
	leaderEpoch protocol.LeaderEpoch // as the sender knows it
	batches     []runBatch           // at least one
}

type runBatch struct {
	pointer        pointer
	unacknowledged bool
	oldest         bool // see entry
}

// report has a result for each batch of a run.
type report struct {
	run     uint64
	results []produce.Result
	expires time.Time // not sent
}

const (
	// With these bounds and maxRunBatches, a message stays below the 4 MiB of a relayed call.
	sectionBytes  = 1 << 20
	maxErrorBytes = 512
)

func (r run) maxBytes() int    { return 128*(1+len(r.batches)) + len(r.transaction.id) }
func (r report) maxBytes() int { return (64 + maxErrorBytes) * len(r.results) }

// takeSection removes from a queue what goes into one message.
func takeSection[T interface{ maxBytes() int }](queue *[]T) []T {
	all, n := *queue, 0
	for size := 0; n < len(all) && size < sectionBytes; n++ {
		size += all[n].maxBytes()
	}
	*queue = append([]T(nil), all[n:]...)
	return all[:n]
}

// previous holds what the next differences refer to.
type previous struct {
	id      uint64
	topic   protocol.TopicID
	pointer pointer
}

type encoder struct {
	b    []byte
	last previous
}

func (m *message) encode() []byte {
	var e encoder
	e.numbers(int64(m.from))
	e.b = kbin.AppendInt64(e.b, int64(m.process))
	e.numbers(int64(m.number), int64(len(m.runs)))
	e.last.id = m.process
	for i := range m.runs {
		e.run(&m.runs[i])
	}
	e.numbers(int64(len(m.reports)))
	for _, r := range m.reports {
		e.id(r.run)
		e.numbers(int64(len(r.results)))
		for _, result := range r.results {
			e.result(result)
		}
	}
	return e.b
}

func (e *encoder) numbers(list ...int64) {
	for _, n := range list {
		e.b = kbin.AppendVarlong(e.b, n)
	}
}

func (e *encoder) id(id uint64) {
	e.numbers(int64(id - e.last.id))
	e.last.id = id
}

// difference writes, for every eight bytes, a mask of those that differ from last and their values. It updates last.
func (e *encoder) difference(last, next []byte) {
	mask := 0
	for i, value := range next {
		if i%8 == 0 {
			mask, e.b = len(e.b), append(e.b, 0)
		}
		if value != last[i] {
			e.b[mask] |= 1 << (i % 8)
			last[i], e.b = value, append(e.b, value)
		}
	}
}

func (e *encoder) run(r *run) {
	e.id(r.id)
	e.difference(e.last.topic[:], r.partition.ID[:])
	e.numbers(int64(r.partition.Partition), int64(r.leaderEpoch))
	t := r.transaction
	if e.b = kbin.AppendBool(e.b, t.open); t.open {
		e.b = kbin.AppendCompactString(kbin.AppendBool(e.b, t.addsPartition), t.id)
		e.numbers(int64(t.producer), int64(t.epoch))
	}
	e.numbers(int64(len(r.batches)))
	for i := range r.batches {
		e.b = kbin.AppendBool(kbin.AppendBool(e.b, r.batches[i].unacknowledged), r.batches[i].oldest)
		e.difference(e.last.pointer[:], r.batches[i].pointer[:])
	}
}

func (e *encoder) result(r produce.Result) {
	e.numbers(int64(protocol.ErrorCode(r.Err)))
	if r.Err != nil {
		text := ""
		if _, bare := r.Err.(*kerr.Error); !bare {
			text = *protocol.ErrorMessage(r.Err)
		}
		e.b = kbin.AppendCompactString(e.b, text[:min(len(text), maxErrorBytes)])
	}
	e.numbers(int64(r.BaseOffset), r.LogAppendTime, int64(r.LogStart))
}

type decoder struct {
	kbin.Reader
	last previous
}

var errMalformed = errors.New("malformed message with pointers of diskless topics")

func decodeMessage(body []byte) (message, error) {
	d := &decoder{Reader: kbin.Reader{Src: body}}
	m := message{from: protocol.BrokerID(d.Varlong()), process: uint64(d.Int64()), number: uint64(d.Varlong())}
	d.last.id = m.process
	m.runs = decodeList(d, d.run)
	m.reports = decodeList(d, func() report { return report{run: d.id(), results: decodeList(d, d.result)} })
	if !d.Ok() || len(d.Src) > 0 || slices.ContainsFunc(m.runs, func(r run) bool { return len(r.batches) == 0 }) {
		return message{}, errMalformed
	}
	return m, nil
}

func decodeList[T any](d *decoder, item func() T) (list []T) {
	for n := d.Varlong(); n > 0 && d.Ok(); n-- {
		list = append(list, item())
	}
	return list
}

func (d *decoder) id() uint64 {
	d.last.id += uint64(d.Varlong())
	return d.last.id
}

func (d *decoder) difference(last []byte) {
	var mask byte
	for i := range last {
		if i%8 == 0 {
			mask = byte(d.Int8())
		}
		if mask&(1<<(i%8)) != 0 {
			last[i] = byte(d.Int8())
		}
	}
}

func (d *decoder) run() run {
	r := run{id: d.id()}
	d.difference(d.last.topic[:])
	r.partition = protocol.TopicIDPartition{ID: d.last.topic, Partition: int32(d.Varlong())}
	r.leaderEpoch = protocol.LeaderEpoch(d.Varlong())
	if d.Bool() {
		r.transaction = transaction{
			open: true, addsPartition: d.Bool(), id: d.CompactString(),
			producer: protocol.ProducerID(d.Varlong()), epoch: protocol.ProducerEpoch(d.Varlong()),
		}
	}
	r.batches = decodeList(d, func() runBatch {
		unacknowledged, oldest := d.Bool(), d.Bool()
		d.difference(d.last.pointer[:])
		return runBatch{d.last.pointer, unacknowledged, oldest}
	})
	return r
}

func (d *decoder) result() (r produce.Result) {
	if kind := kerr.TypedErrorForCode(int16(d.Varlong())); kind != nil {
		r.Err = kind
		if text := d.CompactString(); text != "" {
			r.Err = protocol.Errorf(kind, "%s", text)
		}
	}
	r.BaseOffset, r.LogAppendTime, r.LogStart = protocol.Offset(d.Varlong()), d.Varlong(), protocol.Offset(d.Varlong())
	return r
}
