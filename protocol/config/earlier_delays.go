package config

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
)

// SQSEarlierDelays names the group config that keeps a changed DelaySeconds from moving the messages sent before.
const SQSEarlierDelays = "ottla.sqs.earlier.delays"

// MaxEarlierDelays bounds the entries of SQSEarlierDelays.
const MaxEarlierDelays = 100

// EarlierDelay is the default delay of the records with a timestamp up to UntilMs, unless an entry before it applies.
type EarlierDelay struct{ UntilMs, DelayMs int64 }

// ParseEarlierDelays reads the value of SQSEarlierDelays.
func ParseEarlierDelays(value string) (delays []EarlierDelay, err error) {
	for entry := range strings.FieldsSeq(value) {
		until, delay, _ := strings.Cut(entry, ":")
		untilMs, untilErr := strconv.ParseUint(until, 10, 63)
		delayMs, delayErr := strconv.ParseUint(delay, 10, 63)
		if untilErr != nil || delayErr != nil {
			return nil, errors.New("each entry must be TIMESTAMP:DELAY, in milliseconds")
		}
		if len(delays) == MaxEarlierDelays {
			return nil, fmt.Errorf("there must be at most %d entries", MaxEarlierDelays)
		}
		delays = append(delays, EarlierDelay{int64(untilMs), int64(delayMs)})
	}
	return delays, nil
}

// FormatEarlierDelays is the inverse of ParseEarlierDelays.
func FormatEarlierDelays(delays []EarlierDelay) string {
	entries := make([]string, len(delays))
	for i, d := range delays {
		entries[i] = fmt.Sprintf("%d:%d", d.UntilMs, d.DelayMs)
	}
	return strings.Join(entries, " ")
}
