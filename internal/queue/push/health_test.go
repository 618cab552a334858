package push

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"ottla/internal/meta/lease"
	"ottla/protocol"
)

func attempt(offset int, count int16) *delivery {
	return &delivery{Record: lease.Record{Receipt: lease.Receipt{Offset: protocol.Offset(offset), DeliveryCount: count}}}
}

func newHealth() *health {
	h := &health{logger: slog.New(slog.DiscardHandler)}
	h.reset()
	return h
}

func TestWhichFailuresCostADelivery(t *testing.T) {
	// A letter is a failure of that record, and + is the success of another. $ marks the failures that cost a delivery.
	for _, c := range []struct {
		problem       problem
		events, costs string
	}{
		{problem{causeConnection, "refused", blameEndpoint}, "aaa+a", "---+-"},
		{statusProblem(429), "a+a+a", "-+-+-"},
		{statusProblem(503), "aaa+aa", "$--+$-"},
		{statusProblem(500), "aaaa", "$$$$"},
		{statusProblem(500), "ababab+abab", "$$----+$$--"},
		{statusProblem(502), "abcdefghijkla", "$$$$$$$$$$---"},
		{statusProblem(404), "aabbaa", "$$$---"},
		{problem{causeTimeout, "late", blameEither}, "abab+a+b", "$$--+$+$"},
		{statusProblem(400), "abcdefghijklab", "$$$$$$$$$$$$$$"},
		{statusProblem(422), "abab", "$$$$"},
	} {
		h, counts, costs := newHealth(), map[rune]int16{}, ""
		for _, event := range c.events {
			counts[event]++
			switch {
			case event == '+':
				h.reset()
				costs += "+"
			case h.failed(attempt(int(event), counts[event]), c.problem):
				costs += "-"
			default:
				costs += "$"
			}
		}
		if costs != c.costs {
			t.Errorf("%s, %s: got %s, want %s", c.problem.text, c.events, costs, c.costs)
		}
	}
}

func TestTheRetriesOfAnOutageArePacedButDelayNoNewRecord(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHealth()
		send := func(d *delivery) {
			_, wait := h.admit(1)
			time.Sleep(wait)
			h.started(d)
			h.failed(d, statusProblem(500))
		}
		for offset := range 20 {
			send(attempt(offset, 1))
		}
		began := time.Now()
		for offset := 20; offset < 30; offset++ { // in the order of the queue
			send(attempt(offset-1, 2))
			send(attempt(0, 2))
			send(attempt(offset, 1))
		}
		if took := time.Since(began); took != 10*maxProbePause {
			t.Errorf("10 new records took %v", took)
		}
		began = time.Now()
		for range 30 {
			send(attempt(0, 2))
		}
		if took := time.Since(began); took != 10*maxProbePause {
			t.Errorf("30 retries took %v", took)
		}
	})
}
