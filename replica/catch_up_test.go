package replica

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"ottla/controller/image"
	"ottla/log"
	"ottla/log/batch"
	"ottla/protocol"
)

func TestHeadway(t *testing.T) {
	type replica struct{ copied, written int64 } // bytes with every portion; it is 1000 behind
	var h copySpeed
	now := time.Now()
	for _, c := range []struct {
		name     string
		after    time.Duration
		replicas []replica
		loses    bool
	}{
		{"one gains", 0, []replica{{10, 1}}, false},
		{"another one waits for its turn", 0, []replica{{10, 0}, {10, 0}, {10, 0}, {10, 12}}, false},
		{"producers write nearly as fast", 0, []replica{{10, 9}}, true},
		{"it gains since it hurries", 0, []replica{{10, 1}}, true},
		{"it is there", 0, []replica{{1000, 0}}, false},
		{"one gains, and the others lose more", 0, []replica{{100, 0}, {1, 40}, {1, 40}}, true},
		{"that move was called off long ago", time.Hour, []replica{{10, 1}}, false},
	} {
		now = now.Add(c.after)
		for end := now.Add(3 * copySpeedWindow); now.Before(end); now = now.Add(time.Second) {
			for _, r := range c.replicas {
				left := 1000 - r.copied + r.written
				h.note(copyProgress{lags: true, remaining: 1000}, copyProgress{lags: left > 0, bytes: r.copied, remaining: left}, now)
			}
		}
		if h.tooSlow != c.loses {
			t.Errorf("%s: loses is %v", c.name, h.tooSlow)
		}
	}
}

// A copy hurries for the bytes that producers write, however many records those are.
func TestHeadwayIsInBytes(t *testing.T) {
	large := func() []byte {
		b := batch.NewBuilder()
		b.Add(time.Now().UnixMilli(), nil, make([]byte, 600<<10))
		return b.Build(nil)
	}
	for name, c := range map[string]struct {
		written func() []byte // for each batch that is copied
		loses   bool
	}{
		"many small records": {func() []byte { return records(100) }, false},
		"one large record":   {large, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newFleet(t, 2, topicOn("t", 1, []int32{1, 2}, []int32{1}, 1)...)
			write := func(b []byte) {
				p := f.part(1)
				if err := errors.Join(p.Append(b, 1, log.AppendOptions{Origin: log.Client}, new(log.AppendInfo)), p.log.Flush()); err != nil {
					t.Fatal(err)
				}
			}
			for range 6 {
				write(large())
			}
			for range 4 {
				f.exchange(2, 1)
				write(c.written())
				time.Sleep(copySpeedWindow / 2)
			}
			if loses := f.part(2).follower.Load().link.copySpeed.tooSlow; loses != c.loses {
				t.Errorf("%s: loses is %v", name, loses)
			}
		})
	}
}

func TestACopyThatRestoresRedundancyIsMissed(t *testing.T) {
	type brokers = []protocol.BrokerID
	replace := &image.Reassignment{Adding: brokers{3}, Removing: brokers{2}}
	for name, c := range map[string]struct {
		isr   brokers
		why   *image.Reassignment
		spare bool
	}{
		"it replaces one that is in sync": {brokers{1, 2}, replace, true},
		"it replaces one that is dead":    {brokers{1}, replace, false},
		"there are to be more":            {brokers{1, 2}, nil, false},
	} {
		state := &image.Partition{Replicas: brokers{3, 1, 2}, ISR: c.isr, Reassignment: c.why}
		state.Directories = append(state.Directories, image.Copying)
		if isSpare(state, 3) != c.spare {
			t.Errorf("%s: spare is %v", name, !c.spare)
		}
	}
}

func TestOnlyCopiesThatNobodyWaitsForAreStaggered(t *testing.T) {
	type brokers = []protocol.BrokerID
	synctest.Test(t, func(t *testing.T) {
		for name, c := range map[string]struct {
			isr     brokers
			moments int
		}{
			"spare":           {brokers{1, 2}, staggerSteps},
			"missed":          {brokers{1}, 0},
			"in sync already": {brokers{1, 2, 3}, 0},
		} {
			state := &image.Partition{Replicas: brokers{3, 1, 2}, ISR: c.isr, Reassignment: &image.Reassignment{Adding: brokers{3}, Removing: brokers{2}}}
			state.Directories = append(state.Directories, image.Copying)
			moments := map[time.Time]bool{}
			for partition := range int32(1000) {
				f := follower{partition: &Partition{}, notBefore: staggered(state, 3, protocol.TopicIDPartition{ID: topicID("t"), Partition: partition})}
				if at := f.throttledUntil(time.Now().Add(-1)); !at.IsZero() {
					moments[at] = true
				}
			}
			if len(moments) != c.moments {
				t.Errorf("%s: they wait for %d moments, want %d", name, len(moments), c.moments)
			}
		}
	})
}
