package replica

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/protocol"
)

// backupMirror is the log.Mirror.Name of a topic that is being restored from the backup. Such a log takes batches at
// their own offsets through a MirroredLeader, and has neither retention nor compaction. No mirror can have this name.
const backupMirror = "(the backup)"

// unlessRestoring returns p if it may serve clients. A consumer would take a partial topic for the whole, or give up a
// position beyond its end. The error is the one that all clients retry, in every kind of request.
func (p *Partition) unlessRestoring() (*Partition, error) {
	if p.log.Config().Mirror.Name == backupMirror {
		return nil, protocol.Errorf(kerr.NotLeaderForPartition, "%s is being restored from the backup, and serves no "+
			"client until that has finished; see `ottla cluster health`", p.log.TopicPartition())
	}
	return p, nil
}
