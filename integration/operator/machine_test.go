package operator

import (
	"context"
	"io"
	"io/fs"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"ottla"
	"ottla/log/vfs"
	"ottla/protocol/memnet"
)

const (
	dataDir   = "/data"
	storesDir = "/stores"
)

// machine is one host. It outlives the processes that run on it.
type machine struct {
	id         int32
	host       string
	disk       *vfs.Mem
	store      string // the directory that its --storage names
	join       []string
	properties map[string]string

	node    *ottla.Node // nil while it is down
	process *process
	failure error // why its last start has failed

	downSince time.Time
}

func (m *machine) address() string { return m.host + ":9092" }

func (m *machine) hasReplica(t *topic) bool { return len(files(m.disk, dataDir+"/"+t.name+"-0")) > 0 }

// process is what one run of a node reaches: its own disk, the stores below storesDir, and the network.
// After kill, nothing that the node does has an effect on the last two.
type process struct {
	vfs.NoMounts
	disk, stores vfs.FS
	network      *memnet.Network
	host         string

	killed  atomic.Bool
	mu      sync.Mutex
	sockets []io.Closer
}

func (p *process) kill() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.killed.Store(true)
	for _, s := range p.sockets {
		_ = s.Close() // most are closed already
	}
}

// track has kill close a socket.
func (p *process) track(s io.Closer, err error) error {
	if err != nil {
		return err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.killed.Load() {
		_ = s.Close()
		return net.ErrClosed
	}
	p.sockets = append(p.sockets, s)
	return nil
}

func (p *process) dial(ctx context.Context, network, address string) (net.Conn, error) {
	if p.killed.Load() {
		return nil, syscall.ENETDOWN
	}
	c, err := p.network.Host(p.host)(ctx, network, address)
	return c, p.track(c, err)
}

func (p *process) listen(_ context.Context, _, address string) (net.Listener, error) {
	l, err := p.network.Listen(address)
	return listener{l, p}, p.track(l, err)
}

type listener struct {
	net.Listener
	process *process
}

func (l listener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	return c, l.process.track(c, err)
}

// mount returns the file system of a path. A killed process finds its own disk there, which is discarded.
func (p *process) mount(name string) vfs.FS {
	if strings.HasPrefix(name, storesDir) && !p.killed.Load() {
		return p.stores
	}
	return p.disk
}

func (p *process) Create(name string) (vfs.File, error) { return p.mount(name).Create(name) }
func (p *process) Open(name string) (vfs.File, error)   { return p.mount(name).Open(name) }
func (p *process) OpenReadOnly(name string) (vfs.File, error) {
	return p.mount(name).OpenReadOnly(name)
}
func (p *process) Remove(name string) error                  { return p.mount(name).Remove(name) }
func (p *process) RemoveAll(name string) error               { return p.mount(name).RemoveAll(name) }
func (p *process) Rename(from, to string) error              { return p.mount(from).Rename(from, to) }
func (p *process) MkdirAll(dir string) error                 { return p.mount(dir).MkdirAll(dir) }
func (p *process) ReadDir(dir string) ([]fs.DirEntry, error) { return p.mount(dir).ReadDir(dir) }
func (p *process) Stat(name string) (fs.FileInfo, error)     { return p.mount(name).Stat(name) }
func (p *process) SyncDir(dir string) error                  { return p.mount(dir).SyncDir(dir) }
func (p *process) Lock(name string) (io.Closer, error)       { return p.mount(name).Lock(name) }
func (p *process) Space(dir string) (vfs.Space, error)       { return p.mount(dir).Space(dir) }
