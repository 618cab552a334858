package survey

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/mirror/api"
	"ottla/internal/mirror/source"
)

const groupsPerRequest = 200

// groupList is the selected groups of some coordinators.
type groupList struct {
	readable       int
	denied, queues []string
	err            error
}

// planGroups refuses nothing, because a group that cannot be read may have nothing to do with the mirror's topics.
func (p *planner) planGroups(ctx context.Context) {
	var all groupList
	for _, l := range concurrently(p.brokers, func(b *kgo.Broker) groupList { return p.listGroups(ctx, b) }) {
		all.readable, all.err = all.readable+l.readable, cmp.Or(all.err, l.err)
		all.denied, all.queues = append(all.denied, l.denied...), append(all.queues, l.queues...)
	}
	p.plan.Groups = all.readable
	p.warnOfGroups(all.denied, "the mirror's user lacks the permission Describe on the source, so no offsets are copied")
	p.warnOfGroups(all.queues, "the progress and settings of share groups (queues) are not copied")
	switch pattern := p.mirror.Settings.Groups; {
	case all.err != nil:
		p.warnings.addf("", "groups may be missing, because the source does not list all: %v", source.Explain(all.err))
	case pattern != "" && all.readable+len(all.denied)+len(all.queues) == 0:
		p.warnings.addf("", "no group of the source matches --groups %.200q", pattern)
	}
}

func (p *planner) warnOfGroups(groups []string, remark string) {
	if len(groups) > 0 {
		first := slices.Min(groups)
		text := fmt.Sprintf("Group %s%s: %s.", first, andMore(len(groups)), remark)
		p.warnings = append(p.warnings, api.Finding{Group: first, Text: text})
	}
}

func (v *view) listGroups(ctx context.Context, coordinator kmsg.Requestor) groupList {
	resp, err := kmsg.NewPtrListGroupsRequest().RequestWith(ctx, coordinator)
	if err != nil {
		return groupList{err: err}
	}
	l := groupList{err: kerr.ErrorForCode(resp.ErrorCode)}
	var selected []string
	for _, g := range resp.Groups {
		switch {
		case !v.selection.Group(g.Group):
		case g.ProtocolType == "share":
			l.queues = append(l.queues, g.Group)
		default:
			selected = append(selected, g.Group)
		}
	}
	for groups := range slices.Chunk(selected, groupsPerRequest) {
		described, err := (&kmsg.DescribeGroupsRequest{Groups: groups}).RequestWith(ctx, coordinator)
		if err != nil {
			l.err = err
			break
		}
		for _, g := range described.Groups {
			if g.ErrorCode == kerr.GroupAuthorizationFailed.Code {
				l.denied = append(l.denied, g.Group)
			}
		}
	}
	l.readable = len(selected) - len(l.denied)
	return l
}
