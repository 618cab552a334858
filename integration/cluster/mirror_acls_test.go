package cluster

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"ottla/internal/meta/mirror/api"
	"ottla/internal/meta/mirror/state"
)

func TestThePlainMigrationWorksWithAnyAuthorizers(t *testing.T) {
	const open = "allow.everyone.if.no.acl.found=true"
	properties := map[string]string{
		"none": "authorizer.class.name= super.users=", "closed": "", "open": open, "unowned": open + " super.users=",
	}
	usual := []string{
		"allow app read topic t", "allow app write topic t+", "allow audit read topic *", "deny audit read topic pay+",
		"allow app read group *", "allow app write transactional_id tx+",
	}
	onCluster := []string{"allow app idempotent_write cluster kafka-cluster", "allow root all cluster kafka-cluster"}
	migrate := func(t *testing.T, from, to string) {
		r := newSurveyRig(t, properties[from], properties[to])
		r.source.createTopic("t", 1)
		r.source.fill(r.source.all, "t", 0, 3)
		r.check(r.source.all.admin(t).CommitOffsets(t.Context(), "g", kadm.Offsets{"t": {0: {Topic: "t", At: 2}}}))
		r.addACLs(slices.Concat(usual, onCluster, []string{"allow mirror describe group *"})...)
		r.create()
		r.awaitCaughtUp()
		for _, op := range []api.Op{api.Forward, api.Promote, api.Delete} {
			r.must(api.Request{Op: op})
		}
		switch {
		case from == "none" || to == "none":
			r.expectSameBatches("t", 0)
		case to == "closed":
			r.expectACLs(slices.Concat(usual, onCluster[:1], []string{
				"allow root create cluster kafka-cluster", "allow root describe cluster kafka-cluster",
				"allow root describe_configs cluster kafka-cluster", "allow root idempotent_write cluster kafka-cluster",
			})...)
		default:
			r.expectACLs(usual...)
		}
	}
	for _, from := range []string{"none", "closed", "open"} {
		for to := range properties {
			t.Run(from+" to "+to, func(t *testing.T) { synctest.Test(t, func(t *testing.T) { migrate(t, from, to) }) })
		}
	}
}

func TestMirrorCopiesClusterACLsThatLockNobodyOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const on = " cluster kafka-cluster"
		const ours, monitor, creators, deny = "allow op all" + on, "allow watch describe" + on, "allow * create" + on,
			"deny op all" + on
		r := newSurveyRig(t, "", "allow.everyone.if.no.acl.found=true")
		r.addACLs(monitor, creators, "allow root alter"+on, "allow broker cluster_action"+on)
		r.create()
		r.expectACLs()

		r.addACLsTo(r.target, ours)
		r.expectFindings(r.statusAfter(5*time.Second).Warnings, "User:root are not copied", "own brokers")
		r.expectACLs(ours, monitor, creators)

		r.addACLs(deny)
		r.expectFindings(r.statusAfter(5*time.Second).Warnings, "make administrators", "own brokers", "(2): a deny")
		r.expectACLs(ours, monitor)

		r.addACLsTo(r.target, deny)
		time.Sleep(5 * time.Second)
		r.expectACLs(ours, monitor, creators, deny)
	})
}

func TestMirrorKeepsTheSourcesACLsOffOtherTopics(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newSurveyRig(t, "", "")
		r.source.createTopic("t", 1)
		r.target.createTopic("ours", 1)
		r.create()
		const reader = "allow alice read topic *"
		r.addACLs(reader, "deny * delete topic *", "deny * all topic ours")
		r.addACLsTo(r.target, "allow bob read topic t")
		r.expectFindings(r.statusAfter(5*time.Second).Warnings, "also match topic ours", "do not concern", "own ACL")
		r.expectACLs("allow alice read topic t", "deny * delete topic t", "allow bob read topic t")

		r.removeACLs(reader)
		r.source.createTopic("u", 1)
		time.Sleep(5 * time.Second)
		r.expectACLs("deny * delete topic t", "deny * delete topic u", "allow bob read topic t")
	})
}

func TestMirrorStillRestrictsWhileAnACLWouldLockOutOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newSurveyRig(t, "", "")
		r.source.createTopic("t", 1)
		r.addACLs("allow alice read topic t")
		r.create()
		r.target.createTopic("ours", 1)
		r.addACLs("deny * write topic *", "allow bob read topic t")
		r.removeACLs("allow alice read topic t")
		r.expectFindings(r.statusAfter(20*time.Second).Problems, "could lock out")
		r.expectACLs("deny * write topic t")
	})
}

func TestMirrorLeavesAnOpenClusterOpenToItsUsers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const open, groups = "allow.everyone.if.no.acl.found=true", "allow mirror describe group *"
		r := newSurveyRig(t, open, open+" super.users=")
		r.source.createTopic("t", 1)
		r.target.createTopic("ours", 1)
		r.addACLs(mirrorDescribesCluster, groups)
		r.expectRefused(r.creation(state.Settings{}), "could lock out")

		r.addACLsTo(r.target, groups)
		r.expectFindings(r.must(r.creation(state.Settings{})).Plan.Warnings, "lets every client here read it",
			"locks out everyone else", "not compared")
		r.addACLs("allow mirror all topic *")
		r.expectFindings(r.statusAfter(5*time.Second).Warnings, "also match topic ours", "locks out everyone else")
		r.expectTopics("ours 1")
	})
}

func TestMirrorKeepsTheDenyOfAnAllowThatStays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newSurveyRig(t, "", "")
		r.source.createTopic("a", 1)
		r.source.createTopic("b", 1)
		acls := []string{"allow * read topic a", "deny bob read topic *"}
		r.addACLs(acls...)
		r.create()
		r.must(api.Request{Op: api.Promote, Topics: []string{"a"}})
		r.removeACLs(acls...)
		time.Sleep(5 * time.Second)
		r.expectACLs(acls...)
	})
}

func TestMirrorLimitsAnAllowThatItNoLongerSelects(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newSurveyRig(t, "", "")
		r.addACLs("allow * read group g")
		r.create()
		r.must(api.Request{Op: api.Alter, Settings: &state.Settings{Groups: "other"}})
		r.addACLs("deny bob read group g")
		time.Sleep(5 * time.Second)
		r.expectACLs("allow * read group g", "deny bob read group g")
	})
}

func TestMirrorRefusesTopicsThatAnotherMirrorsACLOpens(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const reader = "allow alice read topic *"
		r := newSurveyRig(t, "", "")
		r.addACLs(reader)
		r.create()
		r.must(api.Request{Op: api.Promote})
		r.removeACLs(reader)
		r.source.createTopic("t", 1)
		second := r.creation(state.Settings{})
		second.Mirror = "second"
		r.expectRefused(second, "another mirror has copied, opens topic t")
		r.addACLsTo(r.target, reader)
		r.must(second)
	})
}
