package node

import (
	"log/slog"

	"ottla/controller/image"
	"ottla/protocol"
)

// maxLostListed bounds the partitions that one log line names.
const maxLostListed = 20

// logLostPartitions returns a metadata subscriber that logs the partitions whose only complete copy
// is in a log directory that is gone. It reports a broker's partitions whenever that broker registers
// or its directories change.
func logLostPartitions(logger *slog.Logger) func(*image.Image, *image.Delta) {
	return func(img *image.Image, d *image.Delta) {
		changed := map[protocol.BrokerID]bool{}
		for _, c := range d.Brokers {
			if c.New != nil && (c.Old == nil || c.Old.Epoch != c.New.Epoch || len(c.Old.Dirs) != len(c.New.Dirs)) {
				changed[c.New.ID] = true
			}
		}
		if len(changed) == 0 {
			return
		}
		lost := lostPartitions(img)
		for _, b := range img.Brokers() {
			if names := lost[b.ID]; changed[b.ID] && len(names) > 0 {
				logger.Error("partitions are offline: their only complete copy is in a log directory that the broker "+
					"no longer has. Start the broker on that directory, or go on without it with "+
					"`ottla topic accept-loss TOPIC`, which first lists what would be lost",
					"broker", b.ID, "count", len(names), "partitions", names[:min(len(names), maxLostListed)])
			}
		}
	}
}

// lostPartitions lists those partitions by broker.
func lostPartitions(img *image.Image) map[protocol.BrokerID][]string {
	lost := map[protocol.BrokerID][]string{}
	for t := range img.Live().Topics() {
		for n := range t.Partitions {
			if id := t.Partitions[n].LostWith(img); id != protocol.NoBroker {
				lost[id] = append(lost[id], protocol.TopicPartition{Topic: t.Name, Partition: int32(n)}.String())
			}
		}
	}
	return lost
}
