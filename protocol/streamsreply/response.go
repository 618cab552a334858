// Package streamsreply has what the coordinator of a streams group returns to the handler of a heartbeat.
package streamsreply

import "github.com/twmb/franz-go/pkg/kmsg"

// Response is a coordinator's response to a StreamsGroupHeartbeat, and the work that it leaves to the handler.
type Response struct {
	kmsg.StreamsGroupHeartbeatResponse
	// Missing are the internal topics to create on the sender's behalf. They are shared, and must not be modified.
	Missing []kmsg.CreateTopicsRequestTopic
}
