package cluster

import (
	"errors"
	"io/fs"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla"
	"ottla/internal/admin"
	"ottla/internal/admin/clusteradmin"
	"ottla/internal/admin/storageadmin"
	"ottla/internal/meta/finding"
	"ottla/internal/storage/status"
	"ottla/log/vfs"
)

// mount is what one node finds at /store. With inode 0 it has no identity, like an S3 endpoint.
type mount struct {
	disk  vfs.FS
	inode uint64
}

// mountFS is a node's file system, in which /store can be mounted anew.
type mountFS struct {
	vfs.FS
	store atomic.Pointer[mount]
}

func (m *mountFS) at(name string) vfs.FS {
	if strings.HasPrefix(name, "/store") {
		return m.store.Load().disk
	}
	return m.FS
}

func (m *mountFS) Create(name string) (vfs.File, error)       { return m.at(name).Create(name) }
func (m *mountFS) OpenReadOnly(name string) (vfs.File, error) { return m.at(name).OpenReadOnly(name) }
func (m *mountFS) Remove(name string) error                   { return m.at(name).Remove(name) }
func (m *mountFS) Rename(from, to string) error               { return m.at(from).Rename(from, to) }
func (m *mountFS) MkdirAll(dir string) error                  { return m.at(dir).MkdirAll(dir) }
func (m *mountFS) ReadDir(dir string) ([]fs.DirEntry, error)  { return m.at(dir).ReadDir(dir) }
func (m *mountFS) SyncDir(dir string) error                   { return m.at(dir).SyncDir(dir) }

func (m *mountFS) Stat(name string) (fs.FileInfo, error) {
	info, err := m.at(name).Stat(name)
	if inode := m.store.Load().inode; err == nil && name == "/store" && inode != 0 {
		return infoWithInode{info, inode}, nil
	}
	return info, err
}

type infoWithInode struct {
	fs.FileInfo
	inode uint64
}

func (i infoWithInode) Sys() any { return &syscall.Stat_t{Ino: i.inode} }

// switchRig has the diskless topic t, and a producer that sends to node 0.
type switchRig struct {
	*disklessRig
	mounts   []mountFS
	producer *produceConn
}

func newSwitchRig(t *testing.T, nodes int, inode uint64) *switchRig {
	r := &switchRig{disklessRig: prepareDisklessRig(t, nodes), mounts: make([]mountFS, nodes)}
	for i := range r.mounts {
		r.mounts[i].FS = r.disk
	}
	r.mountOn(nodes, r.disk, inode)
	configure := r.configure
	r.configure = func(c *ottla.Config) {
		configure(c)
		c.FS = &r.mounts[slices.Index(r.addresses(), c.Listen)]
	}
	r.startVoters()
	r.createDiskless("t", 1)
	time.Sleep(32 * time.Second)
	r.producer = r.dialProducer()
	r.produce(nil)
	return r
}

// mountOn changes the store of the first nodes.
func (r *switchRig) mountOn(nodes int, disk vfs.FS, inode uint64) {
	for i := range nodes {
		r.mounts[i].store.Store(&mount{disk, inode})
	}
}

func (r *switchRig) produce(want error) {
	r.t.Helper()
	r.producer.send("t", -1)
	r.producer.expect(want)
}

// onCopy returns a rig for the files of a copy of the store.
func (r *switchRig) onCopy() *disklessRig {
	copied := &disklessRig{tableRig: &tableRig{mirrorSide: r.mirrorSide, disk: vfs.NewMem()}}
	copied.copyTree(r.disk, "/store")
	return copied
}

func (r *switchRig) refusals() (n int) {
	for _, answer := range r.askAll(status.Request{Op: status.Describe}) {
		if strings.Contains(answer.Broker.Store.Error, status.WrongStore) {
			n++
		}
	}
	return n
}

func (r *switchRig) expectIntact() {
	r.t.Helper()
	r.awaitHealthy(0)
	r.flushStore()
	verified, err := storageadmin.VerifyStorage(r.t.Context(), r.all.client(r.t), "", true)
	if r.check(err); len(verified.Problems) > 0 {
		r.t.Errorf("verify: %q", verified.Problems)
	}
}

