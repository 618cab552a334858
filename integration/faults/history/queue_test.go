package history

import (
	"slices"
	"strings"
	"testing"
	"time"
)

// goodQueue has three jobs of one key: one is retried and accepted, one is rejected, one is poison.
func goodQueue() *Queue {
	delivery := func(offset int64, count int16, ack Ack, atSeconds int64) Delivery {
		at, step := atSeconds*int64(time.Second), int64(100*time.Millisecond)
		return Delivery{
			Offset: offset, Value: "v", Count: count, Ack: ack, Outcome: OK,
			Asked: at, Received: at + step, Sent: at + 4*step, Answered: at + 5*step,
		}
	}
	return &Queue{
		DeliveryLimit: 2, Lock: 5 * time.Second, Backoff: time.Second, Delays: true, KeyOrder: true,
		Jobs: []Job{
			{Key: "k", Value: "v", Due: 1}, {Offset: 1, Key: "k", Value: "v"}, {Offset: 2, Key: "k", Value: "v"},
		},
		Deliveries: []Delivery{
			delivery(0, 1, Release, 10), delivery(0, 2, Accept, 20), delivery(1, 1, Reject, 30),
			delivery(2, 1, Release, 40), delivery(2, 2, Release, 50),
		},
		Letters: []DeadLetter{
			{Offset: 1, Key: "k", Value: "v", Count: 1, Rejected: true}, {Offset: 2, Key: "k", Value: "v", Count: 2},
		},
	}
}

// repeat adds an unacknowledged copy of a delivery, some time later.
func (q *Queue) repeat(i int, after time.Duration) {
	d := q.Deliveries[i]
	d.Asked, d.Received, d.Ack, d.Outcome = d.Asked+int64(after), d.Received+int64(after), 0, Info
	q.Deliveries = append(q.Deliveries, d)
}

// acceptLate makes the first delivery's consumer accept its record after the second's has.
func (q *Queue) acceptLate() {
	first, second := &q.Deliveries[0], q.Deliveries[1]
	first.Ack, first.Sent, first.Answered = Accept, second.Answered+1, second.Answered+2
}

func TestAnAcceptAfterAnotherConsumersIsExcusedOnlyByAnExpiredLock(t *testing.T) {
	q := goodQueue()
	q.acceptLate()
	if v := q.Judge(); !v.Valid() {
		t.Errorf("after the lock expired: %q", v.Witnesses)
	}
	q.Lock = time.Minute
	if v := q.Judge(); v.Valid() {
		t.Error("valid, although the first consumer still held the lock")
	}
	q = goodQueue()
	q.acceptLate()
	q.Deliveries[1].Sent += int64(time.Second)
	q.Deliveries[1].Answered += int64(time.Second)
	if v := q.Judge(); v.Valid() {
		t.Error("valid, although the accept was confirmed while the second consumer held the record")
	}
}

func TestTheQueueJudgeFindsEachViolation(t *testing.T) {
	for name, spoil := range map[string]func(q *Queue){
		"valid: as it is":           func(*Queue) {},
		"valid: unconfirmed accept": func(q *Queue) { q.Deliveries[1].Outcome = Info; q.repeat(1, time.Second) },
		"valid: letter after failure": func(q *Queue) {
			q.Letters, q.BrokersFailed = append(q.Letters, q.Letters[0]), true
		},
		"valid: unseen delivery": func(q *Queue) {
			q.Deliveries, q.Interrupted = q.Deliveries[1:], map[int32]int{0: 1}
		},

		"lost: never delivered":       func(q *Queue) { q.Jobs = append(q.Jobs, Job{Offset: 3}) },
		"lost: accept was refused":    func(q *Queue) { q.KeyOrder, q.Deliveries[1].Outcome = false, Fail },
		"lost: rejected":              func(q *Queue) { q.Letters = q.Letters[1:] },
		"lost: poison":                func(q *Queue) { q.Letters = q.Letters[:1] },
		"again: after an accept":      func(q *Queue) { q.repeat(1, time.Second) },
		"again: after a reject":       func(q *Queue) { q.repeat(2, time.Second) },
		"twice: two accepts":          func(q *Queue) { q.Deliveries = append(q.Deliveries, q.Deliveries[1]) },
		"twice: accepted and dead":    func(q *Queue) { q.Deliveries[4].Ack = Accept },
		"duplicate: without a fault":  func(q *Queue) { q.Letters = append(q.Letters, q.Letters[0]) },
		"groundless: not rejected":    func(q *Queue) { q.Letters[1].Rejected = true },
		"groundless: below the limit": func(q *Queue) { q.DeliveryLimit = 3 },
		"groundless: too few seen":    func(q *Queue) { q.Deliveries = q.Deliveries[:4] },
		"early: before it is due":     func(q *Queue) { q.Jobs[1].Due = int64(time.Minute) },
		"early: within the backoff":   func(q *Queue) { q.Backoff = time.Minute },
		"count: not raised":           func(q *Queue) { q.Deliveries[1].Count = 1 },
		"count: above the deliveries": func(q *Queue) { q.Deliveries[2].Count = 2 },
		"count: above the limit":      func(q *Queue) { q.Deliveries[2].Count, q.Interrupted = 3, map[int32]int{0: 9} },
		"shared: two holders":         func(q *Queue) { q.repeat(0, 200*time.Millisecond) },
		"order: overtaken":            func(q *Queue) { q.repeat(2, -15*time.Second) },
		"order: back after the next":  func(q *Queue) { q.Deliveries[1].Outcome = Info; q.repeat(1, time.Minute) },
		"phantom: other bytes":        func(q *Queue) { q.repeat(0, 0); q.Deliveries[5].Value = "w" },
		"phantom: letter": func(q *Queue) {
			q.Letters = append(q.Letters, DeadLetter{Offset: 2, Key: "k"})
		},
	} {
		q := goodQueue()
		spoil(q)
		v := q.Judge()
		kind, _, _ := strings.Cut(name, ":")
		other := slices.ContainsFunc(v.Witnesses, func(w string) bool { return !strings.HasPrefix(w, kind+":") })
		if v.Valid() != (kind == "valid") || other {
			t.Errorf("%s: %q", name, v.Witnesses)
		}
	}
}
