package node

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/admin/clusteradmin"
	"ottla/internal/meta/finding"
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
		c.restoreOneOfThree()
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

func TestARestoredClusterThatIsCompleteAdmitsAndReportsANodeWithMoreSuperUsers(t *testing.T) {
	inStorageCluster(t, func(c storageTestCluster) {
		lax := c
		c.properties, lax.properties = withSuperUsers("User:ANONYMOUS"), withSuperUsers("User:ANONYMOUS;User:eve")
		c.restoreOneOfThree()
		for i := range 3 {
			c.start(i, sharedStore)
		}
		time.Sleep(2 * time.Minute)
		if got := c.findings(finding.SettingsDiffer); len(got) > 0 {
			c.Errorf("with equal settings: %+v", got)
		}
		lax.start(3, sharedStore)
		time.Sleep(time.Minute)
		got := c.findings(finding.SettingsDiffer)
		if len(got) != 2 || strings.Contains(got[0].Message, "User:") {
			c.Fatalf("%+v", got)
		}
		c.wantCause(got[0].Message, `super.users is "an access rule with fingerprint`)
		c.wantCause(got[0].Message, "admits the most")
		c.wantCause(got[1].Message, `the number of super.users is "1"`)
	})
}

// restoreOneOfThree restores the first node of a cluster with a replicated topic, and empties the others.
func (c storageTestCluster) restoreOneOfThree() {
	old := []*Node{c.start(0, sharedStore), c.start(1, sharedStore), c.start(2, sharedStore)}
	c.answered(kadm.NewClient(c.client()).CreateTopic(c.Context(), 1, 3, nil, "replicated"))
	time.Sleep(time.Minute)
	for i, n := range old {
		c.stop(n)
		c.must(c.fs.RemoveAll(fmt.Sprint("/data", i)))
	}
	c.restore()
}

// findings returns those of one kind that health reports.
func (c storageTestCluster) findings(kind finding.Kind) []finding.Finding {
	all, err := clusteradmin.CheckHealth(c.Context(), admin.Seeds{
		Addresses: []string{lagHost(0) + ":9092"}, Options: []kgo.Opt{kgo.Dialer(c.network.Dial)},
	})
	c.check(err)
	return slices.DeleteFunc(all, func(f finding.Finding) bool { return f.Kind != kind })
}

func withSuperUsers(users string) map[string]string {
	return map[string]string{config.AuthorizerClass: config.StandardAuthorizer, config.SuperUsers: users}
}
