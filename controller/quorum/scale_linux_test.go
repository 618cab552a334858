package quorum

import (
	"flag"
	"fmt"
	"testing"
	"text/tabwriter"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var (
	scalePartitions = flag.Int("partitions", 0, "partitions of TestScale's cluster; 0 skips the test")
	scalePerTopic   = flag.Int("per-topic", 100, "partitions of each topic")
	scaleBrokers    = flag.Int("brokers", 100, "brokers, 12 to 255")
	scaleRestarts   = flag.Int("restarts", 1, "brokers that the rolling restart covers")
)

// TestScale prints the figures of docs/operate/sizing.md.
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
