package history

import (
	"cmp"
	"slices"
	"time"
)

// Ack is a share consumer's acknowledgement type, with Kafka's numbers.
type Ack int8

// The acknowledgements that a Queue history has.
const (
	Accept  Ack = 1
	Release Ack = 2
	Reject  Ack = 3
)

// Queue is the history of one share group on one topic, taken after the group's lag has reached 0.
// Times are Unix nanoseconds, because brokers and consumers are processes of one machine.
type Queue struct {
	DeliveryLimit int16
	Lock          time.Duration // how long a consumer holds a record
	Backoff       time.Duration // after a release
	Delays        bool          // the group honours Job.Due
	KeyOrder      bool

	Jobs       []Job
	Deliveries []Delivery
	Letters    []DeadLetter
	// Interrupted counts, by partition, the fetches that may have acquired records which no consumer saw.
	Interrupted map[int32]int
	// BrokersFailed allows a dead letter to be written twice.
	BrokersFailed bool
}

// Job is a record of the topic.
type Job struct {
	Partition  int32
	Offset     int64
	Key, Value string
	Due        int64 // 0 if it has no delay
}

// Delivery is one record in one ShareFetch response, and what its consumer did with it.
type Delivery struct {
	Partition       int32
	Offset          int64
	Value           string
	Count           int16
	Asked, Received int64 // the record was acquired in between

	Ack            Ack // 0 if none was sent
	Sent, Answered int64
	Outcome        Outcome
}

// final reports whether the acknowledgement may have ended the record's deliveries.
func (d Delivery) final() bool { return (d.Ack == Accept || d.Ack == Reject) && d.Outcome != Fail }

// DeadLetter is a record of the dead-letter topic, with the position of its original.
type DeadLetter struct {
	Partition  int32
	Offset     int64
	Key, Value string
	Count      int16
	Rejected   bool // its message names a rejection, and not the delivery limit
}

// jobFate is everything that happened to one job.
type jobFate struct {
	Job
	at         place
	deliveries []Delivery
	letters    []DeadLetter
}

func (f *jobFate) any(is func(Delivery) bool) bool { return slices.ContainsFunc(f.deliveries, is) }

// Judge checks that every job was accepted or became a dead letter, that none was delivered after
// that, early, to two consumers at once or out of its key's order, and that delivery counts are right.
func (q *Queue) Judge() Verdict {
	v := Verdict{Judge: "queue"}
	fates, byPlace := make([]*jobFate, len(q.Jobs)), map[place]*jobFate{}
	for i, job := range q.Jobs {
		fates[i] = &jobFate{Job: job, at: place{job.Partition, job.Offset}}
		byPlace[fates[i].at] = fates[i]
	}
	for _, d := range q.Deliveries {
		if f := byPlace[place{d.Partition, d.Offset}]; f != nil && f.Value == d.Value {
			f.deliveries = append(f.deliveries, d)
		} else {
			v.object("phantom", "%v was delivered as %q, which was not produced there",
				place{d.Partition, d.Offset}, d.Value)
		}
	}
	for _, l := range q.Letters {
		if f := byPlace[place{l.Partition, l.Offset}]; f != nil && f.Key == l.Key && f.Value == l.Value {
			f.letters = append(f.letters, l)
		} else {
			v.object("phantom", "the dead letter of %v is no copy of that record", place{l.Partition, l.Offset})
		}
	}
	slices.SortFunc(fates, func(a, b *jobFate) int {
		return cmp.Or(cmp.Compare(a.Partition, b.Partition), cmp.Compare(a.Key, b.Key), cmp.Compare(a.Offset, b.Offset))
	})
	for i, f := range fates {
		q.discountLateAcks(f)
		q.judgeEnd(&v, f)
		q.judgeDeliveries(&v, f)
		if q.KeyOrder && i > 0 && fates[i-1].Partition == f.Partition && fates[i-1].Key == f.Key {
			judgeKeyOrder(&v, fates[i-1], f)
		}
	}
	return v
}

