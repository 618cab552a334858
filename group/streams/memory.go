package streams

import "github.com/twmb/franz-go/pkg/kmsg"

// taskOffsetOverhead is the memory of one reported offset without its subtopology id, in bytes.
const taskOffsetOverhead = 64

func bytesOfTaskOffsets(offsets []kmsg.TaskOffset) (bytes int64) {
	for n := range offsets {
		bytes += int64(taskOffsetOverhead + len(offsets[n].SubtopologyID))
	}
	return bytes
}

// setTaskOffsets replaces one of a session's two lists of offsets.
func (gs *Groups) setTaskOffsets(list *[]kmsg.TaskOffset, offsets []kmsg.TaskOffset) {
	gs.taskOffsetBytes += bytesOfTaskOffsets(offsets) - bytesOfTaskOffsets(*list)
	*list = offsets
}

// TaskOffsetBytes estimates the memory of the offsets that members have reported. No record holds them.
func (gs *Groups) TaskOffsetBytes() int64 { return gs.taskOffsetBytes }

// TaskOffsetGrowth is the most that a heartbeat adds to TaskOffsetBytes.
func (gs *Groups) TaskOffsetGrowth(req *kmsg.StreamsGroupHeartbeatRequest) (bytes int64) {
	var offsets, endOffsets []kmsg.TaskOffset
	if l := gs.live[req.Group]; l != nil && l.sessions[req.MemberID] != nil {
		offsets, endOffsets = l.sessions[req.MemberID].offsets, l.sessions[req.MemberID].endOffsets
	}
	if req.TaskOffsets != nil {
		bytes += bytesOfTaskOffsets(req.TaskOffsets) - bytesOfTaskOffsets(offsets)
	}
	if req.TaskEndOffsets != nil {
		bytes += bytesOfTaskOffsets(req.TaskEndOffsets) - bytesOfTaskOffsets(endOffsets)
	}
	return max(bytes, 0)
}
