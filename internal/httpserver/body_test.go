package httpserver

import (
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"

	"ottla/internal/base/mem"
	"ottla/protocol"
	"ottla/protocol/audit"
)

func TestOneClientLeavesAQuarterOfTheMemoryToOthers(t *testing.T) {
	at := func(user protocol.Principal, address string) audit.Client {
		c := Client(address)
		c.Principal = user
		return c
	}
	ann, bob := protocol.Principal{Type: "User", Name: "ann"}, protocol.Principal{Type: "User", Name: "bob"}
	for _, row := range []struct{ greedy, same, other audit.Client }{
		{at(ann, "192.0.2.1:1"), at(ann, "192.0.2.2:1"), at(bob, "192.0.2.1:1")},
		{at(protocol.Anonymous, "192.0.2.1:1"), Client("192.0.2.1:2"), at(protocol.Anonymous, "192.0.2.2:1")},
	} {
		m, before := &Memory{Max: 100}, mem.Use().Reserved
		var holds []*Hold
		takeAll := func(from audit.Client, step int) (taken int) {
			for {
				h := m.Hold(from, 0)
				if h.Charge(step) != nil {
					return taken
				}
				holds, taken = append(holds, h), taken+step
			}
		}
		greedy, same, other := takeAll(row.greedy, 5), takeAll(row.same, 5), takeAll(row.other, 25)
		if reserved := mem.Use().Reserved - before; greedy != 75 || same != 0 || other != 25 || reserved != 100 {
			t.Errorf("a client got %d and then %d, another %d, and the budget counts %d", greedy, same, other, reserved)
		}
		if err := m.Hold(row.greedy, 10).Charge(10); err != nil {
			t.Errorf("a small request got %v", err)
		}
		for _, h := range holds {
			h.Release()
		}
		if len(m.clients) > 0 || mem.Use().Reserved != before {
			t.Errorf("%v and %d bytes are left", m.clients, mem.Use().Reserved-before)
		}
	}
}

func TestABodyPaysAsItArrivesAndEndsAtItsLimit(t *testing.T) {
	m := &Memory{Max: 10 * readBytes}
	open := func(size int, limit int64) *Body {
		text := strings.NewReader(strings.Repeat("x", size))
		b := &Body{ReadCloser: io.NopCloser(text), Hold: m.Hold(audit.Client{}, 0), Copies: 2, Limit: limit}
		t.Cleanup(b.Hold.Release)
		return b
	}
	slow := open(1<<20, 1<<20)
	if n, err := slow.Read(make([]byte, 1<<20)); n != readBytes || err != nil || m.used.Held() != 2*readBytes {
		t.Errorf("read %d bytes for %d: %v", n, m.used.Held(), err)
	}
	if got, err := io.ReadAll(open(10, 10)); len(got) != 10 || err != nil {
		t.Errorf("at the limit: %d bytes, %v", len(got), err)
	}
	if _, err := io.ReadAll(open(11, 10)); !errors.As(err, new(*http.MaxBytesError)) {
		t.Errorf("over the limit: %v", err)
	}
	refused := open(4*readBytes, 1<<20)
	if _, err := io.ReadAll(refused); !errors.Is(err, ErrNoMemory) {
		t.Errorf("beside the slow body: %v", err)
	}
	refused.Hold.Release()
	if _, err := io.ReadAll(refused); !errors.Is(err, ErrNoMemory) {
		t.Errorf("a body went on after it had lost bytes: %v", err)
	}
	relieved := open(4*readBytes, 1<<20)
	relieved.Relieve = slow.Hold.Release
	if got, err := io.ReadAll(relieved); len(got) != 4*readBytes || err != nil {
		t.Errorf("after relief: %d bytes, %v", len(got), err)
	}
}
