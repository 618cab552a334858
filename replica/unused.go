package replica

import "ottla/protocol"

// Unused reports whether no request has used the partition since this broker began to lead it. If so,
// committed is a lower bound of its high watermark. Unlike Offsets, it does not load the log.
func (l *LeaderLog) Unused() (committed protocol.Offset, unused bool) {
	p := l.partition
	if p.begun.Load() {
		return 0, false
	}
	return max(protocol.Offset(p.highWatermark.Load()), p.log.CheckpointedHighWatermark()), true
}
