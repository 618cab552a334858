package decide

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/protocol"
)

// FromOldRelease reports whether req is the registration or the heartbeat of a node that is too old to run beside
// this build. client.Dial refuses to call such a node, which stops raft and replication. But a caller's Hello has no
// version, so the controller must refuse these requests too.
func FromOldRelease(req kmsg.Request, img *image.Image) (id int32, isOld bool) {
	tooLow := func(feature string, level int16) bool {
		return feature == record.Feature && level < record.LevelOfPreviousRelease
	}
	switch r := req.(type) {
	case *kmsg.BrokerRegistrationRequest:
		return r.BrokerID, slices.ContainsFunc(r.Features, func(f kmsg.BrokerRegistrationRequestFeature) bool {
			return tooLow(f.Name, f.MaxSupportedVersion)
		})
	case *kmsg.ControllerRegistrationRequest:
		return r.ControllerID, slices.ContainsFunc(r.Features, func(f kmsg.ControllerRegistrationRequestFeature) bool {
			return tooLow(f.Name, f.MaxSupportedVersion)
		})
	case *kmsg.BrokerHeartbeatRequest: // the broker has run on while the controllers were upgraded
		if b := img.Broker(protocol.BrokerID(r.BrokerID)); b != nil && int64(b.Epoch) == r.BrokerEpoch {
			levels, known := b.Features[record.Feature]
			return r.BrokerID, known && tooLow(record.Feature, levels.Max)
		}
	}
	return 0, false
}
