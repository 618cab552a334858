package handlers

// This file writes the response to a Fetch.

import (
	"time"

	"ottla/protocol"
	"ottla/protocol/session"
	"ottla/protocol/wire"
)

// respond writes the results of the latest pass, and leaves the session. The response takes over the pinned ranges, so
// no record is copied.
func (f *fetchCall) respond() {
	defer f.session.End()
	f.detachFromSources()
	w := wire.FetchWriter{Version: f.c.Version}
	throttleMs, overQuota := f.throttle()
	if overQuota {
		f.releaseRanges()
		f.c.Reply.SetBuf(w.End(w.Begin(f.c.Reply.Buf(), throttleMs, 0, f.session.Withhold(), 0), nil))
		return
	}
	b := w.Begin(f.c.Reply.Buf(), throttleMs, 0, f.session.SessionID(), f.markIncluded())
	f.countedAt = time.Time{}
	for i := 0; i < len(f.reads); {
		first := &f.reads[i]
		if !first.included {
			i++
			continue
		}
		end, count := f.topicRun(i)
		b = w.Topic(b, first.asked.Topic, first.asked.ID, count)
		for ; i < end; i++ {
			if f.reads[i].included {
				b = f.writePartition(w, b, &f.reads[i])
			}
		}
		b = w.EndTopic(b)
	}
	f.c.Reply.SetBuf(w.End(b, f.leaders))
}

// markIncluded decides which partitions the response lists; an incremental one leaves out those without news. It
// returns the number of topics in the response, which as in Kafka are runs of partitions with the same topic.
func (f *fetchCall) markIncluded() (topics int) {
	var last *session.Partition
	for i := range f.reads {
		r := &f.reads[i]
		if r.unchanged {
			continue
		}
		f.idle.note(r)
		if r.included = f.session.Include(r.asked, &r.result); !r.included {
			continue
		}
		if last == nil || !sameTopic(last, r.asked) {
			topics++
		}
		last = r.asked
	}
	return topics
}

// topicRun returns where the run that starts at read i ends, and how many of its partitions are included.
func (f *fetchCall) topicRun(i int) (end, count int) {
	first := f.reads[i].asked
	for end = i; end < len(f.reads); end++ {
		switch r := &f.reads[end]; {
		case !r.included:
		case !sameTopic(first, r.asked):
			return end, count
		default:
			count++
		}
	}
	return end, count
}

func sameTopic(a, b *session.Partition) bool { return a.ID == b.ID && a.Topic == b.Topic }

func (f *fetchCall) writePartition(w wire.FetchWriter, b []byte, r *fetchRead) []byte {
	b = w.Partition(b, &r.result)
	if r.from.Source != nil {
		f.countFetched(r)
		f.c.Reply.SetBuf(b)
		at, end := r.from.Position, r.from.Position+int64(r.from.Size)
		for _, span := range r.omitted {
			f.c.Reply.Range(r.from.Source.Share(), at, int(span.From-at))
			at = span.To
		}
		f.c.Reply.Range(r.from.Source, at, int(end-at))
	} else if len(r.inline) > 0 {
		f.countFetched(r)
		b = append(b, r.inline...)
	}
	return w.EndPartition(b, &r.result)
}

// refuse answers every partition of the request with one error. It opens or changes no session.
func (f *fetchCall) refuse(err error) {
	w := wire.FetchWriter{Version: f.c.Version}
	code := protocol.ErrorCode(err)
	f.c.Reply.SetError(code)
	b := w.Begin(f.c.Reply.Buf(), 0, 0, wire.NoSessionID, f.scanner.Topics)
	var p wire.FetchPartition
	for name, id, ok := f.scanner.NextTopic(); ok; name, id, ok = f.scanner.NextTopic() {
		b = w.Topic(b, string(name), id, f.scanner.Partitions())
		for f.scanner.NextPartition(&p) {
			r := wire.FailedFetch(p.Partition, code)
			b = w.Partition(b, &r)
			b = w.EndPartition(b, &r)
		}
		b = w.EndTopic(b)
	}
	f.c.Reply.SetBuf(w.End(b, nil))
}

// refuseSession answers with an error of the fetch session, after which the client sends a full request.
func (f *fetchCall) refuseSession(err error) {
	w := wire.FetchWriter{Version: f.c.Version}
	code := protocol.ErrorCode(err)
	f.c.Reply.SetError(code)
	f.c.Reply.SetBuf(w.End(w.Begin(f.c.Reply.Buf(), 0, code, wire.NoSessionID, 0), nil))
}
