package storage

import (
	"context"
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/internal/storage/status"
	"ottla/protocol"
)

// uploader stores a heartbeat every ten seconds, except during its outages.
type uploader struct {
	phase   int
	outages [][2]int // from and to, in seconds
	slowAt  int      // from this second on, unless it is 0, its uploads take 20 seconds
}

func (u uploader) latency(second int) time.Duration {
	if u.slowAt == 0 {
		return 0
	}
	return time.Duration(min(20, max(0, second-u.slowAt))) * time.Second
}

func (u uploader) fails(second int) bool {
	return slices.ContainsFunc(u.outages, func(o [2]int) bool { return o[0] <= second && second < o[1] })
}

func (u uploader) written(now int) (n int64) {
	for second := u.phase; second <= now; second += 10 {
		if !u.fails(second) {
			n++
		}
	}
	return n
}

// accessPeer is a cluster whose other broker is an uploader.
type accessPeer struct {
	Cluster
	img      *image.Image
	describe func() *status.Broker
}

func (p accessPeer) Image() *image.Image { return p.img }

func (p accessPeer) Ask(context.Context, protocol.BrokerID, status.Request) (status.Response, error) {
	return status.Response{Broker: p.describe()}, nil
}

// cutOffTimes returns the seconds at which broker 1 becomes cut off, and at which that ends, in turn.
func cutOffTimes(t *testing.T, own, other uploader, diskless bool) (changes []int) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		now := func() int { return int(time.Since(began).Seconds()) }
		img, _ := image.Empty().Apply(1, 1, []*record.Record{
			record.Of(&record.BrokerRegistration{Id: 2, IncarnationId: make([]byte, 16)}),
			record.Of(&record.Config{ResourceType: 4, Name: "ottla.storage.id", Value: new("id")}),
		})
		describe := func() *status.Broker {
			return &status.Broker{
				Store:   status.Store{BytesWritten: other.written(now())},
				Journal: status.Journal{LatencyMs: other.latency(now()).Milliseconds()},
			}
		}
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
		defer cancel()
		err := newAccessWatch(accessOptions{
			Broker: 1, Cluster: accessPeer{img: img, describe: describe}, Logger: slog.New(slog.DiscardHandler),
			Written:  func() int64 { return own.written(now()) },
			Refusing: func() bool { return diskless && own.fails(now()) },
			Changed:  func(bool) { changes = append(changes, now()) },
		}).Run(ctx)
		if err != nil {
			t.Fatal(err)
		}
	})
	return changes
}

func TestOnlyABrokerThatFailsAloneIsCutOff(t *testing.T) {
	for phase := range 10 {
		for diskless, limit := range map[bool]int{true: 20, false: 42} {
			times := func(own, other [][2]int) []int {
				return cutOffTimes(t, uploader{outages: own}, uploader{phase: phase, outages: other}, diskless)
			}
			alone := times([][2]int{{101, 200}}, nil)
			if len(alone) != 2 || alone[0] > 101+limit || alone[1] < 215 || alone[1] > 230 {
				t.Errorf("phase %d, diskless %t: a fault from 101 to 200 s gives changes at %v", phase, diskless, alone)
			}
			for name, c := range map[string][2][][2]int{
				"a short fault":           {{{100, 104}}, nil},
				"a common outage":         {{{101, 300}}, {{101, 300}}},
				"a short common outage":   {{{101, 121}}, {{101, 121}}},
				"a request hangs longer":  {{{101, 330}}, {{101, 300}}},
				"the other broker's only": {nil, {{101, 300}}},
			} {
				if got := times(c[0], c[1]); len(got) > 0 {
					t.Errorf("phase %d, diskless %t: %s gives changes at %v", phase, diskless, name, got)
				}
			}
		}
	}
}

func TestNoBrokerIsCutOffFromAStoreThatIsSlowForAll(t *testing.T) {
	own := uploader{outages: [][2]int{{101, 300}}}
	for phase := range 10 {
		for _, slowAt := range []int{90, 105} { // before the first witness, and after it
			for _, diskless := range []bool{false, true} {
				if got := cutOffTimes(t, own, uploader{phase: phase, slowAt: slowAt}, diskless); len(got) > 0 {
					t.Errorf("phase %d, slow from %d s, diskless %t: changes at %v", phase, slowAt, diskless, got)
				}
			}
		}
	}
}

func TestAFaultThatComesAndGoesMovesLeadershipsLessAndLess(t *testing.T) {
	var own uploader
	for from := 0; from < 600; from += 60 {
		own.outages = append(own.outages, [2]int{from, from + 30})
	}
	if got := cutOffTimes(t, own, uploader{}, true); len(got) != 3 {
		t.Errorf("ten faults give changes at %v, want the second to last", got)
	}
}