func TestAMountThatSwitchesToACopyOfTheStoreIsNotWritten(t *testing.T) {
	for name, c := range map[string]struct {
		nodes, switched int
		outdate         func(*switchRig)
	}{
		"one of three":             {3, 1, func(*switchRig) {}},
		"all of three":             {3, 3, func(*switchRig) { time.Sleep(15 * time.Second) }},
		"alone, without a record":  {1, 1, func(r *switchRig) { r.produce(nil) }},
		"alone, a heartbeat short": {1, 1, func(*switchRig) { time.Sleep(10 * time.Second) }},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newSwitchRig(t, c.nodes, 1)
				copied := r.onCopy()
				before := copied.sharedObjects()
				c.outdate(r)
				r.mountOn(c.switched, copied.disk, 2)
				r.produce(kerr.KafkaStorageError)
				time.Sleep(40 * time.Second)
				same(t, "brokers that refuse the store", r.refusals(), c.switched)
				same(t, "the copy's shared objects", copied.sharedObjects(), before)

				r.mountOn(c.switched, r.disk, 1)
				time.Sleep(time.Minute)
				r.producer = r.dialProducer()
				r.produce(nil)
				r.expectIntact()
			})
		})
	}
}

func TestAStoreThatIsMountedAgainIsWrittenAgain(t *testing.T) {
	for _, c := range []struct{ nodes, remounted int }{{1, 1}, {3, 1}, {3, 3}} {
		synctest.Test(t, func(t *testing.T) {
			r := newSwitchRig(t, c.nodes, 1)
			r.mountOn(c.remounted, r.disk, 2)
			if c.remounted > 1 { // without a boot id, the brokers watch each other's journals first
				time.Sleep(40 * time.Second)
			}
			r.produce(nil)
			r.expectIntact()
		})
	}
}

func TestObjectsInAnotherCopyOfTheStoreAreCopiedBackBeforeATrim(t *testing.T) {
	for _, restart := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			r := newSwitchRig(t, 3, 0)
			copied := r.onCopy()
			r.mountOn(1, copied.disk, 0)
			r.produce(nil)
			r.askAll(status.Request{Op: status.Flush})
			await(t, 2*time.Minute, "the broker refuses the copy", func() bool { return r.refusals() == 1 })
			if restart {
				closeNode(t, r.nodes[0].Node)
			}
			r.mountOn(1, r.disk, 0)
			if restart {
				r.start(0, r.nodeConfig(0))
			}
			time.Sleep(3 * time.Minute)

			cl := r.all.client(t)
			verified, err := storageadmin.VerifyStorage(t.Context(), cl, "", false)
			r.check(err)
			matches(t, "verify", strings.Join(verified.Problems, "\n"), "^node 1: another copy.*Before any trim, copy")
			seeds := admin.Seeds{Addresses: r.addresses(), Options: []kgo.Opt{kgo.Dialer(r.network.Dial)}}
			findings, err := clusteradmin.AwaitHealthy(t.Context(), seeds, 5*time.Second)
			if !slices.ContainsFunc(findings, func(f finding.Finding) bool { return f.Message == verified.Problems[0] }) {
				t.Errorf("health: %+v, %v", findings, err)
			}
			_, err = storageadmin.PlanTrim(t.Context(), cl, "t", nil, admin.Position{Text: "end"})
			if _, refused := errors.AsType[*storageadmin.TrimLoss](err); !refused {
				t.Fatalf("the trim is not refused: %v", err)
			}

			r.copyMissing(copied.disk, "/store")
			time.Sleep(3 * time.Minute)
			r.expectIntact()
			r.producer.expectAllIn("t")
			_, err = storageadmin.PlanTrim(t.Context(), cl, "t", nil, admin.Position{Text: "end"})
			r.check(err)
		})
	}
}

// copyMissing adds the files of another disk that the store lacks.
func (r *switchRig) copyMissing(from vfs.FS, dir string) {
	entries, err := from.ReadDir(dir)
	r.check(errors.Join(err, r.disk.MkdirAll(dir)))
	for _, e := range entries {
		name := dir + "/" + e.Name()
		if e.IsDir() {
			r.copyMissing(from, name)
		} else if f, err := r.disk.Create(name); !errors.Is(err, fs.ErrExist) {
			r.check(err)
			data, readErr := vfs.ReadFile(from, name, 1<<30)
			_, err = f.WriteAt(data, 0)
			r.check(errors.Join(readErr, err, f.Close()))
		}
	}
}
