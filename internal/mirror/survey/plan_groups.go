package survey

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/base/async"
	"ottla/internal/meta/mirror/api"
	"ottla/internal/mirror/source"
)

const groupsPerRequest = 200

// groupList is the selected groups of some coordinators.
type groupList struct {
	readable int
	denied   []string
	err      error
}

// planGroups refuses nothing, because a group that cannot be read may have nothing to do with the mirror's topics.
func (p *planner) planGroups(ctx context.Context) {
	var all groupList
	for _, l := range async.Map(p.brokers, func(b *kgo.Broker) groupList { return p.listGroups(ctx, b) }) {
		all.readable, all.err = all.readable+l.readable, cmp.Or(all.err, l.err)
		all.denied = append(all.denied, l.denied...)
	}
	p.plan.Groups = all.readable
	if len(all.denied) > 0 {
		first := slices.Min(all.denied)
		p.warnings = append(p.warnings, api.Finding{Group: first, Text: fmt.Sprintf("Group %s%s: the mirror's user "+
			"lacks the permission Describe on the source, so no offsets are copied.", first, andMore(len(all.denied)))})
	}
	switch pattern := p.mirror.Settings.Groups; {
	case all.err != nil:
		p.warnings.addf("", "groups may be missing, because the source does not list all: %v", source.Explain(all.err))
	case pattern != "" && all.readable+len(all.denied) == 0:
		p.warnings.addf("", "no group of the source matches --groups %.200q", pattern)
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
		if v.selection.Group(g.Group) {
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