// discountLateAcks treats an acknowledgement as refused if it can have had no effect. As in Kafka, the broker answers
// success for any offset below the start offset, also to a consumer whose lock expired and whose record a later
// delivery has ended since.
func (q *Queue) discountLateAcks(f *jobFate) {
	for i, d := range f.deliveries {
		endedLater := func(later Delivery) bool {
			stillHeld := later.Outcome == OK && later.Sent > d.Answered
			exhausted := later.Count == q.DeliveryLimit && later.Received < d.Sent && !stillHeld
			ended := exhausted || later.final() && later.Sent < d.Answered
			return ended && later.Count > d.Count && later.Received >= d.Asked+int64(q.Lock)
		}
		if d.Outcome == OK && f.any(endedLater) {
			f.deliveries[i].Outcome = Fail
		}
	}
}

// judgeEnd checks that a job has exactly one final state.
func (q *Queue) judgeEnd(v *Verdict, f *jobFate) {
	may := func(ack Ack) bool { return f.any(func(d Delivery) bool { return d.Ack == ack && d.Outcome != Fail }) }
	confirmed := map[Ack]int{}
	for _, d := range f.deliveries {
		if d.Outcome == OK {
			confirmed[d.Ack]++
		}
	}
	switch {
	case len(f.letters) == 0 && (!may(Accept) || confirmed[Reject] > 0):
		v.object("lost", "%v was neither accepted nor written as a dead letter: %+v", f.at, f.deliveries)
	case confirmed[Accept]+confirmed[Reject] > 1, confirmed[Accept] > 0 && len(f.letters) > 0:
		v.object("twice", "%v has more than one final state: %+v %+v", f.at, f.deliveries, f.letters)
	case len(f.letters) > 1 && !q.BrokersFailed:
		v.object("duplicate", "%v has %d dead letters", f.at, len(f.letters))
	}
	for _, l := range f.letters {
		exhausted := l.Count == q.DeliveryLimit && len(f.deliveries)+q.Interrupted[f.Partition] >= int(l.Count)
		if l.Rejected && !may(Reject) || !l.Rejected && !exhausted {
			v.object("groundless", "%v became the dead letter %+v after %+v", f.at, l, f.deliveries)
		}
	}
}

func (q *Queue) judgeDeliveries(v *Verdict, f *jobFate) {
	for _, d := range f.deliveries {
		if q.Delays && d.Received < f.Due {
			v.object("early", "%v was delivered %v before it was due", f.at, time.Duration(f.Due-d.Received))
		}
		if d.Count < 1 || d.Count > q.DeliveryLimit || int(d.Count) > len(f.deliveries)+q.Interrupted[f.Partition] {
			v.object("count", "%v has delivery count %d in %+v", f.at, d.Count, f.deliveries)
		}
		for _, before := range f.deliveries {
			// Only a confirmed acknowledgement shows that its consumer held the record until then.
			if before.Outcome != OK || d.Asked < before.Received {
				continue
			}
			switch {
			case d.Received < before.Sent:
				v.object("shared", "%v was delivered while another consumer held it: %+v %+v", f.at, before, d)
			case before.final():
				if d.Asked > before.Answered {
					v.object("again", "%v was delivered after its confirmed acknowledgement: %+v %+v", f.at, before, d)
				}
			case d.Asked > before.Answered && d.Count <= before.Count:
				v.object("count", "%v has count %d after a confirmed release at count %d", f.at, d.Count, before.Count)
			case d.Asked > before.Answered && d.Received < before.Sent+int64(q.Backoff-time.Millisecond):
				v.object("early", "%v was retried %v after its release", f.at, time.Duration(d.Received-before.Sent))
			}
		}
	}
}

// judgeKeyOrder checks that next was delivered only after the job before it had ended, for good.
func judgeKeyOrder(v *Verdict, before, next *jobFate) {
	for _, d := range next.deliveries {
		ended := before.any(func(b Delivery) bool { return b.final() && b.Sent < d.Received }) ||
			slices.ContainsFunc(before.letters, func(l DeadLetter) bool { return !l.Rejected })
		if !ended || before.any(func(b Delivery) bool { return b.Asked > d.Received }) {
			v.object("order", "%v of key %q was delivered before offset %d had ended: %+v %+v",
				next.at, next.Key, before.Offset, d, before.deliveries)
		}
	}
}
