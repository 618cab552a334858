package node

import (
	"log/slog"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"ottla/controller/recovery"
	"ottla/internal/meta/finding"
	"ottla/protocol/config"
)

// recoverAfter recovers a node that has missed a change, and returns it with its notices. The store loses the objects
// whose keys lose accepts.
func (c storageTestCluster) recoverAfter(change func(*kadm.Client), lose func(key string) bool) (*Node, string) {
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
	recovered := c.start(0, liveStore)
	return recovered, c.recoveryNotices()
}

func (c storageTestCluster) recoveryNotices() string {
	var notices []string
	for _, f := range c.findings(finding.RecoveryIncomplete) {
		notices = append(notices, f.Message)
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
		_, said := c.recoverAfter(func(cl *kadm.Client) {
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
		for _, f := range c.findings(finding.RecoveryIncomplete) {
			aboutTopics, general := strings.Contains(f.Message, "gone"), strings.Contains(f.Message, "from one node")
			if f.Notice != (aboutTopics || general) {
				c.Errorf("only known changes of access must fail health: %+v", f)
			}
			c.wantCause(f.Message, "`ottla config unset cluster "+config.RecoveryIncomplete+"`")
		}
		dismissal := []kadm.AlterConfig{{Name: config.RecoveryIncomplete, Op: kadm.DeleteConfig}}
		c.answered(kadm.NewClient(c.client()).AlterBrokerConfigs(c.Context(), dismissal))
		time.Sleep(time.Second)
		if said := c.recoveryNotices(); said != "" {
			c.Errorf("after the dismissal: %s", said)
		}
	})
}

func TestARecoveryCountsTheTopicsThatTheReaderOfHealthMayNotDescribe(t *testing.T) {
	inStorageCluster(t, func(c storageTestCluster) {
		recovered, _ := c.recoverAfter(func(cl *kadm.Client) { c.answered(cl.DeleteTopic(c.Context(), "gone")) },
			func(string) bool { return false })
		monitor := kadm.NewACLs().Clusters().Operations(kadm.OpDescribe, kadm.OpDescribeConfigs, kadm.OpClusterAction).
			ResourcePatternType(kadm.ACLPatternLiteral).Allow("User:ANONYMOUS").AllowHosts("*")
		c.answered(kadm.NewClient(c.client()).CreateACLs(c.Context(), monitor))
		c.stop(recovered)
		c.properties = withSuperUsers("User:admin")
		c.start(0, liveStore)
		c.wantCause(c.recoveryNotices(), "lacks: 1 that you may not describe.")
	})
}

func TestARecoveryWithoutACompleteJournalIsReported(t *testing.T) {
	for lost, want := range map[string]bool{"nothing": false, "journal/": true, "journal/brokers/": true} {
		inStorageCluster(t, func(c storageTestCluster) {
			_, said := c.recoverAfter(func(*kadm.Client) {}, func(key string) bool { return strings.Contains(key, lost) })
			c.wantCause(said, "Repeat the latest revocations")
			findings := c.findings(finding.RecoveryIncomplete)
			fails := slices.ContainsFunc(findings, func(f finding.Finding) bool { return !f.Notice })
			if (len(findings) > 1) != want || fails != want || strings.Contains(said, "without a complete journal") != want {
				c.Errorf("after the loss of %s: %+v", lost, findings)
			}
		})
	}
}
