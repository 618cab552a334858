package copier

import (
	"errors"
	"log/slog"

	"ottla/protocol"
)

// notice is something for the operator to read. Its cause is the same for all partitions that it concerns.
type notice struct{ cause, text string }

func noticeOf(err error) notice {
	cause := err
	for errors.Unwrap(cause) != nil {
		cause = errors.Unwrap(cause)
	}
	return notice{cause.Error(), err.Error()}
}

// notices logs each cause once for as long as it lasts, however many partitions it concerns.
type notices struct{ current, logged map[string]tally }

type tally struct {
	example    protocol.TopicPartition
	text       string
	partitions int
}

func (n *notices) add(topic string, partition int32, what notice) {
	if n.current == nil {
		n.current = map[string]tally{}
	}
	example := protocol.TopicPartition{Topic: topic, Partition: partition}
	n.current[what.cause] = tally{example, what.text, n.current[what.cause].partitions + 1}
}

// flush ends a round over all partitions.
func (n *notices) flush(logger *slog.Logger) {
	for cause, t := range n.current {
		if _, logged := n.logged[cause]; !logged {
			logger.Warn("mirror has a problem copying records",
				"partitions", t.partitions, "example", t.example.String(), "problem", t.text)
		}
	}
	n.logged, n.current = n.current, nil
}
