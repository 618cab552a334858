package operator

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"testing/synctest"
	"time"

	"ottla/log/vfs"
)

// moveStore follows "Moving to a bucket". In a cluster, one node may keep the old URL.
func (h *history) moveStore(*topic) {
	h.stop(h.machines...)
	h.deleteFormerStore()
	h.moves++
	h.formerStore, h.store = h.store, fmt.Sprint(storesDir, "/", h.moves)
	h.say("cp -r %s %s", h.formerStore, h.store)
	for _, name := range files(h.stores, h.formerStore) {
		h.must(copyFile(h.stores, name, h.store+strings.TrimPrefix(name, h.formerStore)))
	}
	for _, m := range h.machines {
		m.store = h.store
	}
	if len(h.machines) > 1 && h.chance(50) {
		h.trace.count("node left on the former URL")
		pick(h, h.machines...).store = h.formerStore
	}
	h.start(h.machines...)
}

func copyFile(disk vfs.FS, from, to string) error {
	content, err := vfs.ReadFile(disk, from, maxFileBytes)
	if err = errors.Join(err, disk.MkdirAll(path.Dir(to))); err != nil {
		return err
	}
	f, err := disk.Create(to)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(content, 0)
	return errors.Join(err, f.Close())
}

// returnToFormerStore restarts one node, or all, with the settings from before the move.
func (h *history) returnToFormerStore(t *topic) {
	if !h.awaitReplicas() || !h.flush() { // so that the copies differ
		return
	}
	machines := pick(h, h.machines, []*machine{h.victim(t)})
	h.stop(machines...)
	for _, m := range machines {
		m.store = h.formerStore
	}
	h.start(machines...)
}

func (h *history) deleteFormerStore() {
	if h.formerStore != "" {
		h.say("rm -r %s", h.formerStore)
		h.must(h.stores.RemoveAll(h.formerStore))
		h.formerStore = ""
	}
}

// checkToDeletion is how long a broker may take from finding an object intact to deleting its own copy. No
// broker can know that the object has vanished in between, so such a copy counts as gone with the object.
const checkToDeletion = 2 * time.Second

// lose removes one or all of the objects below some directories of the store. It reports whether there were any.
func (h *history) lose(onlyOne bool, dirs ...string) bool {
	synctest.Wait()
	names := h.objects(dirs...)
	if len(names) == 0 {
		return false
	}
	if onlyOne {
		names = []string{pick(h, names...)}
		h.say("rm %s", names[0])
	} else {
		h.say("rm -r %s/{%s}", h.store, strings.Join(dirs, ","))
	}
	h.destroy("its last object has vanished", func() {
		values := valuesIn(h.stores, names)
		for _, t := range h.everyTopic {
			for _, r := range t.records {
				r.wounded = r.wounded || (values[r.value] && !strings.HasPrefix(dirs[0], "journal"))
			}
			for _, s := range t.past {
				for i := range s.value.records {
					r := &s.value.records[i]
					r.wounded = r.wounded || (values[r.value] && dirs[0] == "objects")
				}
			}
		}
		for _, name := range names {
			h.must(h.stores.Remove(name))
		}
		if dirs[0] == "objects" {
			time.Sleep(checkToDeletion)
		}
	})
	h.disturbedAt = time.Now()
	return true
}

func (h *history) loseRecordObjects(dir string) {
	if h.lose(h.chance(60), dir) {
		h.objectsLost = true
		h.momentsDamaged = h.momentsDamaged || dir == "objects"
		h.forfeitStranded()
		if h.chance(40) { // before another command comes across the loss
			h.awaitBackgroundCheck()
		}
	}
}

func (h *history) loseJournal(*topic) {
	if h.lose(h.chance(25), pick(h, "journal", "journal/brokers", "journal/images", "journal/tails")) {
		h.journalLost = true
		h.forfeitStranded()
	}
}

func (h *history) loseMarkers(*topic) {
	dirs := pick(h, []string{"id"}, []string{"generations"}, []string{"id", "generations"})
	h.markersLost = h.lose(false, dirs...) || h.markersLost
	h.maySpare = h.maySpare || slices.Contains(dirs, "generations")
}
