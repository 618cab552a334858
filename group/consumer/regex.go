package consumer

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"regexp/syntax"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/group/kind"
	"ottla/group/runtime"
	"ottla/protocol"
)

const (
	maxRegexBytes = 16 << 10
	// maxRegexSize bounds a regex with its repetitions expanded, which is what matching costs.
	maxRegexSize = 32 << 10
	maxRegexes   = 1000 // distinct ones in a group
	// maxMatchBytes bounds the topic names that one regex matches. It keeps the record writable.
	maxMatchBytes = 640 << 10

	// A group's regexes are resolved again when topics or ACLs change, at most once in minRefresh.
	// They are also resolved every maxRefresh, for an authorizer whose rules are not in the metadata.
	minRefresh = time.Second
	maxRefresh = 10 * time.Minute
)

// parseRegex checks the RE2 syntax and the limits.
func parseRegex(regex string) (*syntax.Regexp, error) {
	if len(regex) > maxRegexBytes {
		return nil, protocol.Errorf(kerr.InvalidRegularExpression,
			"SubscribedTopicRegex has %d bytes, more than the limit of %d.", len(regex), maxRegexBytes)
	}
	tree, err := syntax.Parse(regex, syntax.Perl)
	if err == nil && expandedSize(tree) > maxRegexSize {
		err = fmt.Errorf("its repetitions expand to more than %d characters", maxRegexSize)
	}
	if err == nil {
		return tree, nil
	}
	cause := err.Error()
	if syntaxErr, ok := errors.AsType[*syntax.Error](err); ok {
		cause = syntaxErr.Code.String()
	}
	return nil, protocol.Errorf(kerr.InvalidRegularExpression,
		"SubscribedTopicRegex `%s` is not a valid regular expression: %s.", regex, cause)
}

func expandedSize(re *syntax.Regexp) int {
	size := 1
	if re.Op == syntax.OpLiteral {
		size = len(re.Rune)
	}
	for _, sub := range re.Sub {
		size += expandedSize(sub)
	}
	if re.Op == syntax.OpRepeat {
		size *= max(re.Min, re.Max, 1)
	}
	return min(size, maxRegexSize+1)
}

// checkRegexCount refuses a member's change of regex if the group would have too many.
func (c *change) checkRegexCount(old, next string) error {
	users, _ := c.g.regexes.Get(old)
	if _, known := c.g.regexes.Get(next); known || next == "" || users == 1 || c.g.regexes.Len() < maxRegexes {
		return nil
	}
	return protocol.Errorf(kerr.InvalidRegularExpression,
		"The members of group %s already use %d different regular expressions, which is the limit.", c.id, maxRegexes)
}

// dropUnusedRegexes deletes the matches of the regexes that the changed members were the last to use.
func (c *change) dropUnusedRegexes() {
	if c.g.matches.Len() == 0 {
		return
	}
	used := c.tally(c.g.regexes, regexOf)
	for _, regex := range kind.SortedKeys(c.g.matches) {
		if used[regex] == 0 {
			c.write(regexRecord, regex, nil)
		}
	}
}

// regexRefresh is the soft state of a group's regexes.
type regexRefresh struct {
	running *Resolution // nil if there is none
	version int64       // of the topics at the start of the last resolution; 0 if another is needed
	started time.Time   // of the last resolution
}

// Resolution matches a group's regexes against all topics. That can take long, so it runs outside the
// shard's turn. A group has one at a time.
type Resolution struct {
	Group   string
	live    *liveGroup
	topics  kind.Topics
	regexes []string
	matches map[string][]string

	abandoned atomic.Bool
}

// regexesToResolve returns the resolution that the group needs now, or nil.
func (c *change) regexesToResolve() *Resolution {
	r := &c.live.regexes
	for id, m := range c.members {
		if old := c.g.member(id); m != nil && m.regex != "" && (old == nil || old.regex != m.regex) {
			if _, resolved := c.matching(m.regex); !resolved {
				r.version, r.started = 0, time.Time{}
			}
		}
	}
	if r.running != nil && r.running.abandoned.Load() {
		r.running, r.version = nil, 0
	}
	if r.running != nil || c.g.regexes.Len() == 0 && len(c.members) == 0 {
		return nil
	}
	version, age := c.cluster.Versions().Topics, c.s.now.Sub(r.started)
	if age < minRefresh || r.version == version && age < maxRefresh {
		return nil
	}
	regexes := slices.Sorted(maps.Keys(c.tally(c.g.regexes, regexOf)))
	if len(regexes) == 0 {
		return nil
	}
	r.version, r.started = version, c.s.now
	r.running = &Resolution{Group: c.id, live: c.live, topics: c.cluster, regexes: regexes}
	return r.running
}

// Run finds the topics whose whole name matches and that mayDescribe allows. As in Kafka, the
// permissions are those of the member whose heartbeat started the resolution. A regex that causes an
// error keeps its previous topics; the others are still resolved.
func (r *Resolution) Run(ctx context.Context, mayDescribe func(topic string) bool) (err error) {
	r.matches = map[string][]string{}
	for _, regex := range r.regexes {
		topics, matchErr := r.match(ctx, regex, mayDescribe)
		if matchErr == nil {
			r.matches[regex] = topics
		} else if err == nil {
			err = fmt.Errorf("regular expression %.200q: %w", regex, matchErr)
		}
	}
	return err
}

func (r *Resolution) match(ctx context.Context, regex string, mayDescribe func(string) bool) ([]string, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	tree, err := parseRegex(regex)
	if err != nil {
		return nil, err
	}
	pattern, err := regexp.Compile(`\A(?:` + tree.String() + `)\z`)
	if err != nil {
		return nil, err
	}
	var topics []string
	size := 0
	for t := range r.topics.AllTopics() {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		if pattern.MatchString(t.Name) && mayDescribe(t.Name) {
			topics = append(topics, t.Name)
			size += len(t.Name) + 2
		}
	}
	if size > maxMatchBytes {
		return nil, fmt.Errorf("the matching topic names have %d bytes, more than the limit of %d", size, maxMatchBytes)
	}
	return topics, nil
}

// Resolved stores what has changed in the result of a resolution, and starts a new group epoch for it.
func (s *Groups) Resolved(now time.Time, r *Resolution) runtime.Effects {
	s.now = now
	g := s.group(r.Group)
	r.live.regexes.running = nil
	if g == nil || s.live[r.Group] != r.live {
		return runtime.Effects{}
	}
	c := s.begin(r.Group, g)
	c.accept()
	reason, size := "", 0
	for _, regex := range slices.Sorted(maps.Keys(r.matches)) {
		topics := r.matches[regex]
		old, resolved := g.matches.Get(regex)
		if _, used := g.regexes.Get(regex); !used || resolved && slices.Equal(old, topics) {
			continue
		}
		if size > maxTargetBytes {
			r.live.regexes.version = 0 // the next resolution writes the rest
			break
		}
		put(&c.matches, regex, topics)
		c.write(regexRecord, regex, encodeMatches(topics, now.UnixMilli()))
		size += kind.RecordSize(c.records[len(c.records)-1])
		if !slices.Equal(old, topics) {
			reason = "the topics that match a regular expression changed" // the expression may name a topic
		}
	}
	c.updateEpoch(reason)
	return c.effects()
}

// Abandon ends a resolution whose result could not be queued, so that a heartbeat starts another.
// Unlike the other methods it may be called from any goroutine.
func (r *Resolution) Abandon() { r.abandoned.Store(true) }
