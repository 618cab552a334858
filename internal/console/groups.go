package console

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/admin/clusteradmin"
	"ottla/internal/admin/groupadmin"
	"ottla/protocol"
	"ottla/protocol/handlers"
)

func groupRoutes() []route {
	return []route{
		get("/console/groups", listGroups),
		get("/console/group", withGroup(showGroup)),
		get("/console/group/charts", withGroup(groupsSection.showCharts)),
		get("/console/group/members", withGroup(groupsSection.showMembers)),
		get("/console/group/configs", withGroup(groupsSection.showConfigs)),
		post("/console/group/configs", groupsSection.saveConfigs, withGroup(groupsSection.showConfigs)),
		get("/console/group/reset", withGroup(showReset)),
		post("/console/group/reset", withGroup(applyReset), withGroup(showReset)),
		get("/console/group/skip", withGroup(showSkip)),
		post("/console/group/skip", withGroup(applySkip), withGroup(showSkip)),
		post("/console/group/delete", deleteGroup, nil),
	}
}

// groupSection is a part of the console that shows groups: Groups, or Queues for share groups.
type groupSection struct {
	name, label string
	path        string      // of one group's first tab
	tabs        [][2]string // label, and what follows path
}

var groupsSection = groupSection{"groups", "Groups", "/console/group",
	[][2]string{{"Offsets", ""}, {"Charts", "/charts"}, {"Members", "/members"}, {"Configs", "/configs"}}}

// groupView is the data of a page about one group. The templates "group-badges" and "group-actions" show Head.
type groupView[T any] struct {
	Head groupadmin.ListedGroup
	Body T
}

// renderGroup shows one tab of a group.
func renderGroup[T any](r *request, s groupSection, template string, g groupadmin.ListedGroup, body T) error {
	p := page{Template: template, Section: s.name, Title: g.Group, Crumbs: []crumb{{s.label, Prefix + s.name}},
		Data: groupView[T]{g, body}}
	for _, t := range s.tabs {
		p.Tabs = append(p.Tabs, tab{t[0], link(s.path+t[1], "name", g.Group), r.http.URL.Path == s.path+t[1]})
	}
	return r.render(p)
}

// findGroup returns the group that the parameter "name" names.
func (r *request) findGroup() (groupadmin.ListedGroup, error) {
	name := r.arg("name")
	g, err := groupadmin.FindGroup(r.ctx, r.client, name)
	if errors.Is(err, kerr.GroupIDNotFound) {
		return g, notFound("There is no group %s.", protocol.Printable(name))
	}
	return g, admin.ToDescribe.Group(name).Cannot("describe group", err, "")
}

// groupRow is a group in the list.
type groupRow struct {
	*groupadmin.GroupReport
	Type    string
	Topics  string
	Known   bool // the lag of at least one partition
	Problem *problem
}

func newGroupRow(g *groupadmin.Group, unread groupadmin.UnreadTimes) groupRow {
	row := groupRow{GroupReport: groupadmin.NewGroupReport(&g.DescribedGroupLag, unread, time.Now()), Type: g.Type,
		Topics: admin.Abbreviate(slices.Sorted(maps.Keys(g.Lag))), Problem: describeError(g.Error())}
	partitions := 0
	for _, ofTopic := range g.Lag {
		partitions += len(ofTopic)
	}
	row.Known = partitions > row.UnknownPartitions
	return row
}

// chosen returns a filter's value as a list, which is empty for "all".
func (r *request) chosen(parameter string) []string { return strings.Fields(r.arg(parameter)) }

func listGroups(r *request) error {
	all, err := groupadmin.ListGroups(r.ctx, r.client, r.chosen("state"), r.chosen("type"))
	if err := r.tolerate(err); err != nil {
		return err
	}
	data := describedList[groupadmin.ListedGroup, groupRow]{
		listed: listedGroupColumns(), described: groupColumns(), describe: r.describeGroups, batch: groupsPerRequest,
	}.page(r, slices.DeleteFunc(all, func(g groupadmin.ListedGroup) bool { return !r.matches(g.Group) }))
	return r.render(page{Template: "groups", Section: "groups", Title: "Groups", Data: data})
}

func (r *request) describeGroups(listed []groupadmin.ListedGroup) (rows []groupRow) {
	for _, g := range groupadmin.DescribeGroups(r.ctx, r.client, listed...) {
		rows = append(rows, newGroupRow(g, nil))
	}
	return rows
}

type partitionLagRow struct {
	kadm.GroupMemberLag
	Seconds *float64
}

// groupOffsets is the first tab of a group.
type groupOffsets struct {
	groupRow
	Assignor    string
	Awaited     []handlers.ExplainedMember // the first page of those that a rebalance waits for
	AwaitedAll  int
	Unexplained *problem
	Rows        []partitionLagRow
	// ProtocolType is set, and Workers has the first page of the members, if they consume no partitions.
	ProtocolType string
	Workers      []kadm.DescribedGroupMember
	Pager        pager
	Undo         *resetUndo // only right after a reset
}

