//go:build tables

package tables

import (
	"bytes"
	"encoding/json"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"ottla/integration/process"
	"ottla/internal/storage/bucket"
)

// interruptSwap freezes the quorum's other nodes while the controller commits a table. Once the swap is in the
// controller's log, its outcome is unknown. Then resolve brings the nodes back. An election may decide the
// outcome either way, so the fault is repeated until the outcome is the wanted one.
func (c *cluster) interruptSwap(succeeds bool, resolve func(committer *process.Node)) {
	c.t.Helper()
	for range 8 {
		n := c.elect(c.controller(), 0)
		c.awaitCommit(n)
		key := c.duringUpload(n, metadataFile, func() { c.signal(syscall.SIGSTOP, c.others(n)...) })
		var proposed bool
		await(c.t, func() error {
			if proposed = c.inMetadataLog(n, key); proposed {
				return nil
			}
			return reports(n, commitFailing) // the controller may step down first
		})
		var added snapshot
		if proposed {
			added = c.snapshotAddedBy(key)
		}
		resolve(n)
		later := c.awaitRows(catalogOf(c.others(n)[0]), "ottla.t", added.Summary.Rows+1)
		succeeded := slices.Contains(later.Snapshots, added)
		if added.ID != 0 && succeeded == succeeds {
			return
		}
		c.t.Logf("repeating the fault: proposed %t, with rows %t, succeeded %t", proposed, added.ID != 0, succeeded)
		c.AwaitHealth()
	}
	c.t.Fatal("no swap has had the wanted outcome")
}

func (c *cluster) thawAfterFailure(committer *process.Node) {
	await(c.t, func() error { return reports(committer, commitFailing) })
	c.signal(syscall.SIGCONT, c.others(committer)...)
}

// thawAfterKill lets the other nodes find the swap in their sockets.
func (c *cluster) thawAfterKill(committer *process.Node) {
	committer.Kill()
	c.signal(syscall.SIGCONT, c.others(committer)...)
	c.Start(committer)
}

// killAll restarts the only node that has the swap after the others have elected a controller.
func (c *cluster) killAll(committer *process.Node) {
	for _, n := range c.Nodes {
		n.Kill()
	}
	others := c.others(committer)
	for _, n := range others {
		c.Start(n)
	}
	c.AwaitReady(others[0])
	c.Start(committer)
}

func (c *cluster) inMetadataLog(n *process.Node, text string) bool {
	files, err := filepath.Glob(filepath.Join(n.Data, "__cluster_metadata-0", "*"))
	need(c.t, err)
	return slices.ContainsFunc(files, func(file string) bool {
		content, err := os.ReadFile(file)
		return err == nil && bytes.Contains(content, []byte(text))
	})
}

// snapshotAddedBy returns the current snapshot of a metadata file, or zero if an earlier version has added it.
func (c *cluster) snapshotAddedBy(key string) snapshot {
	b, err := bucket.Open(c.store.Config(c.t.Name()))
	need(c.t, err)
	var m metadata
	need(c.t, b.List(patient(c.t), key, func(object bucket.Info) error {
		content, err := bucket.ReadAll(patient(c.t), b, object)
		if err != nil {
			return err
		}
		return json.Unmarshal(content, &m)
	}))
	version, _, _ := strings.Cut(path.Base(key), "-")
	if !strings.Contains(m.current().ManifestList, "/o"+strings.TrimLeft(version, "0")+"-") {
		return snapshot{}
	}
	return m.current()
}
