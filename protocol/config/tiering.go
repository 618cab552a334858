package config

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// Tiered reports whether a topic with these overrides is tiered. No broker default can make it so.
func Tiered(overrides map[string]string) bool {
	return strings.EqualFold(strings.TrimSpace(overrides["remote.storage.enable"]), "true")
}

// Compacted reports whether the cleanup.policy in force includes compact.
func Compacted(v Values) bool { return slices.Contains(v.List("cleanup.policy"), "compact") }

// ValidateTiering checks what a topic's settings of tiered storage say together, as Kafka does. v holds
// the topic's new overrides, which have passed ValidateTopic, over the broker's defaults. Unlike Kafka,
// it allows compaction.
func ValidateTiering(v Values) error {
	if !Tiered(v.Override) {
		return nil
	}
	for _, unit := range []string{"bytes", "ms"} {
		if err := validateLocalRetention(v, unit); err != nil {
			return err
		}
	}
	return nil
}

func validateLocalRetention(v Values, unit string) error {
	const unlimited, likeTotal = -1, -2
	totalName, localName, lagName := "retention."+unit, "local.retention."+unit, "remote.copy.lag."+unit
	total, local, lag := max(v.Int(totalName), unlimited), v.Int(localName), v.Int(lagName)
	if local == likeTotal {
		local = total
	}
	switch {
	case total != unlimited && local == unlimited:
		return invalidError{"-1", localName,
			fmt.Sprintf("Value must not be -1 as %s value is set as %d.", totalName, total)}
	case total != unlimited && local > total:
		return invalidError{strconv.FormatInt(local, 10), localName,
			fmt.Sprintf("Value must not be more than %s property value: %d", totalName, total)}
	case local != unlimited && lag > local:
		return invalidError{strconv.FormatInt(lag, 10), lagName,
			fmt.Sprintf("Value must not exceed %s (effective value: %d)", localName, local)}
	case local != total && v.Bool("remote.log.copy.disable"):
		return wholeError(fmt.Sprintf("With `remote.log.copy.disable=true` no more records are copied to the object "+
			"store, so `%s` must be -2 or equal to `%s`.", localName, totalName))
	}
	return nil
}
