package operator

import (
	"bytes"
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing/synctest"
	"time"

	"ottla/log/vfs"
	"ottla/protocol"
)

// model is what the operator has been told, and what the history has done to the cluster.
type model struct {
	topics     []*topic // that clients see
	everyTopic []*topic // also the deleted ones
	namesGiven int
	values     int // how many records have been sent

	// What has vanished from the store since a flush and a verification have both last passed.
	objectsLost, markersLost bool
	// journalLost also ends with a flush, or when the background check has had its time.
	journalLost bool
	// momentsDamaged says that a range object has ever vanished. No repair brings it back for earlier moments.
	momentsDamaged bool
	// maySpare says that a recovery, an incomplete restore or a lost claim is a reason to keep unlisted objects.
	maySpare bool

	trashTime, backupRetention time.Duration
	backupOn                   bool
	moments                    []time.Time // that a command has reported and the backup must still have, oldest first
	flushedAt                  time.Time
	flushedMoment              time.Time // of the latest flush of this cluster, if the backup has been on since
}

type topicKind int

const (
	plain topicKind = iota
	tiered
	compacted // and tiered
	diskless
)

// topic has one partition. Its configs change, so steps ask the cluster for them.
type topic struct {
	id      protocol.TopicID
	name    string    // see rename
	kind    topicKind // when it was created
	records []*record // in the order in which they were sent
	// stranded says that the history has destroyed every replica that was in sync, and that the partition
	// has not been served since.
	stranded bool

	names       timeline[string]
	positions   timeline[positions]
	past        timeline[snapshot]
	deletedAt   time.Time
	restoredAt  time.Time // when `ottla topic restore` had filled it
	mayBePurged bool      // its time in the trash is over, or a recovery has missed that it was purged
}

// record has a value that no other has, and that is stored as it is. So a search of the files finds
// its copies, whatever their format.
type record struct {
	topic      *topic
	key, value string
	offset     int64 // -1 unless it was acknowledged
	superseded bool  // compaction may remove it

	sentAt, ackedAt time.Time
	trimmedAt       time.Time // zero unless a trim has removed it, and no loss of disks can have undone that

	// released names the command or the vanished object because of which the record may be gone. Its
	// offset stays taken.
	released string
	// forfeited names the recovery that may have dropped the record and freed its offset. It ends when
	// the record is read again.
	forfeited string

	flushed bool       // a flush has reported it to be in the store
	wounded bool       // an object that had it has vanished
	missed  []*machine // were down when it was acknowledged
}

func (r *record) String() string {
	return fmt.Sprintf("record %s at offset %d of %s", r.value, r.offset, r.topic.name)
}

// owed reports whether the cluster must have the record.
func (r *record) owed() bool {
	return r.offset >= 0 && r.released == "" && r.forfeited == "" && !r.superseded
}

func (t *topic) owed() []*record {
	return slices.DeleteFunc(slices.Clone(t.records), func(r *record) bool { return !r.owed() })
}

// release excuses the loss of the records below an offset.
func (t *topic) release(below int64, why string) {
	for _, r := range t.records {
		if r.offset < below {
			r.released = why
		}
	}
}

// forgetProgress is for a loss of disks, after which positions and the log start offset may be earlier ones.
func (t *topic) forgetProgress() {
	t.positions.set(nil)
	for _, r := range t.records {
		r.trimmedAt = time.Time{}
	}
}

// forgetRecentTrims is for a power cut. A log start offset is durable only after the next checkpoint.
func (h *history) forgetRecentTrims() {
	const checkpointInterval = 5 * time.Second
	for _, t := range h.everyTopic {
		for _, r := range t.records {
			if time.Since(r.trimmedAt) <= checkpointInterval {
				r.trimmedAt = time.Time{}
			}
		}
	}
}

func (r *record) forfeit(why string) { r.forfeited, r.flushed = why, false }

// claimOffset checks that no other record has the offset at which a value was acknowledged or read.
func (h *history) claimOffset(t *topic, offset int64, value string) {
	for _, r := range t.records {
		if r.offset == offset && r.value != value && r.forfeited == "" {
			h.fail(offsetsAreUnique, "%s was given the offset of %s", value, r)
		}
	}
}

// storeDamaged reports whether the history may have taken something from the store that a restore needs.
func (h *history) storeDamaged() bool { return h.objectsLost || h.markersLost || h.journalLost }

// files lists the files below a path, or the path itself if it is a file.
func files(disk vfs.FS, name string) (all []string) {
	if info, err := disk.Stat(name); err != nil {
		return nil
	} else if !info.IsDir() {
		return []string{name}
	}
	entries, _ := disk.ReadDir(name) // a node may have removed it meanwhile
	for _, e := range entries {
		all = append(all, files(disk, path.Join(name, e.Name()))...)
	}
	return all
}

const maxFileBytes = 64 << 20

var valuePattern = regexp.MustCompile(`<r\d+>`)

// valuesIn returns the values of the records that are in the files.
func valuesIn(disk vfs.FS, names []string) map[string]bool {
	found := map[string]bool{}
	for _, name := range names {
		content, _ := vfs.ReadFile(disk, name, maxFileBytes) // likewise
		for _, value := range valuePattern.FindAll(bytes.TrimRight(content, "\x00"), -1) {
			found[string(value)] = true
		}
	}
	return found
}

// objects lists the files below some directories of the store.
func (h *history) objects(dirs ...string) (all []string) {
	for _, dir := range dirs {
		all = append(all, files(h.stores, path.Join(h.store, dir))...)
	}
	return all
}

// copies returns the values that are in a shared object, or in a range object or a segment of t. A topic that was
// restored under another name has the same values, but is no copy: it compacts and expires by itself.
func (h *history) copies(t *topic) map[string]bool {
	synctest.Wait()
	found := valuesIn(h.stores, h.objects(fmt.Sprintf("objects/%x", t.id[:]), "shared"))
	for _, m := range h.machines {
		segments := slices.DeleteFunc(files(m.disk, path.Join(dataDir, t.name+"-0")), func(name string) bool {
			return !strings.HasSuffix(name, ".log")
		})
		maps.Copy(found, valuesIn(m.disk, segments))
	}
	return found
}

// keptValues adds to copies the values in segments that were set aside, which only an operator can read.
func (h *history) keptValues(t *topic) map[string]bool {
	found, prefix := h.copies(t), path.Join(dataDir, "ottla.aside."+t.id.String())
	for _, m := range h.machines {
		aside := slices.DeleteFunc(files(m.disk, dataDir), func(name string) bool {
			return !strings.HasPrefix(name, prefix) || !strings.HasSuffix(name, ".log")
		})
		maps.Copy(found, valuesIn(m.disk, aside))
	}
	return found
}

// destroy runs something that takes objects or disks away. It releases the records that have lost an object,
// and whose last copy it has taken.
func (h *history) destroy(why string, f func()) {
	before := map[*topic]map[string]bool{}
	for _, t := range h.keptTopics() {
		before[t] = h.keptValues(t)
	}
	f()
	for _, t := range h.keptTopics() {
		after := h.keptValues(t)
		for _, r := range t.records {
			if r.wounded && before[t][r.value] && !after[r.value] {
				r.released = why
				h.trace.count("last copies destroyed")
			}
		}
	}
}
