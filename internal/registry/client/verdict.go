package client

import (
	"strings"

	"ottla/internal/base/lazy"
)

// positionalPath matches a message that names its field, and ends with an Avro or Protobuf path that only numbers it.
var positionalPath = lazy.Regexp(`^(Field '.*) \(at path '(/[\w/]+|#/[\w/]+/\d+)'\)$`)

// Sentences rewrites the messages of a verdict, which look like {name:'value', ...}, for people.
func Sentences(messages []string) (sentences []string) {
	const punctuation = ` '"}`
	for _, m := range messages {
		_, description, described := strings.Cut(m, "description:")
		_, level, _ := strings.Cut(m, "compatibility:")
		switch name, value, _ := strings.Cut(m, ":"); {
		case name == "{errorType" && described:
			description, _, _ = strings.Cut(description, ", additionalInfo:")
			m = strings.TrimLeft(strings.TrimSuffix(strings.TrimSuffix(description, "}"), "'"), punctuation)
			m = positionalPath().ReplaceAllString(m, "$1.")
		case name == "{oldSchemaVersion":
			m = "The old schema is version " + strings.Trim(value, punctuation) + "."
		case name == "{validateFields", name == "{compatibility":
			m = "The compatibility level is " + strings.Trim(level, punctuation) + "."
		case name == "{oldSchema":
			continue
		}
		sentences = append(sentences, m)
	}
	return sentences
}
