package history

import (
	"slices"
	"time"
)

// Messages is the history of a queue that is served through the SQS API or by push, taken after its lag has
// reached 0. Unlike a Queue it knows no offsets, and its locks and delivery counts must outlive leaders.
type Messages struct {
	Lock     time.Duration // for which a reception that is not released hides its message; 0 if not known
	Backoff  time.Duration // after a release
	KeyOrder bool
	Sent     []*Message // those of one key in the order of sending
}

// Message is everything that happened to one message. Its value is unique.
type Message struct {
	Key, Value string
	Due        int64
	Confirmed  bool // to its sender
	Copies     int  // in the topic
	DeadLetter bool
	Receptions []Reception
}

// Reception is a message in one response of ReceiveMessage, or one push. Its Offset is its index in the response.
type Reception struct {
	Delivery
	ID       string
	Response int64 // unique
}

// Judge checks that no message was lost or stored twice, and that none was received early, after a confirmed
// delete, by two workers at once or out of its key's order.
func (h *Messages) Judge() Verdict {
	v, last := Verdict{Judge: "queue"}, map[string]*Message{}
	for _, m := range h.Sent {
		accepted := slices.ContainsFunc(m.Receptions, Reception.final)
		switch {
		case m.Copies > 1:
			v.object("duplicate", "%q is in the topic %d times", m.Value, m.Copies)
		case m.Copies == 0 && !m.Confirmed && len(m.Receptions) == 0:
			continue
		case m.Copies == 0, len(m.Receptions) == 0, !accepted && !m.DeadLetter:
			v.object("lost", "%+v", *m)
		}
		h.judgeReceptions(&v, m)
		if before := last[m.Key]; h.KeyOrder && before != nil {
			judgeMessageOrder(&v, before, m)
		}
		last[m.Key] = m
	}
	return v
}

func (h *Messages) judgeReceptions(v *Verdict, m *Message) {
	const rounding = int64(time.Millisecond)
	for _, r := range m.Receptions {
		if r.Received < m.Due-rounding {
			v.object("early", "%q was received %v before it was due", m.Value, time.Duration(m.Due-r.Received))
		}
		for _, before := range m.Receptions {
			free := before.Asked + int64(h.Lock)
			if before.Ack == Release && (h.Lock == 0 || before.Sent < free) {
				free = before.Sent + int64(h.Backoff)
			}
			object := func(kind, what string) { v.object(kind, "%q %s: %+v %+v", m.Value, what, before, r) }
			switch {
			case before.Response == r.Response:
			case before.ID != r.ID:
				object("id", "has two ids")
			case before.Ack == Accept && before.Outcome == OK && r.Asked > before.Answered:
				object("again", "was received after its confirmed delete")
			case r.Count == before.Count, r.Count < before.Count && r.Asked > before.Received:
				object("count", "has a delivery count that did not rise")
			case r.Count > before.Count && r.Received < free-rounding && !h.releasedByOther(m, before):
				object("early", "was received again within its lock or backoff")
			}
		}
	}
}

// releasedByOther reports whether a late or repeated release may have ended r's lock. As in SQS, an older receipt
// handle changes the latest lock of a standard queue.
func (h *Messages) releasedByOther(m *Message, r Reception) bool {
	return !h.KeyOrder && slices.ContainsFunc(m.Receptions, func(older Reception) bool {
		return older.Count < r.Count && older.Ack == Release && older.Answered > r.Asked
	})
}

// judgeMessageOrder checks that next came behind its predecessor in one response, or after that had ended for good.
func judgeMessageOrder(v *Verdict, before, next *Message) {
	for _, r := range next.Receptions {
		var together, ended, back bool
		for _, b := range before.Receptions {
			together = together || b.Response == r.Response && b.Offset < r.Offset
			ended = ended || before.DeadLetter || b.final() && b.Sent < r.Received
			back = back || b.Asked > r.Received
		}
		if !together && (!ended || back) {
			v.object("order", "%q was received before its predecessor had ended: %+v %+v", next.Value, r, *before)
		}
	}
}
