//go:build !race

package handlers

import (
	"cmp"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/authz"
	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/internal/base/usage"
	"ottla/internal/meta/team"
	"ottla/protocol"
	"ottla/protocol/acl"
	"ottla/protocol/audit"
)

const (
	manyTeams = 500
	teamTopic = "team250.orders"
)

// teamSetup is a cluster in which the user alice may read and write teamTopic.
type teamSetup struct {
	name            string
	teams           int
	limit           int64 // of bytes, and of both rates
	owner, grantee  string
	tokenWithGroups bool
}

// teamSetups begins with the one that the others are compared with. All have the same number of ACLs.
var teamSetups = []teamSetup{
	{name: "no teams", grantee: "User:alice"},
	{name: "500 teams, by an ACL", teams: manyTeams, grantee: "User:alice"},
	{name: "500 teams, by a listed group", teams: manyTeams, grantee: "Group:group250"},
	{name: "500 teams, as an owner", teams: manyTeams, owner: "Group:group250"},
	{name: "500 teams, as an owner by a token", teams: manyTeams, owner: "Group:claimed", tokenWithGroups: true},
	{name: "500 teams, within limits", teams: manyTeams, grantee: "User:alice", limit: 1e15},
}

func (s teamSetup) records() []*record.Record {
	records := topicRecords(teamTopic, self)
	for i := range manyTeams {
		name, member := fmt.Sprint("team", i), fmt.Sprint("user", i)
		owner, grantee := "User:lead", "User:"+member
		if name+".orders" == teamTopic {
			member, owner, grantee = "alice", cmp.Or(s.owner, owner), cmp.Or(s.grantee, grantee)
		}
		for _, op := range []protocol.Operation{protocol.OpRead, protocol.OpWrite} {
			records = append(records, image.ACLRecord(acl.ACL{
				Pattern: acl.Pattern{Resource: protocol.ResourceTopic, Type: acl.Prefixed, Name: name + "."},
				Entry:   acl.Entry{Principal: grantee, Host: acl.Wildcard, Operation: op, Permission: acl.Allow},
			}, false))
		}
		if i < s.teams {
			records = append(records, image.Empty().TeamRecords(name, &team.Team{
				Name: name, Prefix: name + ".", Owners: []string{owner}, MaxBytes: s.limit, ProduceRate: s.limit,
				FetchRate: s.limit,
			})...)
			records = append(records,
				image.Empty().UserGroupRecords(team.Group{Name: fmt.Sprint("group", i), Members: []string{member}})...)
		}
	}
	return records
}

// calls returns a Produce and a Fetch of teamTopic, which go through the real authorizer. It runs each once, and
// checks that it has reached the partition.
func (s teamSetup) calls(t testing.TB) map[string]func() {
	b := newBroker(t, s.records()...)
	if got := len(b.controller.Image().Teams().Teams()); got != s.teams {
		t.Fatalf("%s: the image has %d teams", s.name, got)
	}
	authorizer := authz.New(authz.Settings{}, b.controller.Image)
	b.Authorizer, b.Owners = authorizer, authorizer
	b.Accesses, b.Audit = new(usage.Accesses), audit.New(slog.New(slog.DiscardHandler))
	b.partitions.led[protocol.TopicIDPartition{ID: idOf(teamTopic)}] = b.p0
	b.p0.fill(t, 10)
	b.p0.counting = true
	alice := protocol.ParsePrincipal("User:alice")
	if s.tokenWithGroups {
		alice.Groups = protocol.OneGroup("staff").Append("claimed")
	}
	call := func(version int16, req kmsg.Request, reached *int) func() {
		slot, before := newSlot(b, version, req), *reached
		slot.conn.SetPrincipal(alice)
		if slot.dispatch(nil); *reached == before {
			t.Fatalf("%s: %s was refused", s.name, kmsg.NameForKey(req.Key()))
		}
		return func() { slot.dispatch(nil) }
	}
	return map[string]func(){
		"fetch":   call(12, fetchRequest(12, fetchOf(teamTopic, 0, 0)), &b.p0.reads),
		"produce": call(11, produceRequest(11, 1, teamTopic, 0, records(10)), &b.p0.appends),
	}
}

func TestTeamsAddNoAllocationToProduceAndFetch(t *testing.T) {
	for _, s := range teamSetups {
		for name, call := range s.calls(t) {
			if n := testing.AllocsPerRun(200, call); n != 0 {
				t.Errorf("%s, %s: %v allocations", name, s.name, n)
			}
		}
	}
}

// BenchmarkTeams has neither a connection nor a disk, so it shows what teams add in nanoseconds, not as a share of a
// whole request.
func BenchmarkTeams(b *testing.B) {
	for _, s := range teamSetups {
		calls := s.calls(b)
		for _, name := range slices.Sorted(maps.Keys(calls)) {
			b.Run(name+"/"+s.name, func(b *testing.B) {
				b.ReportAllocs()
				call := calls[name]
				for b.Loop() {
					call()
				}
			})
		}
	}
}
