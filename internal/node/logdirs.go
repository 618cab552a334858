package node

import (
	"errors"
	"fmt"
	"path/filepath"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/meta/trash"
	"ottla/log"
	"ottla/protocol"
	"ottla/protocol/handlers"
	"ottla/replica"
)

// logDirs shows the handlers the log directories, and the replicas that move between them.
type logDirs struct {
	store    *log.Store
	replicas *replica.Manager // nil on a controller-only node
	loads    func() map[protocol.TopicPartition][]byte
	cordoned func(dir string) bool
}

// Repairs lists the corrupt replicas.
func (l *logDirs) Repairs() (all []handlers.Repair) {
	if l.replicas == nil {
		return nil
	}
	for _, r := range l.replicas.Repairs() {
		if trash.IsHiddenName(r.Partition.Topic) {
			continue
		}
		all = append(all, handlers.Repair{
			Topic: r.Partition.Topic, Partition: r.Partition.Partition, Alone: r.Alone, Why: r.Why, Offline: r.Offline,
		})
	}
	return all
}

func (l *logDirs) LogDirs() []handlers.LogDir {
	var out []handlers.LogDir
	index, loads := map[protocol.DirectoryID]int{}, l.loads()
	for _, d := range l.store.Describe() {
		dir := handlers.LogDir{
			Path: absolute(d.Path), Err: d.Err, Total: d.Total, Free: d.Free, Cordoned: l.cordoned(d.Path),
		}
		for _, p := range d.Logs {
			dir.Partitions = append(dir.Partitions, handlers.LogDirPartition{
				TopicPartition: p.Partition, Size: p.Size, Load: loads[p.Partition],
			})
		}
		index[d.ID] = len(out)
		out = append(out, dir)
	}
	if l.replicas == nil {
		return out
	}
	for moving, to := range l.replicas.Moving() {
		if i, known := index[to]; known && out[i].Err == nil {
			size, lag := l.store.Moved(moving)
			out[i].Partitions = append(out[i].Partitions, handlers.LogDirPartition{
				TopicPartition: moving.TopicPartition(), Size: size, Future: true, Lag: lag,
			})
		}
	}
	return out
}

func (l *logDirs) Move(tp protocol.TopicPartition, dir string) error {
	for _, d := range l.store.Paths() {
		switch {
		case absolute(d.Path) != dir:
		case d.Err != nil:
			return fmt.Errorf("%w: log directory %s is offline", kerr.KafkaStorageError, dir)
		default:
			return l.replicas.MoveTo(tp, d.ID)
		}
	}
	return errors.Join(kerr.LogDirNotFound, fmt.Errorf("%s is not a log directory of this broker", dir))
}

// absolute is a path as Kafka's tools name it.
func absolute(name string) string {
	if abs, err := filepath.Abs(name); err == nil { // fails only if the working directory is gone
		return abs
	}
	return name
}
