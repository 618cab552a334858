package groups

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/meta/mirror/api"
	"ottla/internal/meta/mirror/position"
	"ottla/internal/mirror/source"
	"ottla/protocol"
	"ottla/protocol/config"
)

const (
	// A failure that may pass by itself is reported after problemDelay.
	problemDelay = 15 * time.Second
	// A group counts as active on the source for activeWindow after its offsets have changed there.
	activeWindow = 15 * time.Second
	maxFindings  = 100
)

// status is what the rounds have found out about a group.
type status struct {
	listed
	observation
	readAt, changedAt, conflictAt time.Time
	copiedAt                      time.Time // of the latest reading that is stored in full
	deletedAt                     time.Time // when its positions here were found to be gone

	behind  bool
	err     error
	failing outage

	topics     []string          // those of the mirror in which it has positions
	configs    map[string]string // the source's
	configsAt  time.Time
	configsErr error
}

// observation compares a group's positions in followed partitions with this cluster's.
type observation struct {
	relevant    bool // it has any
	mirrored    bool // some are in a topic that is not promoted
	membersHere bool
	storedHere  bool
	closed      bool
	missing     int // those that a closed share group lacks here
	moved       int // those that it consumes here
	// The sums of all offsets and of the moved ones show commits at the source.
	sum, movedSum protocol.Offset
}

func (st *status) observe(s scope, at time.Time, theirs position.Set, g position.Group) {
	now := observation{mirrored: s.isMirrored(theirs), membersHere: g.Members, closed: g.Closed}
	for tp, p := range theirs {
		if !s.follows(tp) {
			continue
		}
		now.relevant, now.sum = true, now.sum+p.Offset
		if g.Moved(tp.Topic) {
			now.moved, now.movedSum = now.moved+1, now.movedSum+p.Offset
		}
		if _, exists := g.Stored[tp]; exists {
			now.storedHere = true
		} else if g.Closed {
			now.missing++
		}
	}
	if st.relevant && !now.relevant && len(theirs) > 0 {
		// Its topics are forced or stopped. The report goes on telling how old its offsets are.
		st.mirrored, st.membersHere = false, false
		return
	}
	if st.storedHere && now.relevant && !now.storedHere && !now.mirrored {
		st.deletedAt = at
	}
	if st.relevant && now.sum != st.sum {
		st.changedAt = at
	}
	if now.moved == st.moved && now.movedSum != st.movedSum {
		st.conflictAt = at
	}
	st.observation, st.readAt, st.topics = now, at, s.topicsOf(theirs)
}

func (st *status) describe(id position.ID, sourceUp, waits bool) api.Group {
	g := api.Group{Name: id.Name, State: api.GroupCopied}
	g.ActiveOnSource = sourceUp && (st.members || st.opaque && time.Since(st.changedAt) < activeWindow)
	g.ReadsCopy = st.membersHere && st.mirrored
	if !st.copiedAt.IsZero() {
		g.CopiedMs = st.copiedAt.UnixMilli()
	}
	switch {
	case st.behind, waits && sourceUp:
		g.State = api.GroupBehind
	case st.moved > 0 || st.membersHere:
		g.State = api.GroupMoved
	case st.err != nil:
		g.State = api.GroupBehind
	}
	return g
}

// Report returns what the latest round has found.
func (f *Follower) Report() api.Report {
	f.mu.Lock()
	defer f.mu.Unlock()
	r := f.report
	r.Groups, r.Problems, r.Warnings = slices.Clone(r.Groups), slices.Clone(r.Problems), slices.Clone(r.Warnings)
	return r
}

