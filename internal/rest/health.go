package rest

// This file reports the groups that can skip records. A poll of v2 does not say which records the client has received,
// so a node cannot tell a lost response from a delivered one. It sends records again only if the client has asked for
// that, because they would be doubled for every client that does not commit each poll.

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

// groupsAtRisk has the last groups whose instances could have skipped records.
type groupsAtRisk struct {
	mu     sync.Mutex
	latest []groupAtRisk // the newest first, and one more than are named
}

type groupAtRisk struct {
	name string
	at   time.Time
}

// riskRecorder returns an instance's OnSkipRisk. Its log entry outlasts the notice, and names the client.
func (s *service) riskRecorder(key instanceKey) func() {
	logOnce := sync.OnceFunc(func() {
		s.Logger.Info("a REST consumer instance would skip records if it or a poll response were lost",
			"group", key.group, "instance", key.name, "user", key.owner.String())
	})
	return func() {
		logOnce()
		s.atRisk.add(key.group)
	}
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
	var shown []string
	for _, name := range names[:min(len(names), maxNamedGroups)] {
		if mayDescribe(protocol.Resource{Type: protocol.ResourceGroup, Name: name}) {
			shown = append(shown, strconv.Quote(name))
		} else {
			shown = append(shown, "(hidden)")
		}
	}
	slices.Sort(shown)
	list := strings.Join(slices.Compact(shown), ", ")
	if len(names) > maxNamedGroups {
		list += ", and more"
	}
	to.Risks = append(to.Risks, report.Risk{Kind: "rest_may_skip", Message: "has REST consumers that would skip records " +
		"if a poll response or an instance were lost. Groups in the last hour: " + list + ". Have them commit " +
		"explicit offsets, with redeliver.uncommitted=true and auto.offset.reset=earliest"})
}
