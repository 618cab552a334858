package console

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/log/batch"
)

const (
	// maxScanPartitions bounds a scan's memory and the length of its cursor.
	maxScanPartitions = 1000
	// maxBufferedRows is how many rows all partitions of a scan hold together, beyond a few each.
	maxBufferedRows = 2000
	// A partition's fetches begin small, because a page of a topic with many partitions needs little
	// of each, and grow as long as more is needed.
	firstFetchBytes, maxFetchBytes = 64 << 10, 1 << 20
	scanLanes                      = 3
	maxWindow                      = 1 << 32
)

// recordRow is the summary of a record that a list shows. It holds none of the fetch's memory.
type recordRow struct {
	Partition  int32
	Offset     int64
	Time       time.Time
	Key, Value preview
	Size       int
	Outcome    admin.Outcome
	Fields     []preview // the chosen columns
}

// recordScan reads partitions in one direction and merges their records by timestamp. Its caller
// makes the fetches.
type recordScan struct {
	partitions []*partitionScan
	backward   bool
	aborted    bool // aborted records are shown too
	filter     recordFilter
	columns    fieldColumns
	decoder    *recordDecoder
	read       int64    // offsets that the partitions have advanced by
	withheld   []string // the partitions that end at an open transaction
}

// partitionScan is a scan's state in one partition. The offsets in [from, to) are yet to be read, and
// rows holds the matches that were read but not taken, in the order of the scan.
type partitionScan struct {
	*partitionLayout
	from, to int64
	rows     []recordRow
	err      error // why the rest cannot be read

	// Kafka reads forward only, so a backward scan fetches the window of offsets before to, and adapts
	// its size to what one fetch holds.
	window     int64
	overflowed bool // the last window did not fit
	fetchBytes int32
}

func (s *recordScan) add(p *partitionLayout, from, to int64) {
	s.partitions = append(s.partitions, &partitionScan{
		partitionLayout: p, from: max(from, p.Start), to: min(to, p.End), err: p.OffsetsErr,
		window: pageSize, fetchBytes: firstFetchBytes,
	})
}

func (p *partitionScan) exhausted() bool { return p.err != nil || p.from >= p.to }

func (p *partitionScan) isHungry() bool { return len(p.rows) == 0 && !p.exhausted() }

// run returns up to a page of rows. fetch must call consume for the partitions that it is given, or set their err.
// Once spent reports true and the scan has advanced, run takes what has been found without waiting for the partitions
// that lag behind. Both functions are called concurrently.
func (s *recordScan) run(fetch func([]*partitionScan) error, spent func() bool) ([]recordRow, error) {
	var rows []recordRow
	for len(rows) < pageSize {
		var hungry []*partitionScan
		var best *partitionScan
		for _, p := range s.partitions {
			switch {
			case p.isHungry():
				hungry = append(hungry, p)
			case len(p.rows) > 0 && (best == nil || s.precedes(&p.rows[0], &best.rows[0])):
				best = p
			}
		}
		if len(hungry) > 0 && (s.read == 0 || !spent()) {
			if err := s.feed(hungry, fetch, spent); err != nil {
				return nil, err
			}
			continue
		}
		if best == nil {
			break
		}
		rows, best.rows = append(rows, best.rows[0]), best.rows[1:]
	}
	return rows, nil
}

// feed fetches until each partition has a row or has ended, or the time is spent. It does so in lanes, so that one
// fetches while another searches.
func (s *recordScan) feed(hungry []*partitionScan, fetch func([]*partitionScan) error, spent func() bool) error {
	for _, p := range hungry {
		s.read += p.to - p.from
	}
	var lanes sync.WaitGroup
	errs := make([]error, min(scanLanes, len(hungry)))
	for i := range errs {
		lane := slices.Clone(hungry[i*len(hungry)/len(errs) : (i+1)*len(hungry)/len(errs)])
		lanes.Go(func() {
			for isFirst := true; len(lane) > 0 && errs[i] == nil && (isFirst || !spent()); isFirst = false {
				errs[i] = fetch(lane)
				lane = slices.DeleteFunc(lane, func(p *partitionScan) bool { return !p.isHungry() })
			}
		})
	}
	lanes.Wait()
	for _, p := range hungry {
		s.read -= p.to - p.from
	}
	return cmp.Or(errs...)
}

func (s *recordScan) precedes(a, b *recordRow) bool {
	if s.backward {
		return a.Time.After(b.Time)
	}
	return a.Time.Before(b.Time)
}

// fetchOffset is where the next fetch of p begins.
func (s *recordScan) fetchOffset(p *partitionScan) int64 {
	if s.backward {
		return max(p.from, p.to-p.window)
	}
	return p.from
}

// consume takes the answer to a fetch at fetchOffset. It may run for several partitions at once.
func (s *recordScan) consume(p *partitionScan, f admin.Fetched) {
	keep := min(pageSize, max(4, maxBufferedRows/len(s.partitions)))
	start, dropped := s.fetchOffset(p), false
	var rows []recordRow
	r := new(kgo.Record)
	reached, err := f.WalkOutcomes(start, p.to, s.aborted, func(stored *batch.Record, outcome admin.Outcome) bool {
		*r = clientRecord(p.partitionLayout, stored)
		if !s.filter.accepts(r, s.decoder) {
			return true
		}
		if len(rows) == keep { // only backward, where the last ones count
			rows, dropped = rows[1:], true
		}
		key, value := s.decoder.key(r), s.decoder.value(r)
		rows = append(rows, recordRow{
			Partition: p.Partition, Offset: r.Offset, Time: r.Timestamp, Size: len(r.Key) + len(r.Value),
			Key: key.preview(s.decoder.keyFormat), Value: value.preview(s.decoder.valueFormat),
			Fields: s.columns.cells(r, key, value), Outcome: outcome,
		})
		return s.backward || len(rows) < keep
	})
	grown := p.fetchBytes < maxFetchBytes
	p.fetchBytes = min(4*p.fetchBytes, maxFetchBytes)
	switch {
	case !s.backward:
		p.rows, p.from, p.err = rows, reached, err
	case err != nil:
		p.err = err
	case reached < p.to: // the window did not fit
		if !grown {
			p.window, p.overflowed = max(1, (p.to-start)/2), true
		}
	default:
		slices.Reverse(rows)
		if p.rows, p.to = rows, start; dropped {
			p.to = rows[len(rows)-1].Offset
		} else if !p.overflowed {
			p.window = min(2*p.window, maxWindow)
		}
		p.overflowed = false
	}
}

// resumeAt returns where a later scan goes on in p, and false if nothing is left.
func (s *recordScan) resumeAt(p *partitionScan) (int64, bool) {
	switch {
	case len(p.rows) > 0 && s.backward:
		return p.rows[0].Offset + 1, true
	case len(p.rows) > 0:
		return p.rows[0].Offset, true
	case s.backward:
		return p.to, !p.exhausted()
	}
	return p.from, !p.exhausted()
}
