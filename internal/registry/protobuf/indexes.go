package protobuf

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Serializers disagree on the index of a nested message that follows a map field. Those for Python, Go and .NET
// count the map's entry type. The one for JavaScript does not, nor does Java's when it normalizes. Besides, the
// canonical text does not say where a map<K, V> field stood among the nested messages.
//
// So indexes count the messages that the text writes out, as Confluent's Java deserializer does. If that gives no
// message, a map entry, or a message that the payload does not fit, the other ways to count are tried.

const maxCandidates = 4

// indexed returns the file whose messages the indexes count. A file that has only one public import stands for it.
func (s *parsed) indexed() *file {
	f := s.root
	others := len(f.imports) + len(f.services) + len(f.top.messages) + len(f.top.enums) + len(f.top.extends)
	if len(f.public) == 1 && others == 0 {
		return cmp.Or(s.fileAt(f.public[0]), f)
	}
	return f
}

// candidates are the messages that indexes may mean, the likeliest first.
type candidates struct {
	messages [maxCandidates]*message
	count    int
}

func (c *candidates) add(m *message) {
	if c.count < maxCandidates && !m.mapEntry && !slices.Contains(c.messages[:c.count], m) {
		c.messages[c.count] = m
		c.count++
	}
}

func (c *candidates) addChildren(parent *message, index int) {
	total := len(parent.messages) + len(parent.implied)
	if index < 0 || index >= total {
		return
	}
	if index < len(parent.messages) {
		c.add(parent.messages[index])
	}
	// The writer has counted all, none or some of the entries before the message.
	lowest, highest := max(0, index-(total-len(parent.ordinary))), min(index, len(parent.ordinary)-1)
	for i := highest; i >= lowest && c.count < maxCandidates; i-- {
		c.add(parent.ordinary[i])
		c.add(parent.ordinary[lowest])
	}
}

func (s *parsed) candidates(indexes []int) (candidates, error) {
	path := indexes
	if len(path) == 0 {
		path = []int{0}
	}
	var found candidates
	found.add(&s.indexed().top)
	for _, index := range path {
		var children candidates
		for _, parent := range found.messages[:found.count] {
			children.addChildren(parent, index)
		}
		found = children
	}
	if found.count == 0 {
		return found, fmt.Errorf("the schema has no message with the indexes %v", append([]int(nil), path...))
	}
	return found, nil
}

// messageOf validates a payload, and returns the candidate that leaves the fewest of its values unknown.
func (s *parsed) messageOf(payload []byte, indexes []int) (best *message, fewest int, err error) {
	found, err := s.candidates(indexes)
	for _, m := range found.messages[:found.count] {
		v := s.newValidator()
		switch invalid := v.message(m, payload, 0); {
		case invalid != nil:
			err = cmp.Or(err, invalid)
		case v.unknown == 0:
			return m, 0, nil
		case best == nil || v.unknown < fewest:
			best, fewest = m, v.unknown
		}
	}
	if best == nil {
		return nil, 0, err
	}
	return best, fewest, nil
}

func (s *parsed) TypeName(payload []byte, indexes []int) string {
	m, _, err := s.messageOf(payload, indexes)
	if err != nil {
		return ""
	}
	return m.fullName
}

// Message takes a name with or without the package.
func (s *parsed) Message(name string) ([]int, error) {
	top := &s.indexed().top
	if len(top.ordinary) == 0 {
		return nil, errors.New("the schema has no message")
	}
	if name == "" {
		return []int{0}, nil
	}
	local := strings.TrimPrefix(strings.TrimPrefix(name, "."), top.name+".")
	for _, spelling := range []string{local, name} {
		if indexes := indexesOf(top, spelling); indexes != nil {
			return indexes, nil
		}
	}
	return nil, fmt.Errorf("the schema has no message %.100q; its first message is %s", name, top.ordinary[0].fullName)
}

func indexesOf(m *message, name string) (indexes []int) {
	for part := range strings.SplitSeq(name, ".") {
		i := slices.IndexFunc(m.messages, func(child *message) bool { return child.name == part && !child.mapEntry })
		if i < 0 {
			return nil
		}
		indexes, m = append(indexes, i), m.messages[i]
	}
	return indexes
}
