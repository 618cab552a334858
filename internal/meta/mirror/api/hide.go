package api

import (
	"slices"
	"strings"

	"ottla/protocol"
)

// Hide removes the topics and groups that are not visible. Their problems are replaced by one without a name,
// so that the mirror does not look healthy.
func (m *Mirror) Hide(visible func(protocol.ResourceType, string) bool) {
	secret := map[string]bool{}
	for _, t := range m.Topics {
		secret[t.Name] = !visible(protocol.ResourceTopic, t.Name)
	}
	hidden := func(f Finding) bool {
		if f.Topic == "" && mentions(f.Text, secret) { // an error of a request about all topics may name one
			return true
		}
		return f.Topic != "" && !visible(protocol.ResourceTopic, f.Topic) ||
			f.Group != "" && !visible(protocol.ResourceGroup, f.Group)
	}
	troubled := slices.ContainsFunc(m.Problems, hidden)
	m.Problems, m.Warnings = slices.DeleteFunc(m.Problems, hidden), slices.DeleteFunc(m.Warnings, hidden)
	m.Groups = slices.DeleteFunc(m.Groups, func(g Group) bool { return hidden(Finding{Group: g.Name}) })
	m.Topics = slices.DeleteFunc(m.Topics, func(t Topic) bool {
		hide := secret[t.Name]
		troubled = troubled || hide && len(t.Problems) > 0
		return hide
	})
	if troubled {
		m.Problems = append(m.Problems, Finding{Text: "A topic or group that you may not describe has a problem."})
	}
}

// mentions reports whether a word of text is one of the topics, or a partition of one.
func mentions(text string, topics map[string]bool) bool {
	for word := range strings.FieldsSeq(text) {
		word = strings.Trim(word, `"'(),:;`)
		if topics[word] || topics[strings.TrimSuffix(word, ".")] || topics[word[:max(0, strings.LastIndex(word, "-"))]] {
			return true
		}
	}
	return false
}
