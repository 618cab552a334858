package config

import (
	"errors"
	"strings"
)

// The topic configs that make the leader check records against the schema registry.
const (
	KeyValidation            = "ottla.schema.key.validation"
	ValueValidation          = "ottla.schema.value.validation"
	ConfluentKeyValidation   = "confluent.key.schema.validation"
	ConfluentValueValidation = "confluent.value.schema.validation"
)

const topicNameStrategy = "io.confluent.kafka.serializers.subject.TopicNameStrategy"

var schemaRows = []topicRow{
	{row{ConfluentKeyValidation, Boolean, "false", ClusterWide, applied, nil,
		"Checks keys at least as " + KeyValidation + "=id does."}, ""},
	{row{"confluent.key.subject.name.strategy", String, topicNameStrategy, ClusterWide, applied, onlyTopicName,
		"Names the subject against which keys are checked. Only the default, which means TOPIC-key, is accepted."}, ""},
	{row{ConfluentValueValidation, Boolean, "false", ClusterWide, applied, nil,
		"Checks values at least as " + ValueValidation + "=id does."}, ""},
	{row{"confluent.value.subject.name.strategy", String, topicNameStrategy, ClusterWide, applied, onlyTopicName,
		"Names the subject against which values are checked. Only the default, which means TOPIC-value, is " +
			"accepted."}, ""},
	{row{KeyValidation, String, "none", ClusterWide, applied, oneOf("none", "id", "full"),
		"What the leader requires of a key that is not null: with 'id' it names a schema of the subject TOPIC-key, " +
			"with 'full' it also decodes by that schema."}, ""},
	{row{ValueValidation, String, "none", ClusterWide, applied, oneOf("none", "id", "full"),
		"What the leader requires of a value that is not null: with 'id' it names a schema of the subject " +
			"TOPIC-value, with 'full' it also decodes by that schema."}, ""},
}

func onlyTopicName(value string) error {
	if value != topicNameStrategy {
		return errors.New("ottla checks records only against the subjects TOPIC-key and TOPIC-value, so the " +
			"strategy must be " + topicNameStrategy)
	}
	return nil
}

// IsSchemaConfig reports whether a topic config is about checks against the schema registry.
func IsSchemaConfig(name string) bool {
	for i := range schemaRows {
		if schemaRows[i].name == name {
			return true
		}
	}
	return false
}

// ChecksSchemas reports whether a topic with these overrides checks its keys or values. It allocates nothing.
func ChecksSchemas(overrides map[string]string) bool {
	for _, name := range [...]string{ValueValidation, KeyValidation, ConfluentValueValidation, ConfluentKeyValidation} {
		if value, set := overrides[name]; set {
			if value = strings.TrimSpace(value); value != "none" && !strings.EqualFold(value, "false") {
				return true
			}
		}
	}
	return false
}

var errCheckedDeadLetters = errors.New("a topic with errors.deadletterqueue.group.enable=true cannot check " +
	"records against schemas: dead letters are often malformed, and one that is refused would hold up its queue")