// publish makes the report after a round that ended with err.
func (f *Follower) publish(err error) {
	s := f.scope()
	sourceUp := !f.outage.lasted(0) && !s.isIdle()
	r := api.Report{Warnings: f.refreshes.warnings()}
	if isFinal(err) || err != nil && f.failing.lasted(problemDelay) {
		r.Problems = append(r.Problems, api.Finding{Text: fmt.Sprintf("Group offsets are not being copied: %v", err)})
	}
	for id, st := range f.known {
		if BrokerOf(s.img, id.Name) != f.link.Broker {
			continue
		}
		if sourceUp && st.err != nil && (isFinal(st.err) || st.failing.lasted(problemDelay)) {
			r.Problems = append(r.Problems, finding(id, "is not being copied: %v", st.err))
		}
		if st.relevant || st.readAt.IsZero() {
			r.Groups = append(r.Groups, st.describe(id, sourceUp, f.refreshes.waits(id)))
			r.Warnings = append(r.Warnings, f.warnings(s, id, st, sourceUp)...)
		}
	}
	if !sourceUp {
		r.Warnings = append(r.Warnings, f.storedOmissions(s)...)
	}
	slices.SortFunc(r.Groups, func(a, b api.Group) int { return cmp.Compare(a.Name, b.Name) })
	r.Problems, r.Warnings = shorten(r.Problems, "problems"), shorten(r.Warnings, "warnings")
	f.mu.Lock()
	defer f.mu.Unlock()
	f.report, f.holding = r, f.held != nil
}

func (f *Follower) warnings(s scope, id position.ID, st *status, sourceUp bool) (found []api.Finding) {
	warn := func(format string, args ...any) { found = append(found, finding(id, format, args...)) }
	if sourceUp && (st.members && st.membersHere || time.Since(st.conflictAt) < activeWindow) {
		warn("consumes on both clusters, so records may be processed twice. Stop it on one of them.")
	}
	if time.Since(st.deletedAt) < failureMemory {
		warn("was deleted here, and is copied again because the source has it. Delete it there first.")
	}
	if st.missing > 0 {
		warn("is in use here, so its start offsets in %d other partitions are not copied. Reset them here.", st.missing)
	}
	if st.configsErr != nil {
		warn("may have configs that are not copied: %v", st.configsErr)
	} else if names := differing(st.configs, s.img.Config(config.Group, id.Name)); len(names) > 0 {
		warn(notCopied, strings.Join(names, ", "))
	}
	if owner, ok := s.img.QueueOwner(id.Name); ok && owner == f.owner() {
		warn("is a queue without its owner's rights, which dead letters, a filter and the deletion of finished " +
			"records need. Run `ottla queue create` here as its owner when it moves.")
	}
	if id.Share && !st.closed {
		found = append(found, api.Finding{Text: "Share groups go on here at each partition's oldest unfinished " +
			"record. Later acknowledgements, delivery counts and locks are not copied."})
	}
	return found
}

const notCopied = "has configs that are not copied: %s. Set them here when it moves."

// storedOmissions warns of the configs that are still unset in the groups whose configs this broker has not read.
func (f *Follower) storedOmissions(s scope) (found []api.Finding) {
	read := map[string]bool{}
	for id, st := range f.known {
		read[id.Name] = read[id.Name] || !st.configsAt.IsZero()
	}
	for _, o := range s.img.Omissions(f.link.Mirror.Name) {
		ours := s.img.Config(config.Group, o.Name)
		unset := slices.DeleteFunc(o.Lines, func(name string) bool { _, set := ours[name]; return set })
		if o.Group && len(unset) > 0 && !read[o.Name] && BrokerOf(s.img, o.Name) == f.link.Broker {
			found = append(found, finding(position.ID{Name: o.Name}, notCopied, strings.Join(unset, ", ")))
		}
	}
	return found
}

func finding(id position.ID, format string, args ...any) api.Finding {
	text := "Group " + protocol.Printable(id.Name) + " " + fmt.Sprintf(format, args...)
	return api.Finding{Group: id.Name, Text: text}
}

func shorten(all []api.Finding, what string) []api.Finding {
	slices.SortFunc(all, func(a, b api.Finding) int {
		return cmp.Or(cmp.Compare(a.Group, b.Group), cmp.Compare(a.Text, b.Text))
	})
	if all = slices.Compact(all); len(all) <= maxFindings {
		return all
	}
	more := api.Finding{Text: fmt.Sprintf("Groups have %d more %s.", len(all)-maxFindings, what)}
	return append(all[:maxFindings], more)
}

// explain words the source's error for a request about a group that needs the given permission.
func explain(err error, permission string) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, kerr.GroupAuthorizationFailed):
		return fmt.Errorf("grant the mirror's user %s on the group at the source: %w", permission, err)
	}
	return source.Explain(err)
}
