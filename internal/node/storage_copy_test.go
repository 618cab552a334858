package node

import (
	"maps"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin/storageadmin"
	"ottla/internal/storage/prefix"
	"ottla/internal/storage/status"
	"ottla/protocol/memnet"
)

const movedStore = "file:///moved"

// startThree returns three nodes that have a tiered topic in liveStore.
func (c storageTestCluster) startThree() []*Node {
	nodes := []*Node{c.startTiered(), c.start(1, liveStore), c.start(2, liveStore)}
	time.Sleep(15 * time.Second)
	return nodes
}

// restartWith starts the nodes that have a URL at once, and lets them settle.
func (c storageTestCluster) restartWith(urls ...string) []*Node {
	nodes := make([]*Node, len(urls))
	var starting sync.WaitGroup
	for i, url := range urls {
		if url == "" {
			continue
		}
		starting.Go(func() {
			var err error
			if nodes[i], err = c.try(i, url); err != nil {
				c.Error(err)
			}
		})
	}
	if starting.Wait(); c.Failed() {
		c.FailNow()
	}
	time.Sleep(35 * time.Second)
	return nodes
}

func (c storageTestCluster) copyStore() { c.replaceFiles("/moved", c.files("/live")) }

func (c storageTestCluster) wantUnchanged(dir string, before map[string]string) {
	c.Helper()
	now := c.files(dir)
	maps.DeleteFunc(now, func(name, _ string) bool { return strings.HasPrefix(name, "probes/") })
	if !maps.Equal(now, before) {
		c.Errorf("%s has been written", dir)
	}
}

func (c storageTestCluster) reclaimWith(reclaim func(storageTestCluster, *kgo.Client) error) error {
	return c.withClient(func(cl *kgo.Client) error { return reclaim(c, cl) })
}

func plainly(c storageTestCluster, cl *kgo.Client) error {
	return storageadmin.ReclaimStorage(c.Context(), cl)
}

func acceptingLoss(c storageTestCluster, cl *kgo.Client) error {
	return storageadmin.AcceptStorageLoss(c.Context(), cl)
}

func TestABrokerThatAMoveHasLeftBehindWritesNothing(t *testing.T) {
	inStorageCluster(t, func(c storageTestCluster) {
		c.stopAll(c.startThree())
		c.copyStore()
		old := c.files("/live")

		nodes := c.restartWith(liveStore, movedStore, "")
		c.wantCause(c.storeError(nodes[0]), "brokers [2] see another copy")
		c.wantCause(c.storeError(nodes[1]), "brokers [1] see another copy")
		c.wantUnchanged("/moved", old)

		nodes[2] = c.restartWith("", "", movedStore)[2]
		c.wantWriters(nodes[1:]...)
		c.wantCause(c.storeError(nodes[0]), "write another copy")
		c.wantUnchanged("/live", old)
		c.check(c.withClient(func(cl *kgo.Client) error {
			verification, err := storageadmin.VerifyStorage(c.Context(), cl, "", false)
			if err == nil {
				c.wantCause(verification.Problems, "another copy")
			}
			return err
		}))
		c.wantCause(c.reclaimWith(acceptingLoss), "another copy")

		c.stop(nodes[0])
		c.wantUpload(c.restartWith(movedStore)[0])
	})
}

func TestABrokerThatAMoveHasLeftBehindWaitsWhileTheNewStoreIsDown(t *testing.T) {
	inStorageCluster(t, func(c storageTestCluster) {
		c.stopAll(c.startThree())
		c.copyStore()
		old := c.files("/live")
		c.wantWriters(c.restartWith(movedStore, movedStore)...)
		moved := c.files("/moved")
		c.check(c.fs.RemoveAll("/moved"))

		left := c.restartWith("", "", liveStore)[2]
		c.wantCause(c.storeError(left), "broker 1 is running, but has not confirmed")
		c.wantUnchanged("/live", old)

		c.replaceFiles("/moved", moved)
		time.Sleep(2 * time.Minute)
		c.wantCause(c.storeError(left), "write another copy")
		if n := left.storage.Store.Written(); n > 0 {
			c.Errorf("the refused broker has uploaded %d bytes, so it may keep its leaderships", n)
		}
	})
}

func TestARollingMoveWaitsForACompleteCopy(t *testing.T) {
	inStorageCluster(t, func(c storageTestCluster) {
		nodes := c.startThree()
		c.copyStore()
		copied := c.files("/moved")
		for i := range nodes {
			c.stop(nodes[i])
			nodes[i] = c.start(i, movedStore)
			time.Sleep(15 * time.Second)
			c.wantCause(c.storeError(nodes[i]), "not the cluster's object store")
		}
		c.wantUnchanged("/moved", copied)
		c.copyStore()
		time.Sleep(15 * time.Second)
		c.wantWriters(nodes...)
	})
}

