package decide

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/protocol"
)

// keyJoin is protocol/peer.KeyJoin.
const keyJoin = 10_003

// JoinRequest asks for a node id (protocol/peer.Join): ID, or the smallest that nobody has had if that is NoBroker, for Directory. It is decided where it arrives and never encoded.
type JoinRequest struct{ protocol.Node }

// JoinResponse is what comes of it.
type JoinResponse struct {
	ID  protocol.BrokerID
	Err error // DUPLICATE_BROKER_REGISTRATION: the id is another directory's
}

var (
	_ kmsg.Request  = (*JoinRequest)(nil)
	_ kmsg.Response = (*JoinResponse)(nil)
)

func (*JoinRequest) Key() int16                  { return keyJoin }
func (*JoinRequest) MaxVersion() int16           { return 0 }
func (*JoinRequest) SetVersion(int16)            {}
func (*JoinRequest) GetVersion() int16           { return 0 }
func (*JoinRequest) IsFlexible() bool            { return false }
func (*JoinRequest) AppendTo(b []byte) []byte    { return b }
func (*JoinRequest) ReadFrom([]byte) error       { return kerr.UnsupportedVersion }
func (*JoinRequest) ResponseKind() kmsg.Response { return new(JoinResponse) }
func (*JoinResponse) Key() int16                 { return keyJoin }
func (*JoinResponse) MaxVersion() int16          { return 0 }
func (*JoinResponse) SetVersion(int16)           {}
func (*JoinResponse) GetVersion() int16          { return 0 }
func (*JoinResponse) IsFlexible() bool           { return false }
func (*JoinResponse) AppendTo(b []byte) []byte   { return b }
func (*JoinResponse) ReadFrom([]byte) error      { return kerr.UnsupportedVersion }
func (*JoinResponse) RequestKind() kmsg.Request  { return new(JoinRequest) }

// join binds a node id to a directory. A directory that has an id keeps it. A node that asks for the
// id of another directory gets it once that directory's process has stopped: its disk was replaced,
// or the disk that was replaced is back. The registrations that follow bring another raft id and other
// log directories, so the node inherits neither the vote nor the standing of any replica.
func (d *decision) join(req *JoinRequest) (Outcome, error) {
	if reserved(req.Directory) || req.ID < protocol.NoBroker {
		return Outcome{}, kerr.InvalidRequest
	}
	level := d.view.MetadataLevel()
	if level < 2 {
		return Outcome{}, protocol.Errorf(kerr.UnsupportedVersion,
			"Nodes cannot join while the cluster is at level %d of %s. Upgrade the existing nodes first.",
			level, record.Feature)
	}
	id, bound := d.boundTo(req.Directory)
	switch {
	case bound && req.ID != protocol.NoBroker && req.ID != id:
		return d.outcome(&JoinResponse{Err: protocol.Errorf(kerr.DuplicateBrokerRegistration,
			"Directory %v belongs to node %d and cannot join as node %d. Start the node with its original id.",
			req.Directory, id, req.ID)}, false)
	case bound && d.checkAssigned(id, []protocol.DirectoryID{req.Directory}) == nil:
		return d.outcome(&JoinResponse{ID: id}, false)
	case bound: // it is still registered, but another directory has taken the id since
	case req.ID == protocol.NoBroker:
		id = d.unusedID()
	default:
		id = req.ID
	}
	if err := d.checkReplaceable(id, req.Node); err != nil {
		return d.outcome(&JoinResponse{Err: err}, false)
	}
	d.records = append(d.records, record.Of(&record.NodeAssignment{NodeId: int32(id), DirectoryId: req.Directory[:]}))
	return d.outcome(&JoinResponse{ID: id}, false)
}

// checkReplaceable refuses to give an id to a node while a process with another directory may be
// running under it, or if the node lacks the controller role that the id is registered with.
func (d *decision) checkReplaceable(id protocol.BrokerID, by protocol.Node) error {
	b, c := d.view.Broker(id), d.view.Controller(id)
	var holder protocol.DirectoryID
	switch {
	case c != nil && c.Directory != by.Directory && d.Responds != nil && d.Responds(c.RaftID):
		holder = c.Directory
	case b != nil && !slices.Contains(b.Dirs, by.Directory) && d.mayBeRunning(b):
		if len(b.Dirs) > 0 {
			holder = b.Dirs[0]
		}
	case c != nil && by.Roles == protocol.RoleBroker:
		return protocol.Errorf(kerr.DuplicateBrokerRegistration,
			"Node id %d belongs to a controller, but this node is only a broker. "+
				"Give it the controller role too, or unregister node %d first.", id, id)
	default:
		return nil
	}
	return protocol.Errorf(kerr.DuplicateBrokerRegistration,
		"Node id %d belongs to directory %v, whose node is running. "+
			"Stop that node if this one replaces it, or start this one with another node id.", id, holder)
}

// mayBeRunning reports whether a broker has a session or is yet to be fenced. An earlier process of the
// active controller's own node is never fenced.
func (d *decision) mayBeRunning(b *image.Broker) bool {
	return d.holds(b) || !b.Fenced && b.ID != d.view.ControllerID()
}

func (d *decision) boundTo(directory protocol.DirectoryID) (protocol.BrokerID, bool) {
	if id, ok := d.view.AssignedTo(directory); ok {
		return id, true
	}
	for _, c := range d.view.Controllers() {
		if c.Directory == directory {
			return c.ID, true
		}
	}
	for _, b := range d.view.Brokers() {
		if len(b.Dirs) > 0 && b.Dirs[0] == directory {
			return b.ID, true
		}
	}
	return protocol.NoBroker, false
}

// checkAssigned refuses a node with other directories than the one that its id is bound to: a disk that was replaced, or a copy of another node's settings.
func (d *decision) checkAssigned(id protocol.BrokerID, directories []protocol.DirectoryID) error {
	if bound, ok := d.view.Assigned(id); ok && !slices.Contains(directories, bound) {
		return protocol.Errorf(kerr.DuplicateBrokerRegistration, "Node id %d belongs to directory %v.", id, bound)
	}
	return nil
}

// unusedID is the smallest id from 1 on that nobody has had.
func (d *decision) unusedID() protocol.BrokerID {
	for id := protocol.BrokerID(1); ; id++ {
		if _, bound := d.view.Assigned(id); !bound && d.view.Broker(id) == nil && d.view.Controller(id) == nil {
			return id
		}
	}
}

// retire keeps the id of a node that is unregistered from being given away, if it has joined before there were assignments.
func (d *decision) retire(id protocol.BrokerID, directory protocol.DirectoryID) {
	if _, bound := d.view.Assigned(id); !bound && d.view.MetadataLevel() >= 2 {
		d.records = append(d.records, record.Of(&record.NodeAssignment{NodeId: int32(id), DirectoryId: directory[:]}))
	}
}
