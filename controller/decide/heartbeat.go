package decide

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/internal/base/tagged"
	"ottla/protocol"
)

// heartbeat decides key 63. A heartbeat that changes nothing writes nothing.
//
// A fenced broker comes into service once it has applied its own registration: then it has also applied what it is to lead. One that wants to stop hands over
// what it leads, and may go when it leads nothing and the others know.
func (d *decision) heartbeat(req *kmsg.BrokerHeartbeatRequest) (Outcome, error) {
	resp := req.ResponseKind().(*kmsg.BrokerHeartbeatResponse)
	if err := d.checkBrokerEpoch(req.BrokerID, req.BrokerEpoch); err != nil {
		resp.ErrorCode = protocol.ErrorCode(err)
		return d.outcome(resp, false)
	}
	b := d.view.Broker(protocol.BrokerID(req.BrokerID))
	if b.Fenced && d.replaced(b, req.OfflineLogDirs) {
		resp.ErrorCode = kerr.StaleBrokerEpoch.Code
		return d.outcome(resp, false)
	}
	d.noteStaticMinISR(b.ID, staticMinISRIn(req))
	resp.IsCaughtUp = req.CurrentMetadataOffset >= int64(b.Epoch)
	resp.IsFenced = b.Fenced
	switch {
	case req.WantShutdown:
		resp.ShouldShutdown = d.mayStop(b, req.WantFence)
		resp.IsFenced = b.Fenced || resp.ShouldShutdown
	case req.WantFence:
		if !b.Fenced {
			d.fence(b)
		}
		resp.IsFenced = true
	case b.Fenced && resp.IsCaughtUp:
		d.unfence(b)
		resp.IsFenced = false
	}
	if len(d.records) == 0 {
		d.loseDirectories(b, req.OfflineLogDirs)
	}
	if len(d.records) == 0 {
		d.noteCutOff(b, tagged.Has(&req.UnknownTags, cutOffTag))
	}
	return d.divisible(resp)
}

// noteCutOff records whether a broker is cut off from the object store. MoveLeadersAndShrinkISRs then moves its
// leaderships.
func (d *decision) noteCutOff(b *image.Broker, cutOff bool) {
	if cutOff == b.CutOff || d.view.MetadataLevel() < record.LevelOfCustody {
		return
	}
	k := b.Registration()
	k.CutOff = cutOff
	after, _ := d.view.Apply(d.At, d.view.Term(), []*record.Record{record.Of(k)})
	d.moveZone(d.view.Rack(b.ID), after)
	d.records = append(d.records, record.Of(k))
}

// replaced reports whether a broker's id has gone to another directory since it registered.
func (d *decision) replaced(b *image.Broker, offline [][16]byte) bool {
	bound, ok := d.view.Assigned(b.ID)
	return ok && !slices.Contains(b.Dirs, bound) && !slices.Contains(offline, [16]byte(bound))
}

// mayStop answers a broker that wants to stop, and moves what it leads. At once goes who is fenced, who insists, and who is the only broker: nobody could lead in
// its place, and it takes everything back when it returns.
func (d *decision) mayStop(b *image.Broker, insists bool) bool {
	switch {
	case b.Fenced, len(d.view.Brokers()) == 1:
		return true
	case insists, d.view.MetadataLevel() < 2: // there the others could not be told that it is to stop
		d.fence(b)
		return true
	case d.leadsAny(b.ID):
		d.shutDown(b)
		return false
	case b.InControlledShutdown && !d.sessions().HandoverApplied(b.ID):
		return false
	}
	d.fence(b)
	return true
}

// loseDirectories takes the log directories out of a registration that the broker has lost since (KIP-858), and moves what was led from them.
func (d *decision) loseDirectories(b *image.Broker, offline [][16]byte) {
	gone := func(id protocol.DirectoryID) bool { return slices.Contains(offline, [16]byte(id)) }
	if !slices.ContainsFunc(b.Dirs, gone) {
		return
	}
	left := slices.DeleteFunc(slices.Clone(b.Dirs), gone)
	k := b.Registration()
	k.Directories = nil
	for _, id := range left {
		k.Directories = append(k.Directories, id[:]...)
	}
	(&brokerChange{decision: d, broker: b.ID, leads: b.Active(), online: left, lostDirectory: true}).updatePartitions()
	d.records = append(d.records, record.Of(k))
}

// checkBrokerEpoch tells whether a call comes from the incarnation of the broker that is registered.
func (d *decision) checkBrokerEpoch(id int32, epoch int64) error {
	b := d.view.Broker(protocol.BrokerID(id))
	switch {
	case b == nil:
		return protocol.Errorf(kerr.BrokerIDNotRegistered, "No broker registration found for broker id %d", id)
	case int64(b.Epoch) != epoch:
		return protocol.Errorf(kerr.StaleBrokerEpoch, "Expected broker epoch %d, but got broker epoch %d", b.Epoch, epoch)
	}
	return nil
}

// Sessions is what the leader of the quorum knows of brokers and no record says.
type Sessions interface {
	// Alive reports whether a broker's registered incarnation has a session that it has renewed, or is presumed
	// alive because this controller became active too recently to have had a heartbeat.
	Alive(now time.Time, id protocol.BrokerID) bool
	// PresumesAnyAlive reports whether some unfenced broker is Alive only by that presumption.
	PresumesAnyAlive(now time.Time) bool
	// HandoverApplied reports whether the other unfenced brokers have applied the records that moved the
	// leaderships of a broker in controlled shutdown.
	HandoverApplied(id protocol.BrokerID) bool
	// Loads is what is known of a topic's partitions, by number; of those that are not in it nothing is.
	Loads(topic protocol.TopicID) []Load
	// Free is how many bytes a broker's disks have left; negative: not known.
	Free(id protocol.BrokerID) int64
}

func (d *decision) sessions() Sessions {
	if d.Sessions == nil {
		return strangers{}
	}
	return d.Sessions
}

// strangers is the knowledge of a leader that keeps no sessions: nobody is known to be alive, and nobody is waited for.
type strangers struct{}

func (strangers) Alive(time.Time, protocol.BrokerID) bool { return false }
func (strangers) PresumesAnyAlive(time.Time) bool         { return false }
func (strangers) HandoverApplied(protocol.BrokerID) bool  { return true }
func (strangers) Loads(protocol.TopicID) []Load           { return nil }
func (strangers) Free(protocol.BrokerID) int64            { return -1 }
