package node

import (
	"encoding/json"
	"fmt"
	"maps"
	"path"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/storage/status"
	"ottla/protocol/memnet"
)

const liveStore = "file:///live"

func (c storageTestCluster) check(err error) {
	c.Helper()
	if err != nil {
		c.Fatal(err)
	}
}

// files returns the contents of the files below dir, by their relative names.
func (c storageTestCluster) files(dir string) map[string]string {
	entries, err := c.fs.ReadDir(dir)
	c.check(err)
	all := map[string]string{}
	for _, e := range entries {
		if e.IsDir() {
			for name, content := range c.files(path.Join(dir, e.Name())) {
				all[path.Join(e.Name(), name)] = content
			}
		} else if e.Name() != "ottla.ballast" {
			f, err := c.fs.OpenReadOnly(path.Join(dir, e.Name()))
			c.check(err)
			size, err := f.Size()
			c.check(err)
			b := make([]byte, size)
			if size > 0 {
				_, err = f.ReadAt(b, 0)
				c.check(err)
			}
			c.check(f.Close())
			all[e.Name()] = string(b)
		}
	}
	return all
}

func (c storageTestCluster) replaceFiles(dir string, files map[string]string) {
	c.check(c.fs.RemoveAll(dir))
	for name, content := range files {
		c.check(c.fs.MkdirAll(path.Dir(path.Join(dir, name))))
		f, err := c.fs.Create(path.Join(dir, name))
		c.check(err)
		_, err = f.WriteAt([]byte(content), 0)
		c.check(err)
		c.check(f.Close())
	}
}

func (c storageTestCluster) ask(n *Node, op status.Op) (resp status.Response) {
	request, err := json.Marshal(status.Request{Op: op})
	c.check(err)
	done := make(chan error, 1)
	n.storage.Service.Ask(nil, request, true, func(answer []byte, err error) {
		if err == nil {
			err = json.Unmarshal(answer, &resp)
		}
		done <- err
	})
	c.check(<-done)
	return resp
}

// upload produces a record to the tiered topic, and returns why it could not be uploaded, or "".
func (c storageTestCluster) upload(n *Node) string {
	cl, err := kgo.NewClient(kgo.SeedBrokers(lagHost(0)+":9092"), kgo.Dialer(c.network.Dial))
	c.check(err)
	defer cl.Close()
	c.check(cl.ProduceSync(c.Context(), &kgo.Record{Topic: "t", Value: []byte(time.Now().String())}).FirstErr())
	flushed := c.ask(n, status.Flush).Flushed
	time.Sleep(15 * time.Second) // for the journal
	if len(flushed) != 1 || flushed[0].TieredEnd != flushed[0].HighWatermark {
		return fmt.Sprintf("%+v", flushed)
	}
	return ""
}

func (c storageTestCluster) wantUpload(n *Node) {
	c.Helper()
	if why := c.upload(n) + c.ask(n, status.Describe).Broker.Store.Error; why != "" {
		c.Fatal(why)
	}
}

func (c storageTestCluster) wantBehind(n *Node) {
	c.Helper()
	time.Sleep(5 * time.Second)
	refusal := c.ask(n, status.Describe).Broker.Store.Error
	c.wantCause(refusal, "the store is newer")
	c.wantCause(refusal, "ottla cluster restore")
}

func (c storageTestCluster) startTiered() *Node {
	n := c.start(0, liveStore)
	if refusal := c.createTiered(); refusal != "" {
		c.Fatal(refusal)
	}
	c.wantUpload(n)
	return n
}

func TestABackupNeitherWritesNorDeletesInANewerStore(t *testing.T) {
	inStorageCluster(t, func(c storageTestCluster) {
		c.stop(c.startTiered())
		backup, storeCopy := c.files("/data0"), c.files("/live")
		n := c.start(0, liveStore)
		c.wantUpload(n)
		c.stop(n)
		newer := c.files("/live")

		c.replaceFiles("/data0", backup)
		for range 3 { // so that its offsets and epochs pass the store's
			n = c.start(0, liveStore)
			c.wantBehind(n)
			c.stop(n)
		}
		n = c.start(0, liveStore)
		c.wantBehind(n)
		c.wantProduce("t", kerr.PolicyViolation)
		c.start(1, liveStore) // has no memory of its own
		time.Sleep(2 * time.Minute)
		c.stop(n)
		if !maps.Equal(c.files("/live"), newer) {
			c.Error("the backup has changed the store")
		}

		c.replaceFiles("/then", storeCopy)
		c.replaceFiles("/other/data0", backup)
		c.root, c.network = "/other", memnet.New()
		c.wantUpload(c.start(0, "file:///then"))
	})
}

