package operator

// This file has the producers of a migration, and checks the logs.

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// stream is a topic with one partition that both clusters are to have.
type stream struct {
	name    string
	records []*sent
	start   int64 // a command has deleted the records below it
}

type sent struct {
	value    string
	offset   int64  // -1 unless it was acknowledged
	atSource bool   // it was sent to the source, and not to this cluster
	copied   bool   // the mirror has caught up since
	excuse   string // why it may be lost
}

func (r *sent) owed() bool { return r.offset >= 0 && r.excuse == "" }

// write sends a few records, and reports whether all were acknowledged.
func (m *migration) write(to *history, s *stream) bool {
	return m.produceInBackground(to, s, true, 2+m.rng.IntN(3), 0).finish(false)
}

// startProducer sends records until the result is called.
func (m *migration) startProducer(to *history, s *stream, idempotent bool) (stop func()) {
	p := m.produceInBackground(to, s, idempotent, 20, pick(m.history, 0, 0, 300*time.Millisecond))
	return func() { p.finish(true) }
}

// producer sends one record after the other, until one fails.
type producer struct {
	m       *migration
	s       *stream
	line    string
	stop    chan struct{}
	running sync.WaitGroup

	records []*sent // its goroutine owns these until it ends
	err     error
}

func (m *migration) produceInBackground(to *history, s *stream, idempotent bool, n int, pause time.Duration) *producer {
	opts := []kgo.Opt{kgo.DefaultProduceTopic(s.name), kgo.AllowAutoTopicCreation(), kgo.ProducerLinger(0)}
	if !idempotent {
		opts = append(opts, kgo.DisableIdempotentWrite())
	}
	cl, first, atSource := to.client(opts...), m.values, to == m.source
	m.values += n
	p := &producer{m: m, s: s, stop: make(chan struct{})}
	p.line = fmt.Sprintf("ottla produce %s --idempotent=%t  # to the source: %t", s.name, idempotent, atSource)
	p.running.Go(func() {
		defer cl.Close()
		for i := 0; i < n && p.err == nil; i++ {
			r := &sent{value: fmt.Sprintf("<r%d>", first+i), offset: -1, atSource: atSource}
			p.records = append(p.records, r)
			timeout := time.AfterFunc(40*time.Second, cl.Close)
			got, err := cl.ProduceSync(context.Background(), kgo.StringRecord(r.value)).First()
			timeout.Stop()
			if p.err = err; err == nil {
				r.offset = got.Offset
			}
			select {
			case <-p.stop:
				return
			case <-time.After(pause):
			}
		}
	})
	return p
}

func (p *producer) finish(early bool) bool {
	if early {
		close(p.stop)
	}
	p.running.Wait()
	p.s.records = append(p.s.records, p.records...)
	first, last := p.records[0], p.records[len(p.records)-1]
	p.m.say("%s, %s to %s, offsets %d to %d, error: %v", p.line, first.value, last.value, first.offset, last.offset, p.err)
	for _, r := range p.records {
		if r.offset >= 0 {
			p.m.trace.count("records acknowledged")
		}
	}
	return p.err == nil
}

// checkSource requires that the source has every record that either cluster has acknowledged.
func (m *migration) checkSource() {
	for _, s := range m.streams {
		m.checkLog(m.source, s)
	}
}

func (m *migration) checkLog(in *history, s *stream) {
	var v view
	m.eventually(adviceWorks, noticeWithin, func() error {
		if v = in.read(&topic{name: s.name}); v.err == nil && len(v.stuck) > 0 {
			return fmt.Errorf("%s cannot be read: %v", s.name, v.stuck)
		}
		return v.err
	})
	where := s.name + " here"
	if in == m.source {
		where = s.name + " at the source"
	}
	offsets := map[string]int64{}
	for offset, value := range v.values {
		if other, twice := offsets[value]; twice {
			m.fail(oneHistory, "%s has %s at the offsets %d and %d", where, value, other, offset)
		}
		offsets[value] = offset
	}
	for _, r := range s.records {
		if r.owed() && r.offset >= s.start && v.values[r.offset] != r.value {
			m.fail(oneHistory, "%s was acknowledged at offset %d, where %s has %q", r.value, r.offset, where, v.values[r.offset])
		}
	}
}
