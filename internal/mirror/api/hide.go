package api

import (
	"slices"

	"ottla/protocol"
)

// Hide removes the topics and groups that are not visible. Their problems are replaced by one without a name,
// so that the mirror does not look healthy.
func (m *Mirror) Hide(visible func(protocol.ResourceType, string) bool) {
	hidden := func(f Finding) bool {
		return f.Topic != "" && !visible(protocol.ResourceTopic, f.Topic) ||
			f.Group != "" && !visible(protocol.ResourceGroup, f.Group)
	}
	troubled := slices.ContainsFunc(m.Problems, hidden)
	m.Problems, m.Warnings = slices.DeleteFunc(m.Problems, hidden), slices.DeleteFunc(m.Warnings, hidden)
	m.Groups = slices.DeleteFunc(m.Groups, func(g Group) bool { return hidden(Finding{Group: g.Name}) })
	m.Topics = slices.DeleteFunc(m.Topics, func(t Topic) bool {
		hide := hidden(Finding{Topic: t.Name})
		troubled = troubled || hide && len(t.Problems) > 0
		return hide
	})
	if troubled {
		m.Problems = append(m.Problems, Finding{Text: "A topic or group that you may not describe has a problem."})
	}
}
