package sim

import (
	"bytes"
	"errors"
	"io/fs"
	"math"
	"path"
	"slices"
	"strconv"
	"strings"

	"ottla/controller/image"
	"ottla/log/checkpoint"
	"ottla/log/vfs"
	"ottla/protocol"
	"ottla/replica"
)

// rot is damage of a file at rest, which nobody is told of: the scrub has to find it, and the replica has to be fetched again. It meets one replica of a partition at a time, while all are in sync.
type rot struct {
	n       *node
	name    string
	sound   []byte // what the file was
	givenUp bool   // the cluster knows that the replica is damaged
}

// rot damages a replica of any partition. With min.insync.replicas 1 it might soon be the only one that may lead, and nobody could mend it; what is in memory alone the others may lose.
func (d *data) rot() {
	s := d.s
	t := d.topics[s.dice.IntN(len(d.topics))]
	l, n := t.logs[s.dice.IntN(t.partitions)], s.someone()
	p := l.newest()
	if n == nil || n.disk.sick || t.memory || t.minInSync < 2 || l.rot != nil || p == nil || p.Reassignment != nil || len(p.ISR) < max(2, len(p.Replicas)) || !slices.Contains(p.ISR, n.id) {
		return
	}
	if !s.onRegisteredDisks(p.ISR) {
		return
	}
	old, err := l.atRest(n)
	if err == nil && len(old) > 0 {
		err = l.damage(n, old[s.dice.IntN(len(old))])
	}
	s.fail(err)
}

// atRest is the segments of a node's replica that lie below its recovery point.
func (l *ledger) atRest(n *node) (names []string, err error) {
	points, err := checkpoint.ReadOffsets(n.disk.mem, "data", checkpoint.RecoveryPoints)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	point := points[protocol.TopicPartition{Topic: l.topic.name, Partition: l.partition}]
	if err != nil || point == 0 {
		return nil, err
	}
	dir := path.Join("data", l.String())
	list, err := n.disk.mem.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	for _, e := range list {
		name, isLog := strings.CutSuffix(e.Name(), ".log")
		if base, err := strconv.ParseInt(name, 10, 64); isLog && err == nil && protocol.Offset(base) <= point {
			names = append(names, path.Join(dir, e.Name()))
		}
	}
	return names[:max(0, len(names)-1)], nil // the point lies in the last one
}

// damage flips a bit of a file, cuts it short or removes it.
func (l *ledger) damage(n *node, name string) error {
	s, mem := l.s, n.disk.mem
	sound, err := vfs.ReadFile(mem, name, math.MaxInt64)
	if err != nil || len(sound) == 0 {
		return err
	}
	l.rot = &rot{n: n, name: name, sound: sound}
	l.scrub()
	s.cover.Damaged++
	at := s.dice.Int64N(int64(len(sound)))
	kind := s.dice.IntN(4)
	s.say("%s on %d is damaged at %d: %s", name, n.number, at, []string{"removed", "cut", "a bit", "a bit"}[kind])
	if kind == 0 {
		return mem.Remove(name)
	}
	f, err := mem.Open(name)
	if err != nil {
		return err
	}
	if kind == 1 {
		err = f.Truncate(at)
	} else {
		_, err = f.WriteAt([]byte{sound[at] ^ 1<<s.dice.IntN(8)}, at)
	}
	return errors.Join(err, f.Close())
}

// scrub has the node read all that it has, now and then until the replica is whole.
func (l *ledger) scrub() {
	s, r := l.s, l.rot
	s.after(s.about(s.data.plan.scrub), func() {
		if l.rot != r {
			return
		}
		if now, err := vfs.ReadFile(r.n.disk.mem, r.name, math.MaxInt64); err == nil && !r.givenUp && bytes.Equal(now, r.sound) {
			l.rot = nil // a power cut has undone the damage, or the redo log
			return
		}
		if r.n.up && s.now >= r.n.busyUntil {
			r.n.replicas.do(r.n.replicas.store.Scrub)
		}
		l.scrub()
	})
}

// mended takes note that the damaged replica is whole again: it was given up, and is in sync since. Or it is no replica any more.
func (l *ledger) mended(p *image.Partition) {
	if l.rot == nil {
		return
	}
	switch at := slices.Index(p.Replicas, l.rot.n.id); {
	case at < 0:
		l.rot = nil
	case p.Directories[at] == image.Lost:
		l.rot.givenUp = true
	case l.rot.givenUp && slices.Contains(p.ISR, l.rot.n.id):
		l.s.cover.Mended++
		l.rot = nil
	}
}

// rotten tells whether a node's replica is damaged.
func (l *ledger) rotten(n *node) bool { return l.rot != nil && l.rot.n == n }

// doubtful tells whether a node may still give away damaged records, as it does not know of the damage. Who reads them notices.
func (l *ledger) doubtful(n *node) bool {
	return l.rotten(n) && !slices.ContainsFunc(n.replicas.manager.Repairs(), func(r replica.Repair) bool {
		return r.Partition == protocol.TopicPartition{Topic: l.topic.name, Partition: l.partition}
	})
}
