package rest

// This file reports the groups that can skip records. A poll of v2 does not say which records the client has received,
// so a node cannot tell a lost response from a delivered one. Sending the records again would double them for every
// client that does not commit each poll.

import (
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"ottla/controller/image"
	"ottla/internal/feature"
	"ottla/internal/meta/report"
	"ottla/protocol"
)

const (
	noticeTime     = time.Hour
	maxNamedGroups = 10
)

// groupsAtRisk has the last groups whose instances have moved past records that may not have reached the client.
type groupsAtRisk struct {
	mu     sync.Mutex
	latest []groupAtRisk // the newest first, and one more than are named
}

type groupAtRisk struct {
	name string
	at   time.Time
}

func (g *groupsAtRisk) add(name string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	others := slices.DeleteFunc(g.latest, func(group groupAtRisk) bool { return group.name == name })
	g.latest = slices.Insert(others[:min(len(others), maxNamedGroups)], 0, groupAtRisk{name, time.Now()})
}

func (g *groupsAtRisk) recent() (names []string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, group := range g.latest {
		if time.Since(group.at) < noticeTime {
			names = append(names, group.name)
		}
	}
	return names
}

func (g *groupsAtRisk) report(to *report.Node, _ *image.Image, mayDescribe feature.DescribeCheck) {
	names := g.recent()
	if len(names) == 0 {
		return
	}
	for i, name := range names {
		switch {
		case i == maxNamedGroups:
			names[i] = "and more"
		case mayDescribe(protocol.Resource{Type: protocol.ResourceGroup, Name: name}):
			names[i] = strconv.Quote(name)
		default:
			names[i] = "(hidden)"
		}
	}
	slices.Sort(names[:min(len(names), maxNamedGroups)])
	to.Risks = append(to.Risks, report.Risk{Kind: "rest_may_skip", Message: "has served REST consumers in the last hour " +
		"that skip records if the response to a poll is lost. Groups: " + strings.Join(slices.Compact(names), ", ") +
		". Have them set auto.commit.enable=false, commit explicit offsets after each poll, and replace the instance " +
		"after a poll without a response"})
}