func TestAnOutdatedCopyIsNotWritten(t *testing.T) {
	for _, inPlace := range []bool{false, true} {
		inStorageCluster(t, func(c storageTestCluster) {
			n := c.startTiered()
			early := c.files("/live")
			c.stop(n)
			dir := "/moved"
			if inPlace {
				dir = "/live"
			}
			c.replaceFiles(dir, early)
			n = c.restartWith("file://" + dir)[0]
			c.wantCause(c.storeError(n), "outdated or incomplete copy")
			c.wantCause(c.reclaimWith(plainly), "--accept-loss")
			c.wantUnchanged(dir, early)
			c.check(c.reclaimWith(acceptingLoss))
			c.wantUpload(n)
		})
	}
}

func TestAClusterDoesNotGoBackToTheStoreThatItHasLeft(t *testing.T) {
	inStorageCluster(t, func(c storageTestCluster) {
		c.stop(c.startTiered())
		c.copyStore()
		old := c.files("/live")
		n := c.start(0, movedStore)
		c.wantUpload(n)
		c.stop(n)
		c.wantCause(c.storeError(c.restartWith(liveStore)[0]), "outdated or incomplete copy")
		c.wantUnchanged("/live", old)
	})
}

func TestABrokerThatWasDownDuringAMoveDoesNotWriteTheOldStoreAlone(t *testing.T) {
	inStorageCluster(t, func(c storageTestCluster) {
		nodes := c.startWithRoles()
		c.stop(nodes[1])
		c.stop(nodes[0])
		old := c.files("/live")
		moved := c.startRoles(0)[0] // as if it had a new URL
		c.wantWriters(moved)
		time.Sleep(15 * time.Second)
		c.stop(moved)
		c.replaceFiles("/live", old)

		late := c.startRoles(1)[1]
		time.Sleep(35 * time.Second)
		c.wantCause(c.storeError(late), "no trace of the last run of broker 1")
		c.wantUnchanged("/live", old)
	})
}

func TestBrokersPutBackTheMarkersThatTheStoreHasLost(t *testing.T) {
	inStorageCluster(t, func(c storageTestCluster) {
		lose := func(dirs ...string) {
			for _, dir := range append(dirs, "id", "generations", "writers") {
				c.check(c.fs.RemoveAll("/live/" + dir))
			}
		}
		n := c.startTiered()
		lose()
		time.Sleep(70 * time.Second)
		c.wantUpload(n)
		if len(c.files("/live/writers")) != 1 {
			c.Error("the broker has not put its marker back")
		}

		c.stop(n)
		lose()
		twin := c
		twin.root, twin.network = "/twin", memnet.New()
		stranger := twin.start(0, liveStore)
		twin.wantCause(twin.createTiered(), "ottla cluster restore")
		twin.stop(stranger)
		n = c.start(0, liveStore)
		c.wantUpload(n)

		c.stop(n)
		lose("journal")
		n = c.restartWith(liveStore)[0]
		c.wantCause(c.storeError(n), "has lost its key id/")
		c.check(c.reclaimWith(plainly))
		c.wantUpload(n)
	})
}

func TestAnEmptiedStoreIsUsedOnlyAfterTheLossIsAccepted(t *testing.T) {
	inStorageCluster(t, func(c storageTestCluster) {
		nodes := c.startThree()
		c.check(c.fs.RemoveAll("/live"))
		c.check(c.fs.MkdirAll("/live"))
		time.Sleep(15 * time.Second)
		c.wantCause(c.reclaimWith(plainly), "--accept-loss")
		c.wantUnchanged("/live", map[string]string{})
		c.check(c.reclaimWith(acceptingLoss))
		c.wantWriters(nodes...)
	})
}

func TestACloneThatStartsBeforeTheNextHeartbeatLeavesTheStoreToTheOriginal(t *testing.T) {
	inStorageCluster(t, func(c storageTestCluster) {
		original := c.startTiered()
		twin := c
		twin.root, twin.network = "/twin", memnet.New()
		c.replaceFiles("/twin/data0", c.files("/data0"))
		clone := twin.start(0, liveStore)
		time.Sleep(10 * time.Second)
		twin.wantBehind(clone)
		twin.wantProduce("t", kerr.PolicyViolation)
		twin.wantCause(twin.reclaimWith(acceptingLoss), "a copy with the same cluster id")
		c.wantWriters(original)

		c.stop(original)
		began := time.Now()
		c.wantWriters(c.start(0, liveStore))
		if took := time.Since(began); took > 5*time.Second {
			c.Errorf("the start after a clean stop has taken %v", took)
		}
	})
}

func TestABrokerNoticesAClaimWithinTheFenceTime(t *testing.T) {
	inStorageCluster(t, func(c storageTestCluster) {
		n := c.startTiered()
		for g := prefix.Generation(1); g < 8; g += 2 {
			time.Sleep(time.Duration(g) * time.Second)
			_, err := prefix.Claim(c.Context(), n.storage.Store.Bucket, g, "restored")
			c.check(err)
			time.Sleep(prefix.FenceTime)
			c.wantProduce("t", kerr.PolicyViolation)
			c.ask(n, status.Reclaim)
		}
	})
}
