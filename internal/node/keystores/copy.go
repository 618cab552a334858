package keystores

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"sync"

	"ottla/log/checkpoint"
	"ottla/log/vfs"
)

// localCopy is the node's file of dynamic configs. It also records which ones the node has accepted.
//
// Earlier releases stored such configs without applying them, so the metadata can name a store that the
// operator has since replaced in the properties. An upgrade must not bring that store back. A node with an
// empty directory cannot tell the two kinds apart, and applies all, as Kafka does.
type localCopy struct {
	fs    vfs.FS
	dir   string
	empty bool // the directory was not formatted at the start

	mu       sync.Mutex
	saved    map[string]string // the configs in force, as the file has them
	accepted map[string]string // the last value that has passed Check, for names that were not in saved
	pending  bool              // the file may also hold accepted
}

func openCopy(fsys vfs.FS, dir string) (*localCopy, error) {
	saved, pending, err := checkpoint.ReadTLSConfigs(fsys, dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%w; delete the file to start with the static TLS settings", err)
	}
	c := &localCopy{fs: fsys, dir: dir, saved: saved, accepted: map[string]string{}, pending: len(pending) > 0}
	maps.Copy(c.accepted, pending)
	_, err = fsys.Stat(path.Join(dir, checkpoint.MetaName))
	c.empty = errors.Is(err, fs.ErrNotExist)
	return c, nil
}

// applies reports whether a config in the metadata is one that the node acts on.
func (c *localCopy) applies(name, value string) bool { return c.empty || c.hasAccepted(name, value) }

func (c *localCopy) hasAccepted(name, value string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	_, saved := c.saved[name]
	last, accepted := c.accepted[name]
	return saved || accepted && last == value
}

func (c *localCopy) savedValue(name string) (string, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	value, ok := c.saved[name]
	return value, ok
}

// accept records configs before they are committed, so that a crash in between does not lose them.
func (c *localCopy) accept(configs map[string]string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	added := false
	for name, value := range configs {
		if _, saved := c.saved[name]; !saved {
			c.accepted[name], added = value, true
		}
	}
	if !added {
		return nil
	}
	c.pending = true
	return checkpoint.WriteTLSConfigs(c.fs, c.dir, c.saved, c.accepted)
}

// save records the configs in force.
func (c *localCopy) save(configs map[string]string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.pending && maps.Equal(configs, c.saved) {
		return nil
	}
	if err := checkpoint.WriteTLSConfigs(c.fs, c.dir, configs, nil); err != nil {
		return err
	}
	c.saved, c.pending = configs, false
	return nil
}
