package state

import (
	"cmp"
	"regexp"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/protocol"
)

const maxPatternBytes = 32 << 10

// Selection is the compiled patterns of Settings.
type Selection struct{ topics, excluded, groups *regexp.Regexp }

// Selection compiles the patterns.
func (s Settings) Selection() (Selection, error) {
	topics, topicsErr := compile("topics", s.Topics)
	excluded, excludedErr := compile("excluded topics", s.ExcludeTopics)
	groups, groupsErr := compile("groups", s.Groups)
	return Selection{topics, excluded, groups}, cmp.Or(topicsErr, excludedErr, groupsErr)
}

func compile(what, pattern string) (*regexp.Regexp, error) {
	if pattern == "" {
		return nil, nil
	}
	if len(pattern) > maxPatternBytes {
		return nil, protocol.Errorf(kerr.InvalidRequest, "The pattern of %s exceeds %d bytes.", what, maxPatternBytes)
	}
	re, err := regexp.Compile(pattern)
	if err != nil {
		return nil, protocol.Errorf(kerr.InvalidRequest, "The pattern of %s is invalid: %v", what, err)
	}
	re.Longest()
	return re, nil
}

func matchesWhole(re *regexp.Regexp, name string) bool {
	span := re.FindStringIndex(name)
	return span != nil && span[1]-span[0] == len(name)
}

// Topic reports whether the patterns select a topic. The caller leaves out internal ones.
func (s Selection) Topic(name string) bool {
	return (s.topics == nil || matchesWhole(s.topics, name)) && (s.excluded == nil || !matchesWhole(s.excluded, name))
}

// Group reports whether the patterns select a group.
func (s Selection) Group(name string) bool { return s.groups == nil || matchesWhole(s.groups, name) }
