package node

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/storage/prefix"
	"ottla/log/vfs"
	"ottla/protocol/memnet"
)

// The nodes of a storageTestCluster share one file system, so that they can share a directory store.
type storageTestCluster struct {
	*testing.T
	network *memnet.Network
	fs      *vfs.Mem
	root    string // of the data directories

	properties map[string]string
}

func inStorageCluster(t *testing.T, test func(c storageTestCluster)) {
	synctest.Test(t, func(t *testing.T) { test(storageTestCluster{t, memnet.New(), vfs.NewMem(), "", nil}) })
}

func (c storageTestCluster) try(i int, url string) (*Node, error) {
	var join []string
	if i > 0 {
		join = []string{lagHost(0) + ":9092"}
	}
	n, err := Start(c.Context(), Config{
		Data: fmt.Sprintf("%s/data%d", c.root, i), FS: c.fs, Listen: lagHost(i) + ":9092", Join: join, Storage: url,
		Secret: strings.Repeat("secret", 8), Logger: slog.New(slog.DiscardHandler), DialFunc: c.network.Host(lagHost(i)),
		ListenFunc: func(_ context.Context, _, address string) (net.Listener, error) { return c.network.Listen(address) },
		Properties: c.properties,
	})
	if err == nil {
		c.Cleanup(func() { c.stop(n) })
	}
	return n, err
}

func (c storageTestCluster) start(i int, url string) *Node {
	c.Helper()
	n, err := c.try(i, url)
	if err != nil {
		c.Fatal(err)
	}
	return n
}

func (c storageTestCluster) stop(n *Node) {
	if err := n.Close(context.Background()); err != nil {
		c.Error(err)
	}
}

// createTiered returns the message with which the topic is refused, or "".
func (c storageTestCluster) createTiered() string {
	return c.createWith("remote.storage.enable", "true")
}

func (c storageTestCluster) createWith(name, value string) (refusal string) {
	cl, err := kgo.NewClient(kgo.SeedBrokers(lagHost(0)+":9092"), kgo.Dialer(c.network.Dial))
	if err != nil {
		c.Fatal(err)
	}
	defer cl.Close()
	configs := map[string]*string{name: &value}
	if resp, err := kadm.NewClient(cl).CreateTopic(c.Context(), 1, 1, configs, "t"); err != nil {
		return fmt.Sprint(err, resp.ErrMessage)
	}
	return ""
}

func (c storageTestCluster) wantCause(got any, want string) {
	c.Helper()
	if !strings.Contains(fmt.Sprint(got), want) {
		c.Errorf("got %q, want the cause %q", got, want)
	}
}

func TestANodeWithoutTieredTopicsLeavesNoTraceOfAStore(t *testing.T) {
	inStorageCluster(t, func(c storageTestCluster) {
		n := c.start(0, "")
		time.Sleep(time.Minute)
		for _, name := range []string{"ottla.objects", "ottla.store", "ottla.progress"} {
			if _, err := c.fs.Stat("/data0/" + name); !errors.Is(err, fs.ErrNotExist) {
				c.Errorf("%s: %v", name, err)
			}
		}
		if n.storage.Uploads.Started() || n.storage.Journal.Started() {
			c.Error("tiered storage has goroutines")
		}
	})
}

func TestTieringIsRefusedUntilAllBrokersSeeOneStore(t *testing.T) {
	inStorageCluster(t, func(c storageTestCluster) {
		c.start(0, "file:///shared")
		time.Sleep(5 * time.Second)
		second := c.start(1, "file:///other")
		c.wantCause(c.createTiered(), "ottla.storage.url")

		c.stop(second)
		time.Sleep(time.Minute)
		c.wantCause(c.createTiered(), "broker 2 is down")

		c.start(1, "file:///shared")
		if refusal := c.createTiered(); refusal != "" {
			c.Fatal(refusal)
		}
	})
}

func TestBrokersWithTheirDefaultDirectoriesCannotTier(t *testing.T) {
	inStorageCluster(t, func(c storageTestCluster) {
		c.start(0, "")
		c.start(1, "")
		c.wantCause(c.createTiered(), "--storage URL")
	})
}

func TestABrokerThatDoesNotSeeTheStoreCannotRegister(t *testing.T) {
	inStorageCluster(t, func(c storageTestCluster) {
		first := c.start(0, "")
		if refusal := c.createTiered(); refusal != "" {
			c.Fatal(refusal)
		}
		_, err := c.try(1, "")
		c.wantCause(err, "every broker must see its object store")
		c.wantCause(err, "To move the store, copy it first")
		if img := first.metadata.Image(); len(img.Brokers()) != 1 || len(img.Controllers()) != 1 {
			c.Errorf("%d brokers and %d controllers are registered", len(img.Brokers()), len(img.Controllers()))
		}
		c.start(1, "file:///data0/ottla.objects")

		// With the second node, a third one would make three voters.
		_, err = c.try(2, "")
		c.wantCause(err, "every broker must see its object store")
		if quorum, err := first.controller.Status(c.Context()); err != nil || len(quorum.Members) != 2 {
			c.Errorf("the quorum is %+v: %v", quorum.Members, err)
		}
		c.properties = map[string]string{"process.roles": "controller"}
		c.start(3, "")
	})
}

func TestABrokerRestartsWithoutItsStoreButDoesNotWriteAnother(t *testing.T) {
	inStorageCluster(t, func(c storageTestCluster) {
		n := c.start(0, "file:///shared")
		if refusal := c.createTiered(); refusal != "" {
			c.Fatal(refusal)
		}
		time.Sleep(time.Minute)
		c.stop(n)
		if err := c.fs.RemoveAll("/shared"); err != nil {
			c.Fatal(err)
		}
		_, err := c.try(0, "file:///other")
		c.wantCause(err, "every broker must see its object store")

		n = c.start(0, "file:///shared")
		var owner prefix.Owner = n.storage.Store
		if _, err := owner.Generation(c.Context()); err == nil {
			c.Error("the broker may write a store that has vanished")
		}
		time.Sleep(time.Minute)
		if _, err := c.fs.Stat("/shared"); !errors.Is(err, fs.ErrNotExist) {
			c.Errorf("the store was created again: %v", err)
		}
	})
}
