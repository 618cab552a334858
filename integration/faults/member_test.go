//go:build faults

package faults

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// memberCases are members of the quorum whose folders are not what the others think.
func memberCases() []fault {
	return []fault{
		{id: "D05", name: "a node comes back when the log no longer has what it missed", runs: 1, run: repeat(3, farBehind)},
		{id: "D06", name: "killed, or without power, while a snapshot is written or installed", needs: []need{loops, failpoints}, runs: 1, run: killedInSnapshots},
		{id: "D07", name: "a controller comes back with an empty disk", runs: 1, run: repeat(3, diskWiped)},
		{id: "C20", name: "a controller comes back with an old copy of its folder", runs: 1, run: repeat(3, oldCopy)},
		{id: "C21-cluster", name: "folders are swapped between nodes, or belong to another cluster", runs: 1, run: repeat(3, foldersSwapped)},
	}
}

// farBehind measures how long a node needs that has to install a snapshot.
func farBehind(c *cluster) {
	c.operate()
	active := c.active()
	n := c.any(c.except(active))
	c.kill(n)
	c.outgrow(active, 2)
	began := time.Now()
	c.heal()
	c.measured("ready_ms", time.Since(began))
	if !n.logged("installed metadata snapshot from the active controller") {
		c.Errorf("node %d was to install a snapshot\n%s", n.number, n.tail())
	}
}

// outgrow changes the metadata so much that so many snapshots are written. After the second the log is cut, and who was away before has to install one. What stays of it is little.
func (c *cluster) outgrow(via *node, snapshots int) {
	c.Helper()
	conn, err := dialRaw(via.kafka)
	c.must(err, "dial")
	defer conn.close()
	var topics []string
	for range 30 {
		topics = append(topics, c.name("large"))
		c.must(conn.create(topics[len(topics)-1], 1), "create")
	}
	for i := range 25 * snapshots { // of nearly 1 MB each; one is due after 20
		value := strings.TrimSuffix(strings.Repeat(fmt.Sprintf("%d:1,", 1000+i), 4500), ",")
		c.must(conn.setConfig("follower.replication.throttled.replicas", value, topics...), "large settings")
	}
	for _, topic := range topics {
		c.must(conn.delete(topic), "delete")
	}
}

// snapshotSteps are where a node ends that writes a snapshot, its own or the leader's; each run takes the next.
var snapshotSteps = []string{"tear:write:quorum/*checkpoint*", "kill:rename:quorum/*checkpoint*", "killafter:rename:quorum/*checkpoint*"}

// killedInSnapshots has a follower lose its power in the middle of writing a snapshot, and end in the middle of installing one.
func killedInSnapshots(r *rig) {
	first := r.rnd.IntN(len(snapshotSteps))
	for run := range r.runs {
		step := snapshotSteps[(first+run)%len(snapshotSteps)]
		c := r.clusterOnVolumes(3, "failpoint")
		c.operate()
		active := c.active()
		n := c.any(c.except(active))
		n.setFailpoints(step)
		c.outgrow(active, 1)
		c.must(n.waitExit(), "%s of its own snapshot", step)
		c.did("%s of node %d, and its power goes", step, n.number)
		n.volume.powerCut(n)
		c.outgrow(active, 2)
		n.env = append(n.env, "OTTLA_FAILPOINT="+step)
		c.must(n.launch(), "start")
		c.must(n.waitExit(), "%s of the leader's snapshot", step)
		c.did("%s of node %d", step, n.number)
		n.kill()
		n.env = n.env[:len(n.env)-1]
		c.start(n)
		c.end()
	}
}

// diskWiped starts a node with an empty disk and without its id. It gets a new one, and takes over the old one's vote.
func diskWiped(c *cluster) {
	c.operate()
	c.replaceDisk(c.any(c.except(c.active())))
}

// replaceDisk does what an operator does after the loss of a node's disk.
func (c *cluster) replaceDisk(n *node) {
	c.Helper()
	if n.running() {
		n.kill()
	}
	c.did("wipe the disk of node %d", n.number)
	c.must(os.RemoveAll(n.data), "wipe")
	c.wiped = true
	old := n.number
	n.number = int32(len(c.nodes)) + 1
	n.args = c.arguments(0)
	c.start(n)
	s, err := n.state()
	c.must(err, "state")
	if s.Node != n.number {
		c.Errorf("the node with an empty disk has the id %d; %d is the next that nobody has had", s.Node, n.number)
	}
	c.must(poll("another voter", func() bool { err = c.removeVoter(c.active(), old); return err == nil }), "remove voter %d: %v", old, err)
}

// oldCopy brings back a folder as it was before changes that its node has acknowledged. A leader that counts on them notices: the node may not go on, and has to say why.
func oldCopy(c *cluster) {
	c.operate()
	active := c.active()
	n := c.any(c.except(active))
	n.stop()
	old := filepath.Join(c.dir, c.name("old"))
	c.must(os.CopyFS(old, os.DirFS(n.data)), "copy")
	c.start(n)
	c.must(c.operators.waitAcked(50), "after the copy")
	n.kill()
	c.must(errors.Join(os.RemoveAll(n.data), os.Rename(old, n.data)), "bring back")
	c.did("bring back an old folder of node %d", n.number)
	c.refuses(n, "restored from an old copy")
	c.replaceDisk(n)
}

// foldersSwapped starts a node on what is not its own. It refuses, says why, and touches nothing; on its own folder it is what it was.
func foldersSwapped(c *cluster) {
	c.operate()
	n := c.nodes[1]
	n.stop()
	stranger := c.place(filepath.Join(c.dir, c.name("stranger")))
	stranger.args = []string{"--node-id", fmt.Sprint(n.number)}
	c.start(stranger)
	stranger.stop()
	another := filepath.Join(c.dir, c.name("copy"))
	c.must(os.CopyFS(another, os.DirFS(c.nodes[2].data)), "copy")
	own := n.data
	for dir, why := range map[string]string{another: "but the configured node id is", stranger.data: "is a node of another cluster"} {
		n.data = dir
		before := n.folder()
		c.did("start node %d on %s", n.number, filepath.Base(dir))
		c.refuses(n, why)
		c.unchanged(before, n.folder())
	}
	n.data = own
	c.start(n)
}

// refuses starts a node that has to end by itself, with a word about why.
func (c *cluster) refuses(n *node, why string) {
	c.Helper()
	c.must(n.launch(), "start")
	c.must(n.waitExit(), "node %d was to end", n.number)
	n.alive()
	if n.exitErr == nil || !n.logged(why) {
		c.Errorf("node %d has ended with %v, and was to say %q\n%s", n.number, n.exitErr, why, n.tail())
	}
}

// unchanged compares folders.
func (c *cluster) unchanged(before, after map[string]string) {
	c.Helper()
	for name := range after {
		if _, there := before[name]; !there {
			c.Errorf("a start that was refused has made %s", name)
		}
	}
	for name, content := range before {
		if after[name] != content {
			c.Errorf("a start that was refused has changed %s", name)
		}
	}
}
