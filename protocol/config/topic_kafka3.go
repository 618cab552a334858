package config

// This file has the topic configs that Kafka 3.9 accepts and Kafka 4 does not. Applications that create their own
// topics set them.

import (
	"errors"
	"slices"
	"strconv"
	"strings"

	"ottla/internal/base/lazy"
)

var kafka3TopicRows = []topicRow{
	{row{"message.downconversion.enable", Boolean, "true", ClusterWide, inert, nil,
		"Lets consumers fetch in message formats 0 and 1, which ottla always does."}, ""},
	{row{"message.format.version", String, "3.0-IV1", ClusterWide, inert, kafkaVersion,
		"The release of Kafka whose message format is stored. Kafka 3 ignores it too."}, ""},
	{row{"message.timestamp.difference.max.ms", Long, maxInt64, ClusterWide, applied, atLeast(0),
		"Stands for message.timestamp.before.max.ms and message.timestamp.after.max.ms, unless they are set to a " +
			"limit. Milliseconds."}, ""},
}

var kafkaVersionPattern = lazy.Regexp(`^\d+(\.\d+)+(-IV\d+)?$`)

func kafkaVersion(value string) error {
	if !kafkaVersionPattern().MatchString(value) {
		return errors.New("it must be a version of Kafka, such as 2.8 or 3.0-IV1")
	}
	return nil
}

func isKafka3Config(name string) bool {
	return slices.ContainsFunc(kafka3TopicRows, func(r topicRow) bool { return r.name == name })
}

// OnlyInKafka3 reports whether Kafka 4 refuses a valid topic config, as do the releases before ottla.metadata level 9.
func OnlyInKafka3(name, value string) bool {
	if name != "segment.bytes" {
		return isKafka3Config(name)
	}
	size, err := strconv.ParseInt(strings.TrimSpace(value), 10, 64)
	return err == nil && size < mebi
}
