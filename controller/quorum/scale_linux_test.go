package quorum

import (
	"flag"
	"fmt"
	"reflect"
	"slices"
	"testing"
	"text/tabwriter"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/protocol"
)

var (
	scalePartitions = flag.Int("partitions", 0, "partitions of TestScale's cluster; 0 skips the test")
	scalePerTopic   = flag.Int("per-topic", 100, "partitions of each topic")
	scaleBrokers    = flag.Int("brokers", 100, "brokers, 12 to 255")
	scaleRestarts   = flag.Int("restarts", 1, "brokers that the rolling restart covers")
)

// TestScale prints the figures of controller/DESIGN.md.
func TestScale(t *testing.T) {
	if *scalePartitions == 0 {
		t.Skip("a measurement: set -partitions")
	}
	f := newFleet(t, *scaleBrokers, *scalePartitions, *scalePerTopic)
	f.reportLoads()
	f.checkPlacement()
	w := tabwriter.NewWriter(t.Output(), 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(w, "event\tCPU ms\tlongest turn\tallocated MB\tfollower ms\tlongest turn\tallocated MB\t"+
		"entries\tlog MB\tmessages\tMB\tsnapshot MB\t")
	row := func(name string, event func()) {
		c := f.measure(event)
		fmt.Fprintf(w, "%s\t%v\t%v\t%d\t%.2f\t%d\t%.2f\t%.1f\t\n", name, c.active, c.follower,
			c.entries, float64(c.logBytes)/1e6, c.messages, float64(c.messageBytes)/1e6, float64(c.snapshotBytes)/1e6)
	}
	row("snapshot, written", f.writeSnapshot)
	row("snapshot, sent and loaded", f.loadSnapshot)
	row("heartbeat round", func() { f.pass(fleetHeartbeat) })
	row("placement check", f.checkPlacement)
	row("DescribeQuorum", func() { f.call(kmsg.NewPtrDescribeQuorumRequest()) })
	row("rolling restart", func() {
		for n := range *scaleRestarts {
			f.restart(f.brokers[1+n%(len(f.brokers)-1)]) // not the active controller's own
		}
	})
	row("dead broker", func() { f.kill(f.brokers[9]) })
	row("its return", func() { f.revive(f.brokers[9]) })
	row("decommission, one step", func() {
		f.call(property("ottla.decommissioned", "7"))
		f.checkPlacement()
	})
	row("lost rack", func() { f.kill(f.rack()...) })
	if err := w.Flush(); err != nil {
		t.Fatal(err)
	}
}

func (e effort) String() string {
	return fmt.Sprintf("%.1f\t%.1f\t%.1f", e.cpu.Seconds()*1e3, e.longest.Seconds()*1e3, float64(e.allocated)/1e6)
}

// rack returns the brokers of a rack that the active controller is not in.
func (f *fleet) rack() (brokers []*scriptedBroker) {
	for _, b := range f.brokers {
		if b.id%fleetRacks == 0 {
			brokers = append(brokers, b)
		}
	}
	return brokers
}

// writeSnapshot counts the work of the goroutine that writes. The longest turn remains the driver's.
func (f *fleet) writeSnapshot() {
	f.call(propertyOf(1))
	f.active.snapshot.wanted = true
	var writer effort
	f.charge(&writer, func() { f.drive(f.active, func() {}) })
	f.spent.active.cpu, f.spent.active.allocated = writer.cpu, writer.allocated
}

// loadSnapshot counts reading the newest snapshot for another member, and building an image from it there.
func (f *fleet) loadSnapshot() {
	f.charge(&f.spent.active, func() {
		if _, err := f.active.storage.Snapshot(); err != nil {
			f.t.Fatal(err)
		}
	})
	f.charge(&f.spent.follower, func() {
		if _, err := Open(f.active.o); err != nil {
			f.t.Fatal(err)
		}
	})
}

func TestAHeartbeatRoundGrowsWithTheBrokers(t *testing.T) {
	const brokers = 30
	f := newFleet(t, brokers, 100, 10)
	c := f.measure(func() { f.pass(fleetHeartbeat) })
	// Each broker's heartbeat is confirmed by two voters, and each member answers up to three Raft heartbeats.
	if most := brokers * (2*2 + 3*2); c.messages > most || c.entries > 0 {
		t.Errorf("%d messages and %d entries, want at most %d and none", c.messages, c.entries, most)
	}
	for _, m := range f.active.Status().Members {
		if m.Silent > heartbeatTicks*tick || !m.Caught {
			t.Errorf("member is out of contact: %+v", m)
		}
	}
}

func TestABrokersDeathAndReturnCopyEachTopicOnce(t *testing.T) {
	const brokers, partitions = 24, 12_000
	const replicas = 3 * partitions / brokers
	oneCopy := partitions * uint64(reflect.TypeFor[image.Partition]().Size())
	for _, perTopic := range []int{100, 3000} {
		f := newFleet(t, brokers, partitions, perTopic)
		death := f.measure(func() { f.kill(f.brokers[9]) })
		revival := f.measure(func() { f.revive(f.brokers[9]) })
		for _, c := range []cost{death, revival} {
			if c.entries > 3 || c.logBytes > 40*replicas || c.follower.allocated > 4*oneCopy {
				t.Errorf("topics of %d: %d entries of %d bytes; the follower allocated %d bytes, and a copy has %d",
					perTopic, c.entries, c.logBytes, c.follower.allocated, oneCopy)
			}
		}
	}
}

func TestALostRackIsFencedOverSeveralTurns(t *testing.T) {
	f := newFleet(t, 12, 20_000, 100)
	rack := f.rack()
	for _, b := range rack {
		f.active.Lost(f.now, b.id, b.epoch)
	}
	var lastFenced []bool // when each response is given
	for _, b := range []*scriptedBroker{rack[len(rack)-1], f.brokers[1]} {
		req := &kmsg.BrokerHeartbeatRequest{BrokerID: int32(b.id), BrokerEpoch: int64(b.epoch)}
		f.active.Expire(f.now)
		f.active.Submit(protocol.Itself, req, func(resp kmsg.Response, err error) {
			if err != nil || resp.(*kmsg.BrokerHeartbeatResponse).IsFenced != slices.Contains(rack, b) {
				t.Errorf("heartbeat of broker %d: %+v, %v", b.id, resp, err)
			}
			lastFenced = append(lastFenced, f.active.shown.Broker(rack[len(rack)-1].id).Fenced)
		})
	}
	c := f.measure(func() { f.submit(nil) })
	if c.mostTurnBytes > c.logBytes/2 {
		t.Errorf("one turn has done %d of %d bytes", c.mostTurnBytes, c.logBytes)
	}
	if !slices.Equal(lastFenced, []bool{false, true}) {
		t.Errorf("only the live broker is to be answered before the rack is fenced, got %v", lastFenced)
	}
}

func TestBatchedISRChangesDoNotConflict(t *testing.T) {
	f := newFleet(t, 3, 3, 3)
	topic := f.active.shown.Topic("topic-0000000")
	request := func(leaderOf, partition int32) kmsg.Request {
		b := f.brokers[topic.Partitions[leaderOf].Leader-1]
		req := &kmsg.AlterPartitionRequest{Version: 3, BrokerID: int32(b.id), BrokerEpoch: int64(b.epoch)}
		proposeFullISR(req, topic, partition)
		return req
	}
	var got []error
	f.submit(func(resp kmsg.Response) {
		got = append(got, kerr.ErrorForCode(resp.(*kmsg.AlterPartitionResponse).Topics[0].Partitions[0].ErrorCode))
	}, request(0, 0), request(1, 0), request(0, 0))
	if want := []error{nil, kerr.InvalidRequest, kerr.InvalidUpdateVersion}; !slices.Equal(got, want) {
		t.Errorf("the leader, another broker and the leader's duplicate got %v, want %v", got, want)
	}

	got = nil
	for _, req := range []kmsg.Request{request(1, 1), request(2, 2)} {
		f.active.Submit(protocol.Itself, req, func(_ kmsg.Response, err error) { got = append(got, err) })
	}
	f.active.turn()
	f.active.Close()
	if !slices.Equal(got, []error{ErrNotController, ErrNotController}) {
		t.Errorf("a batch that was not committed got %v", got)
	}
}

func TestSlowTurnsInARowSendHeartbeats(t *testing.T) {
	f := newFleet(t, 3, 60_000, 10_000)
	for range 30 {
		f.active.Submit(protocol.Itself, kmsg.NewPtrDescribeQuorumRequest(), func(kmsg.Response, error) {})
	}
	for turn := 0; len(f.active.queue.waiting) > 0; turn++ {
		waiting := len(f.active.queue.waiting)
		f.queue = nil
		f.active.turn()
		decided := waiting - len(f.active.queue.waiting)
		if brief := turn%2 == 1; decided > 5 || brief != (decided == 0) || (brief && len(f.queue) == 0) {
			t.Fatalf("turn %d has decided %d requests and sent %d messages", turn, decided, len(f.queue))
		}
		f.now = f.now.Add(heartbeatTicks * tick)
	}
}
