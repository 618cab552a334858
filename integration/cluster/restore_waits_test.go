package cluster

import (
	"regexp"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/meta/topicrestore"
	"ottla/internal/meta/trash"
	"ottla/log/vfs"
)

// waitRig restores the topic "t". Its groups have their only coordinator on node 3.
type waitRig struct {
	mergeRig
	restore func()
	via     int // a host that stays up
}

func (r *waitRig) stop(host int) (release func()) {
	r.stopAll(host)
	r.via = (host + 1) % 3
	return func() { r.start(host, r.nodeConfig(host)) }
}

func (r *waitRig) restoreWith(rules ...vfs.Rule) (release func()) {
	r.faults.Set(rules...)
	r.restore()
	return func() { r.faults.Set() }
}

func (r *waitRig) restoreOnFullDisk() (release func()) {
	const writes = vfs.OpWrite | vfs.OpAllocate
	return r.restoreWith(vfs.Rule{Ops: writes, Glob: "ottla-trash-*/*.log", Err: syscall.ENOSPC},
		vfs.Rule{Ops: writes, Glob: "t-0/*.log", Err: syscall.ENOSPC})
}

func (r *waitRig) restoreWithoutRenames() (release func()) {
	return r.restoreWith(vfs.Rule{Ops: vfs.OpRename, Glob: "ottla-trash-*-0", Err: syscall.EACCES})
}

// restoreOnDyingNode stops the node that the restore writes to.
func (r *waitRig) restoreOnDyingNode() (release func()) {
	defer r.restoreOnFullDisk()()
	time.Sleep(10 * time.Second)
	host := 1 // a plain restore from the trash writes nothing
	if found := regexp.MustCompile(`/data(\d)/\S+ no space`).FindStringSubmatch(r.health(0)); found != nil {
		host = int(found[1][0] - '0')
	}
	return r.stop(host)
}

func TestHealthNamesWhatARestoreWaitsFor(t *testing.T) {
	const packs, restoring = "/store/backup/packs", `(being restored|taking the place of t|its restore has finished).*`
	for _, c := range []struct {
		obstacle string
		holdsUp  string // matches the kinds of restores
		cause    string
		begin    func(*waitRig) (release func())
	}{
		{"dead node", "trash/plain", "t-0 is offline", (*waitRig).restoreOnDyingNode},
		{"dead node", "backup|merge", restoring + "has no leader", (*waitRig).restoreOnDyingNode},
		{"dead node", "trash/replace", restoring + "has no leader", func(r *waitRig) func() {
			defer r.restoreWithoutRenames()() // it writes no record, so a full disk does not hold it up
			time.Sleep(10 * time.Second)
			return r.stop(1)
		}},
		{"full disk", "backup|merge", restoring + "no space left", (*waitRig).restoreOnFullDisk},
		{"dead coordinator", "backup|merge|replace", restoring + "coordinator", func(r *waitRig) func() {
			defer r.restore()
			return r.stop(2)
		}},
		{"open transaction", "merge", restoring + "open transaction", func(r *waitRig) func() {
			open := r.leaveTransactionOpen("t")
			r.restore()
			return func() { r.check(open.EndTransaction(r.t.Context(), kgo.TryAbort)) }
		}},
		{"failing store", "backup", restoring + "input/output error", func(r *waitRig) func() {
			return r.restoreWith(vfs.Rule{Ops: vfs.OpRead, Path: packs, Err: syscall.EIO})
		}},
		{"silent store", "backup", restoring + "file:///store", func(r *waitRig) func() {
			answers := make(chan struct{})
			r.restoreWith(vfs.Rule{Ops: vfs.OpRead, Path: packs, Before: func() { <-answers }})
			return func() { close(answers) }
		}},
		{"failing rename", "trash|merge|replace", "cannot rename.*permission denied", (*waitRig).restoreWithoutRenames},
	} {
		for _, from := range []string{"trash", "backup"} {
			for mode, how := range map[string]topicrestore.Displacement{"plain": {}, "merge": merging, "replace": replacing} {
				if !regexp.MustCompile(c.holdsUp).MatchString(from + "/" + mode) {
					continue
				}
				t.Run(c.obstacle+"/"+from+"/"+mode, func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) {
						r := prepareWait(t, from, how)
						release := c.begin(r)
						time.Sleep(45 * time.Second)
						waiting := r.health(r.via)
						release()
						matches(t, "health", waiting, c.cause)
						time.Sleep(40 * time.Second)
						r.awaitHealthy(0)
						same(t, "the first record", string(r.all.consumeAll(t, "t", 1)[0].Value), "old")
					})
				})
			}
		}
	}
}

func prepareWait(t *testing.T, from string, how topicrestore.Displacement) *waitRig {
	backup := prepareTopicRestoreRig(t, 3, "min.insync.replicas", "1")
	r := &waitRig{mergeRig: mergeRig{trashRig(backup)}}
	r.startVoters()
	r.createOn(0, "__consumer_offsets", 3)
	r.createOn(0, "t", 2)
	r.send("old")
	r.check(r.all.admin(t).CommitAllOffsets(t.Context(), "g", kadm.OffsetsList{{Topic: "t", At: 1}}.Offsets()))
	at := backup.moment()
	r.remove("t")
	id := r.entries()[0].ID
	r.restore = func() {
		_, err := r.request(trash.Request{Action: trash.Restore, ID: id, Displacement: how})
		r.check(err)
	}
	if from == "backup" {
		_, err := r.request(trash.Request{Action: trash.Purge, ID: id})
		r.check(err)
		r.restore = func() {
			_, err := backup.try(topicrestore.Request{Topic: "t", As: "t", At: at, Displacement: how})
			r.check(err)
		}
	}
	if how != (topicrestore.Displacement{}) {
		r.createOn(0, "t", 2)
		r.send("new")
	}
	return r
}