func TestABackupFromBeforeTheAdoptionDoesNotAdoptTheStore(t *testing.T) {
	inStorageCluster(t, func(c storageTestCluster) {
		c.stop(c.start(0, ""))
		backup := c.files("/data0")
		c.stop(c.startTiered())
		c.replaceFiles("/data0", backup)
		c.wantBehind(c.start(0, liveStore))
		c.wantCause(c.createTiered(), "the store is newer")
	})
}

func TestASnapshotOfARunningNodeLeavesItTheStore(t *testing.T) {
	inStorageCluster(t, func(c storageTestCluster) {
		original := c.startTiered()
		twin := c
		twin.root, twin.network = "/twin", memnet.New()
		c.replaceFiles("/twin/data0", c.files("/data0"))
		time.Sleep(15 * time.Second)
		for range 2 {
			n := twin.start(0, liveStore)
			twin.wantBehind(n)
			time.Sleep(70 * time.Second)
			c.wantUpload(original)
			twin.stop(n)
		}
	})
}

func TestRestartsAndEmptiedBrokersAreNotTakenForBackups(t *testing.T) {
	inStorageCluster(t, func(c storageTestCluster) {
		c.stop(c.startTiered())
		c.check(c.fs.Rename("/live", "/away"))
		for range 2 {
			n := c.start(0, liveStore)
			time.Sleep(5 * time.Second)
			c.stop(n)
		}
		c.check(c.fs.Rename("/away", "/live"))
		nodes := []*Node{c.start(0, liveStore), c.start(1, liveStore), c.start(2, liveStore)}
		time.Sleep(20 * time.Second)
		c.stop(nodes[2])
		c.check(c.fs.RemoveAll("/data2"))
		nodes[2] = c.start(2, liveStore)
		time.Sleep(5 * time.Second)
		for _, n := range nodes {
			_, err := n.storage.Store.Confirm(c.Context())
			c.check(err)
		}
		if markers := c.files("/live/writers"); len(markers) > 4 {
			c.Errorf("the markers of ended processes stay: %v", markers)
		}
	})
}

// Otherwise the metadata would forget that process, and all brokers would take its marker for a copy's.
func TestRunningBrokersRemoveTheMarkerOfOneThatCrashesAtEachStart(t *testing.T) {
	inStorageCluster(t, func(c storageTestCluster) {
		c.startTiered()
		n := c.start(1, liveStore)
		time.Sleep(5 * time.Second)
		c.stop(n)
		c.check(c.fs.Rename("/live", "/away"))
		c.stop(c.start(1, liveStore))
		c.check(c.fs.Rename("/away", "/live"))
		time.Sleep(90 * time.Second)
		if markers := c.files("/live/writers"); len(markers) != 1 {
			c.Errorf("the markers are %v", markers)
		}
	})
}

func TestARepeatedClaimOverwritesNoObject(t *testing.T) {
	inStorageCluster(t, func(c storageTestCluster) {
		c.stop(c.startTiered())
		backup := c.files("/data0")
		for range 2 {
			c.replaceFiles("/data0", backup)
			c.check(c.fs.RemoveAll("/live/writers"))
			c.check(c.fs.RemoveAll("/live/journal"))
			n := c.start(0, liveStore)
			c.wantUpload(n)
			c.stop(n)
		}
		objects := 0
		for name := range c.files("/live/objects") {
			if strings.HasSuffix(name, ".range") {
				objects++
			}
		}
		if objects != 3 {
			c.Errorf("three uploads have left %d objects", objects)
		}
	})
}
