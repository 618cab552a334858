package api

import "ottla/internal/meta/mirror/state"

// MirroredTopicsTag is a tagged field of DescribeCluster. A request has a list of topics, and the answer a
// MirroredTopic for each that is mirrored and that the caller may describe. Asking is never a denial, so tools may
// ask on behalf of any user.
const MirroredTopicsTag = 10_035

// MirroredTopic is a topic that is not promoted.
type MirroredTopic struct {
	Topic  string      `json:"topic"`
	Mirror string      `json:"mirror"`
	State  state.Phase `json:"state"`
}
