package node

import (
	"log/slog"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/controller/recovery"
	"ottla/internal/admin"
)

// recoverAfter recovers a node that has missed a change, and returns its notices. The store loses the objects whose
// keys lose accepts.
func (c storageTestCluster) recoverAfter(change func(*kadm.Client), lose func(key string) bool) string {
	c.properties = withSuperUsers("User:ANONYMOUS")
	nodes := []*Node{c.startTiered(), c.start(1, liveStore), c.start(2, liveStore)}
	cl := kadm.NewClient(c.client())
	c.answered(cl.CreateTopic(c.Context(), 1, 1, nil, "gone"))
	c.answered(cl.CreateACLs(c.Context(), readingT().Allow("User:eve", "User:kept").AllowHosts("*")))
	c.answered(cl.AlterUserSCRAMs(c.Context(), nil, []kadm.UpsertSCRAM{login("eve"), login("bob"), login("kept")}))
	time.Sleep(time.Minute)
	survivor := c.files("/data0")
	change(cl)
	time.Sleep(time.Minute)
	for _, n := range nodes {
		c.stop(n)
	}
	store := c.files("/live")
	maps.DeleteFunc(store, func(key, _ string) bool { return lose(key) })
	c.replaceFiles("/live", store)
	c.replaceFiles("/data0", survivor)
	c.answered(recovery.Recover(recovery.Options{
		FS: c.fs, Dirs: []string{"/data0"}, Logger: slog.New(slog.DiscardHandler), Dial: c.network.Dial,
		Confirm: func(*recovery.Report) (bool, error) { return true, nil },
	}))
	c.start(0, liveStore)
	findings, err := admin.CheckHealth(c.Context(), admin.Seeds{
		Addresses: []string{lagHost(0) + ":9092"}, Options: []kgo.Opt{kgo.Dialer(c.network.Dial)},
	})
	c.check(err)
	var notices []string
	for _, f := range findings {
		if f.Kind == admin.KindRecoveryIncomplete {
			notices = append(notices, f.Message)
		}
	}
	return strings.Join(notices, "\n")
}

func (c storageTestCluster) answered(_ any, err error) {
	c.Helper()
	c.check(err)
}

func readingT() *kadm.ACLBuilder {
	return kadm.NewACLs().Topics("t").Operations(kadm.OpRead).ResourcePatternType(kadm.ACLPatternLiteral)
}

func login(user string) kadm.UpsertSCRAM {
	return kadm.UpsertSCRAM{User: user, Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "password"}
}

func TestARecoveryNamesTheDeletionsAndRevocationsThatItUndoes(t *testing.T) {
	inStorageCluster(t, func(c storageTestCluster) {
		said := c.recoverAfter(func(cl *kadm.Client) {
			c.answered(cl.DeleteTopic(c.Context(), "gone"))
			c.answered(cl.DeleteACLs(c.Context(), readingT().Allow("User:eve").AllowHosts("*")))
			c.answered(cl.CreateACLs(c.Context(), readingT().Deny("User:bob").DenyHosts("*")))
			c.answered(cl.AlterUserSCRAMs(c.Context(), []kadm.DeleteSCRAM{{User: "eve", Mechanism: kadm.ScramSha256}},
				[]kadm.UpsertSCRAM{login("bob")}))
		}, func(string) bool { return false })
		for _, want := range []string{
			"lacks: gone.", "deleted ACLs: ALLOW User:eve", "lost ACLs: DENY User:bob",
			"credentials: a password of bob, a password of eve.",
		} {
			c.wantCause(said, want)
		}
		if strings.Contains(said, "kept") || strings.Contains(said, "complete journal") {
			c.Error(said)
		}
	})
}

func TestARecoveryWithoutACompleteJournalIsReported(t *testing.T) {
	for lost, want := range map[string]bool{"nothing": false, "journal/": true, "journal/brokers/": true} {
		inStorageCluster(t, func(c storageTestCluster) {
			said := c.recoverAfter(func(*kadm.Client) {}, func(key string) bool { return strings.Contains(key, lost) })
			if (said != "") != want || strings.Contains(said, "without a complete journal") != want {
				c.Errorf("after the loss of %s: %q", lost, said)
			}
		})
	}
}
