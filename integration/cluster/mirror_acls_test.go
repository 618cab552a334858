package cluster

import (
	"testing"
	"testing/synctest"
	"time"

	"ottla/internal/mirror/api"
	"ottla/internal/mirror/state"
)

func TestMirrorKeepsTheSourcesACLsOffOtherTopics(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newSurveyRig(t, "", "")
		r.source.createTopic("t", 1)
		r.target.createTopic("ours", 1)
		r.create()
		const reader = "allow alice read topic *"
		r.addACLs(reader, "deny * delete topic *", "deny * all topic ours", "allow alice all cluster kafka-cluster")
		r.addACLsTo(r.target, "allow bob read topic t")
		r.expectFindings(r.statusAfter(5*time.Second).Warnings, "also match topic ours", "grant User:alice", "own ACL")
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
		r.expectFindings(r.must(r.creation(state.Settings{})).Plan.Warnings, "lets every client here read it")
		r.addACLs("allow mirror all topic *")
		r.expectFindings(r.statusAfter(5*time.Second).Warnings, "also match topic ours")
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
