// Package tableconfig reads the topic configs that shape an Iceberg table. No broker default can change them.
package tableconfig

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"ottla/internal/base/lazy"
)

// The topic configs.
const (
	Upsert      = "ottla.iceberg.upsert"
	PartitionBy = "ottla.iceberg.partition.by"
	RetentionMs = "ottla.iceberg.retention.ms"
)

// Names lists the topic configs.
var Names = []string{Upsert, PartitionBy, RetentionMs}

// Settings has the values of the topic configs.
type Settings struct {
	Upsert       bool
	Partitioning Partitioning
	RetentionMs  int64 // -1 keeps all rows
}

// Partitioning is zero for a table that is not partitioned.
type Partitioning struct {
	Transform string // hour, day, month or identity
	Column    string
}

// Of returns the settings of a topic with these overrides. An invalid value counts as the default.
func Of(overrides map[string]string) Settings {
	s := Settings{Upsert: strings.EqualFold(strings.TrimSpace(overrides[Upsert]), "true"), RetentionMs: -1}
	if p, ok := parsePartitioning(overrides[PartitionBy]); ok {
		s.Partitioning = p
	} else if !s.Upsert {
		s.Partitioning = Partitioning{"day", "timestamp"}
	}
	retention := cmp.Or(strings.TrimSpace(overrides[RetentionMs]), "-1") // an error would allocate for every topic
	if ms, err := strconv.ParseInt(retention, 10, 64); err == nil {
		s.RetentionMs = ms
	}
	return s
}

// UpsertMode returns mode for an upsert table, and otherwise "".
func (s Settings) UpsertMode(mode string) string {
	if s.Upsert {
		return mode
	}
	return ""
}

// Check returns why a topic's overrides contradict each other.
func Check(overrides map[string]string) error {
	switch s := Of(overrides); {
	case s.Upsert && s.Partitioning != Partitioning{}:
		return fmt.Errorf("an upsert table is not partitioned, so unset %s", PartitionBy)
	case s.Upsert && s.RetentionMs >= 0:
		return fmt.Errorf("a row of an upsert table stays until its key is deleted, so unset %s", RetentionMs)
	}
	return nil
}

// CheckPartitioning checks a value of PartitionBy.
func CheckPartitioning(value string) error {
	if _, ok := parsePartitioning(value); !ok {
		return errors.New("it must be none, hour, day, month, COLUMN, hour(COLUMN), day(COLUMN), month(COLUMN) or " +
			"identity(COLUMN), with a top-level column whose name has only ASCII letters, digits and underscores")
	}
	return nil
}

// A column's name becomes one in Avro, which allows no other characters.
var transformPattern = lazy.Regexp(`^(hour|day|month|identity)\(([A-Za-z_]\w*)\)$`)

func parsePartitioning(value string) (_ Partitioning, ok bool) {
	value = strings.TrimSpace(value)
	switch value {
	case "", "none":
		return Partitioning{}, value != ""
	case "hour", "day", "month":
		return Partitioning{value, "timestamp"}, true
	}
	if !strings.Contains(value, "(") {
		value = "identity(" + value + ")"
	}
	parts := transformPattern().FindStringSubmatch(value)
	if parts == nil {
		return Partitioning{}, false
	}
	return Partitioning{parts[1], parts[2]}, true
}
