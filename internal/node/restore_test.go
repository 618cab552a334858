package node

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"ottla/internal/storage/bucket"
	"ottla/internal/storage/restore"
	"ottla/protocol/config"
)

const sharedStore = "file:///shared"

func (c storageTestCluster) must(err error) {
	c.Helper()
	if err != nil {
		c.Fatal(err)
	}
}

// restore replaces the data directory of the first node.
func (c storageTestCluster) restore() {
	c.Helper()
	c.must(c.fs.RemoveAll("/data0"))
	store, err := bucket.Open(bucket.Config{URL: sharedStore, FS: c.fs})
	c.must(err)
	_, err = restore.Run(c.Context(), restore.Options{
		Bucket: store, URL: sharedStore, FS: c.fs, Data: "/data0", NodeID: 1, Secret: strings.Repeat("secret", 8),
		Force: true, Logger: slog.New(slog.DiscardHandler),
	})
	c.must(err)
}

func TestNodesOfTheOldClusterDoNotStopTheRestoredOne(t *testing.T) {
	inStorageCluster(t, func(c storageTestCluster) {
		first := c.start(0, sharedStore)
		c.start(1, sharedStore)
		c.start(2, sharedStore)
		time.Sleep(time.Minute)
		c.stop(first)
		c.restore()
		restored := c.start(0, sharedStore)
		time.Sleep(20 * time.Second)
		if refusal := restored.member.WriteRefusal(); refusal != "" || !restored.member.Split() {
			c.Fatalf("the alarm is %t, and writes are refused with %q", restored.member.Split(), refusal)
		}
	})
}

func TestANodeWithMoreSuperUsersCannotJoinARestoredCluster(t *testing.T) {
	inStorageCluster(t, func(c storageTestCluster) {
		lax := c
		c.properties, lax.properties = withSuperUsers("User:ANONYMOUS"), withSuperUsers("User:ANONYMOUS;User:eve")
		old := c.start(0, sharedStore)
		time.Sleep(time.Minute)
		c.stop(old)
		c.restore()
		c.start(0, sharedStore)
		for range 2 { // before and after the restored node has written its journal
			_, err := lax.try(1, sharedStore)
			c.wantCause(err, `super.users is "User:ANONYMOUS;User:eve" here`)
			time.Sleep(time.Minute)
		}
		c.stop(c.start(1, sharedStore))
		lax.start(1, sharedStore) // as the refusal advises
	})
}

func withSuperUsers(users string) map[string]string {
	return map[string]string{config.AuthorizerClass: config.StandardAuthorizer, config.SuperUsers: users}
}