func showGroup(r *request, listed groupadmin.ListedGroup) (err error) {
	g := groupadmin.DescribeGroups(r.ctx, r.client, listed)[0]
	if err := g.Error(); err != nil {
		return admin.ToDescribe.Group(g.Group).Cannot("describe group", err, "")
	}
	rows, unread := r.lagRows(g.Lag.Sorted())
	body := groupOffsets{groupRow: newGroupRow(g, unread), Assignor: g.Protocol, Rows: rows.Rows, Pager: rows.Pager}
	body.Undo, _ = r.console.undos.Get(undoKey{r.caller.Principal, g.Group, r.arg("undo")})
	if groupadmin.HasOtherProtocol(g.ProtocolType) {
		body.ProtocolType, body.Workers = g.ProtocolType, g.Members[:min(len(g.Members), pageSize)]
		for i := range body.Workers {
			body.Workers[i].ClientHost = strings.TrimPrefix(body.Workers[i].ClientHost, "/")
		}
	}
	if g.Type != "share" { // share groups do not rebalance in steps
		body.Coordinator, err = groupadmin.ExplainGroup(r.ctx, r.client, listed.Coordinator, g.Group)
		if err == nil {
			body.OffsetTxns, err = clusteradmin.OffsetTxns(r.ctx, r.client, body.Coordinator)
		}
		if err == nil {
			body.Stuck, err = body.FindStuck(r.ctx, r.client, &g.DescribedGroupLag, unread, time.Now())
		}
		body.Unexplained = r.problemOf(err)
	}
	if e := body.Coordinator; e != nil {
		awaited := slices.DeleteFunc(e.Members, func(m handlers.ExplainedMember) bool { return !m.Awaited })
		body.Awaited, body.AwaitedAll = awaited[:min(len(awaited), pageSize)], len(awaited)
		for i := range body.Awaited {
			body.Awaited[i].Host = strings.TrimPrefix(body.Awaited[i].Host, "/")
		}
	}
	return renderGroup(r, groupsSection, "group", listed, body)
}

// lagRows returns a page of a group's partitions, and the times that were read for it.
func (r *request) lagRows(partitions []kadm.GroupMemberLag) (listing[partitionLagRow], groupadmin.UnreadTimes) {
	unread := groupadmin.UnreadTimes{}
	describe := func(some []kadm.GroupMemberLag) (rows []partitionLagRow) {
		maps.Copy(unread, r.firstUnread(some))
		for _, p := range some {
			rows = append(rows, partitionLagRow{p, unread.LagSeconds(&p, time.Now())})
		}
		return rows
	}
	return describedList[kadm.GroupMemberLag, partitionLagRow]{
		listed: lagColumns(), described: lagTimeColumns(), describe: describe, batch: 4 * pageSize,
	}.page(r, partitions), unread
}

// firstUnread reads one record from each lagging partition. A partition may have none to return, so
// a page that a person waits for gives up early, and its refresh takes longer. What is missing, for
// any reason, is shown as unknown.
func (r *request) firstUnread(partitions []kadm.GroupMemberLag) groupadmin.UnreadTimes {
	end, err := r.beginScan()
	if err != nil {
		return nil
	}
	defer end()
	budget := 150 * time.Millisecond
	if r.fromScript() || r.sortsBy("lag-in-time") {
		budget = 2 * time.Second
	}
	ctx, cancel := context.WithTimeout(r.ctx, budget)
	defer cancel()
	lag := kadm.GroupLag{}
	for _, p := range partitions {
		if lag[p.Topic] == nil {
			lag[p.Topic] = map[int32]kadm.GroupMemberLag{}
		}
		lag[p.Topic][p.Partition] = p
	}
	newClient := func(_ context.Context, opts ...kgo.Opt) (*kgo.Client, error) {
		return r.newClient(append(opts, kgo.WithDecompressor(&admin.DecompressBudget{Bytes: admin.MaxInflatedBytes}))...)
	}
	times, _ := groupadmin.FirstUnread(ctx, newClient, &kadm.DescribedGroupLag{Lag: lag})
	return times
}

type memberRow struct {
	kadm.DescribedGroupMember
	Topics     kadm.TopicsList // the first few
	More       int
	Partitions int // of all topics
}

func (s groupSection) showMembers(r *request, listed groupadmin.ListedGroup) error {
	const topicsShown = 10
	g := groupadmin.DescribeMembers(r.ctx, r.client, listed)
	if g.DescribeErr != nil {
		return admin.ToDescribe.Group(g.Group).Cannot("describe group", g.DescribeErr, "")
	}
	var rows []memberRow
	for i, m := range g.Members {
		m.ClientHost = strings.TrimPrefix(m.ClientHost, "/")
		if r.matches(m.ClientID + " " + m.MemberID + " " + m.ClientHost) {
			topics := g.Assigned[i].Sorted()
			shown := min(len(topics), topicsShown)
			row := memberRow{DescribedGroupMember: m, Topics: topics[:shown], More: len(topics) - shown}
			topics.Each(func(string, int32) { row.Partitions++ })
			rows = append(rows, row)
		}
	}
	admin.Sort(rows, func(a, b memberRow) int { return strings.Compare(a.MemberID, b.MemberID) })
	return renderGroup(r, s, "group_members", listed, paged(r, sorted(r, rows, memberColumns())))
}

func deleteGroup(r *request) error {
	name := protocol.Printable(r.arg("name"))
	err := r.confirm(confirmation{
		Section: "groups", Title: "Delete group " + name + "?", Button: "Delete group",
		Text: "Its offsets are deleted, so a consumer that joins it later starts where its reset policy says. " +
			"A group with members cannot be deleted.",
		Cancel: link("/console/group", "name", r.arg("name")),
	})
	if err != nil {
		return err
	}
	if deleted, err := r.adm.DeleteGroup(r.ctx, r.arg("name")); err != nil {
		return admin.ToDelete.Group(name).Cannot("delete group", err, deleted.ErrMessage)
	}
	return r.done("/console/groups", "Deleted group %s.", name)
}
