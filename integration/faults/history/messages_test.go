package history

import (
	"strings"
	"testing"
	"time"
)

func TestMessagesAreJudged(t *testing.T) {
	at := func(second, index int64, count int16, ack Ack) Reception {
		now := second * int64(time.Second)
		return Reception{Response: second, Delivery: Delivery{
			Offset: index, Count: count, Asked: now, Received: now + 1, Ack: ack, Sent: now + 2, Answered: now + 3,
			Outcome: OK,
		}}
	}
	for name, spoil := range map[string]func(a, b *Message){
		"valid":                    func(_, _ *Message) {},
		"valid: a failed send":     func(a, _ *Message) { *a = Message{} },
		"lost: not stored":         func(_, b *Message) { b.Copies, b.Receptions = 0, nil },
		"lost: not deleted":        func(_, b *Message) { b.Receptions[1].Ack = 0 },
		"duplicate":                func(a, _ *Message) { a.Copies = 2 },
		"early: before it is due":  func(a, _ *Message) { a.Due = int64(11 * time.Second) },
		"early: within its lock":   func(a, _ *Message) { a.Receptions[1] = at(11, 0, 2, Accept) },
		"again":                    func(a, _ *Message) { a.Receptions[0].Ack = Accept },
		"count":                    func(a, _ *Message) { a.Receptions[1].Count = 1 },
		"id":                       func(a, _ *Message) { a.Receptions[1].ID = "other" },
		"order: within a response": func(a, _ *Message) { a.Receptions[0].Offset = 2 },
		"order: overtaken":         func(_, b *Message) { b.Receptions[1] = at(19, 0, 2, Accept) },
	} {
		a := &Message{Confirmed: true, Copies: 1, Receptions: []Reception{at(10, 0, 1, 0), at(20, 0, 2, Accept)}}
		b := &Message{Confirmed: true, Copies: 1, Receptions: []Reception{at(10, 1, 1, 0), at(30, 0, 2, Accept)}}
		spoil(a, b)
		v := (&Messages{Lock: 5 * time.Second, KeyOrder: true, Sent: []*Message{a, b}}).Judge()
		kind, _, _ := strings.Cut(name, ":")
		if v.Valid() != (kind == "valid") || !v.Valid() && !strings.HasPrefix(v.Witnesses[0], kind+":") {
			t.Errorf("%s: %q", name, v.Witnesses)
		}
	}
}
