package node

import (
	"context"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/log/vfs"
)

// hangingStore does not return from listing a directory in /shared until released is closed.
type hangingStore struct {
	vfs.FS
	released chan struct{}
}

func (h hangingStore) ReadDir(name string) ([]fs.DirEntry, error) {
	if strings.HasPrefix(name, "/shared") {
		<-h.released
	}
	return h.FS.ReadDir(name)
}

func TestAStoreThatHangsIsNamedBeforeTheClientGivesUp(t *testing.T) {
	inStorageCluster(t, func(c storageTestCluster) {
		disk, address := hangingStore{c.fs, make(chan struct{})}, lagHost(0)+":9092"
		n, err := Start(c.Context(), Config{
			Data: "/data", FS: disk, Listen: address, Storage: "file:///shared", Logger: slog.New(slog.DiscardHandler),
			DialFunc:   c.network.Host(lagHost(0)),
			ListenFunc: func(context.Context, string, string) (net.Listener, error) { return c.network.Listen(address) },
		})
		if err != nil {
			c.Fatal(err)
		}
		defer c.stop(n)
		defer close(disk.released)
		const cause = "file:///shared gives no answer"
		c.wantCause(c.createTiered(), cause)

		if refusal := c.createWith("retention.ms", "1000"); refusal != "" {
			c.Fatal(refusal)
		}
		cl, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.Dialer(c.network.Dial))
		if err != nil {
			c.Fatal(err)
		}
		defer cl.Close()
		tier := []kadm.AlterConfig{{Name: "remote.storage.enable", Value: new("true")}}
		resp, err := kadm.NewClient(cl).AlterTopicConfigs(c.Context(), tier, "t")
		c.wantCause(fmt.Sprint(resp, err), cause)
	})
}
