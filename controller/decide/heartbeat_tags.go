package decide

import (
	"encoding/binary"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/base/tagged"
)

// Brokers and controllers have their own properties files. These tagged fields
// carry the static configs that the other side needs. A node that does not know a tag ignores it.
const (
	// uncleanTag is an empty field of a heartbeat: the broker's properties have
	// unclean.leader.election.enable=true.
	uncleanTag = 10_001
	// compactTag is an empty field of a heartbeat: the log.cleanup.policy of the broker's properties
	// includes compact.
	compactTag = 10_003
	// cutOffTag is an empty field of a heartbeat: the broker cannot use the object store, although
	// other brokers can.
	cutOffTag = 10_004
	// Tag 10,005 of a heartbeat is the report of package fitness.

	// minISRTag is a field of a heartbeat: the min.insync.replicas of the broker's properties as a uvarint.
	minISRTag = 10_006

	// sessionTag is a field of the responses to heartbeats and registrations: the controller's
	// broker.session.timeout.ms as a uvarint.
	sessionTag = 10_000
)

// SetStaticUnclean marks a heartbeat of a broker whose properties allow unclean elections.
func SetStaticUnclean(req *kmsg.BrokerHeartbeatRequest) { req.UnknownTags.Set(uncleanTag, []byte{}) }

// StaticUnclean tells whether SetStaticUnclean marked the heartbeat.
func StaticUnclean(req *kmsg.BrokerHeartbeatRequest) bool {
	return tagged.Has(&req.UnknownTags, uncleanTag)
}

// SetStaticCompact marks a heartbeat of a broker whose properties make compaction the default.
func SetStaticCompact(req *kmsg.BrokerHeartbeatRequest) { req.UnknownTags.Set(compactTag, []byte{}) }

// StaticCompact tells whether SetStaticCompact marked the heartbeat.
func StaticCompact(req *kmsg.BrokerHeartbeatRequest) bool {
	return tagged.Has(&req.UnknownTags, compactTag)
}

// SetStaticMinISR adds min.insync.replicas to a heartbeat, if the broker's properties set it.
func SetStaticMinISR(req *kmsg.BrokerHeartbeatRequest, properties map[string]string) {
	if value := staticMinISR(properties); value > 0 {
		req.UnknownTags.Set(minISRTag, binary.AppendUvarint(nil, uint64(value)))
	}
}

// staticMinISRIn returns what SetStaticMinISR wrote, or 0.
func staticMinISRIn(req *kmsg.BrokerHeartbeatRequest) int {
	value, _ := binary.Uvarint(tagged.Value(&req.UnknownTags, minISRTag))
	return int(min(value, math.MaxInt32))
}

// SetCutOff marks a heartbeat of a broker that is cut off from the object store.
func SetCutOff(req *kmsg.BrokerHeartbeatRequest) { req.UnknownTags.Set(cutOffTag, []byte{}) }

// HasLoads tells whether TellLoads wrote to the heartbeat.
func HasLoads(req *kmsg.BrokerHeartbeatRequest) bool { return tagged.Has(&req.UnknownTags, loadsTag) }

// SetSessionTimeout tells a broker after how long a silence the controller fences it, if resp answers a
// registration or a heartbeat.
func SetSessionTimeout(resp kmsg.Response, session time.Duration) {
	if tags := sessionTags(resp); tags != nil {
		tags.Set(sessionTag, binary.AppendUvarint(nil, uint64(session.Milliseconds())))
	}
}

func sessionTags(resp kmsg.Response) *kmsg.Tags {
	switch resp := resp.(type) {
	case *kmsg.BrokerHeartbeatResponse:
		return &resp.UnknownTags
	case *kmsg.BrokerRegistrationResponse:
		return &resp.UnknownTags
	}
	return nil
}

// SessionTimeout is what SetSessionTimeout wrote, or zero if the controller did not say.
func SessionTimeout(resp kmsg.Response) (session time.Duration) {
	tags := sessionTags(resp)
	if tags == nil {
		return 0
	}
	tags.Each(func(tag uint32, b []byte) {
		if ms, n := binary.Uvarint(b); tag == sessionTag && n > 0 && ms <= math.MaxInt32 {
			session = time.Duration(ms) * time.Millisecond
		}
	})
	return session
}
