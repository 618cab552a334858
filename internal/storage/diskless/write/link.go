package write

import (
	"context"
	"slices"
	"time"

	"ottla/protocol"
)

// link is what waits to go to a broker, which may be this one. One message is in flight at a time. Its receiver
// waits for no commit or coordinator, but reports each run's results in a later message of its own.
type link struct {
	to      protocol.BrokerID
	runs    []run
	reports []report

	lastMessage uint64
	busy        bool
	notBefore   time.Time
	// late says that runs which were given up may still arrive. That ends with any later message, and fence asks for one.
	late, fence bool
}

func (w *Writer) linkTo(broker protocol.BrokerID) *link {
	i := slices.IndexFunc(w.links, func(l *link) bool { return l.to == broker })
	if i < 0 {
		i, w.links = len(w.links), append(w.links, &link{to: broker})
	}
	return w.links[i]
}

// fenceLateRuns reports whether a partition's leader may still get runs that were given up, and begins to end that.
func (w *Writer) fenceLateRuns(id protocol.TopicIDPartition) bool {
	p := w.o.Image().Partition(id.ID, id.Partition)
	if p == nil || p.Leader == protocol.NoBroker || !w.linkTo(p.Leader).late {
		return false
	}
	w.linkTo(p.Leader).fence = true
	w.signal()
	return true
}

// sendMessages reports whether anything is left to send.
func (w *Writer) sendMessages(ctx context.Context, now time.Time) (unsent bool) {
	for _, l := range w.links {
		if !l.busy && !now.Before(l.notBefore) {
			w.sendMessage(ctx, l, now)
		}
		unsent = unsent || l.fence || len(l.runs)+len(l.reports) > 0
	}
	return unsent
}

func (w *Writer) sendMessage(ctx context.Context, l *link, now time.Time) {
	l.runs = slices.DeleteFunc(l.runs, func(r run) bool { return w.routes.sent[r.id] == nil })
	l.reports = slices.DeleteFunc(l.reports, func(r report) bool { return now.After(r.expires) })
	if len(l.runs)+len(l.reports) == 0 && !l.fence {
		return
	}
	l.busy, l.fence = true, false
	l.lastMessage++
	m := message{
		from: w.o.Broker, process: w.o.FirstSerial, number: l.lastMessage,
		runs: takeSection(&l.runs), reports: takeSection(&l.reports),
	}
	w.jobs = append(w.jobs, func() {
		err := w.deliver(ctx, l.to, m)
		w.record(func() {
			l.late = err != nil && (l.late || len(m.runs) > 0)
			if l.busy = false; err == nil {
				return
			}
			for _, r := range m.runs {
				w.failRun(r.id, errSilent(l.to))
			}
			l.reports, l.notBefore = append(m.reports, l.reports...), now.Add(2*checkInterval)
		})
	})
}

func (w *Writer) deliver(ctx context.Context, to protocol.BrokerID, m message) error {
	if to == w.o.Broker {
		return w.receive(m)
	}
	err := w.o.Call(ctx, to, m.encode())
	if err != nil {
		w.o.Logger.Debug("cannot exchange the pointers of diskless topics with a broker", "broker", to, "error", err)
	}
	return err
}

// Serve takes another broker's message. It waits only for the disk.
func (w *Writer) Serve(body []byte) error {
	m, err := decodeMessage(body)
	if err != nil {
		return err
	}
	return w.receive(m)
}

func (w *Writer) receive(m message) error {
	if len(m.reports) > 0 {
		w.record(func() {
			for _, r := range m.reports {
				w.endRun(r.run, r.results)
			}
		})
	}
	return w.lead(m)
}
