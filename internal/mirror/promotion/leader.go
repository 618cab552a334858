package promotion

import (
	"fmt"

	"ottla/internal/meta/mirror/api"
	"ottla/internal/meta/mirror/state"
	"ottla/protocol"
)

// Order tells the leaders of a promoting topic what to do. It may be repeated.
type Order struct {
	Topic   protocol.TopicID `json:"topic"`
	Version protocol.Offset  `json:"version"`
	// Ends has the offset up to which each partition is to be copied and then frozen. Without it, the leaders
	// only say whether their forwards have ended. A forced promotion needs none.
	Ends []protocol.Offset `json:"ends,omitempty"`
}

// Answer is a leader's answer for one partition.
type Answer struct {
	Partition protocol.TopicPartition `json:"partition"`
	Waiting   string                  `json:"waiting,omitempty"` // why the order is not carried out yet
	End       state.End               `json:"end,omitzero"`
}

// Leader is a mirrored partition in one leadership.
type Leader interface {
	// Forwarding reports whether a forwarded batch is on its way to the source.
	Forwarding() bool
	Progress() (api.Partition, error)
	// Freeze returns once nothing more is copied while the topic has that version.
	Freeze(version protocol.Offset)
	// Abort aborts the open transactions. It returns where the copied records end, and how many transactions
	// have been aborted after them, in this call or before.
	Abort() (copied protocol.Offset, aborted int32, err error)
}

// Obey carries out as much of an order as is possible at once. t is the topic in the leader's metadata.
func Obey(o Order, t *state.Topic, partition int32, l Leader) Answer {
	a := Answer{Partition: protocol.TopicPartition{Topic: t.Name, Partition: partition}}
	var err error
	switch {
	case t.Version != o.Version:
		a.Waiting = "the leader has other metadata"
	case t.Forced:
		a.End, a.Waiting, err = cutOff(t.Version, l)
	case l.Forwarding():
		a.Waiting = "the source has not answered forwarded records"
	case int(partition) < len(o.Ends):
		a.End, a.Waiting, err = copyUpTo(o.Ends[partition], t.Version, l)
	}
	if err != nil {
		a.Waiting = err.Error()
	}
	return a
}

func copyUpTo(end, version protocol.Offset, l Leader) (_ state.End, waiting string, _ error) {
	switch p, err := l.Progress(); {
	case err != nil:
		return state.End{}, "", err
	case p.ContactMs == 0:
		return state.End{}, "the leader has not reached the source", nil
	case p.End < end:
		return state.End{}, "the source's last records have not been copied", nil
	}
	l.Freeze(version)
	return frozenEnd(l)
}

func cutOff(version protocol.Offset, l Leader) (_ state.End, waiting string, _ error) {
	l.Freeze(version)
	copied, aborted, err := l.Abort()
	if err != nil {
		return state.End{}, "", fmt.Errorf("open transactions cannot be aborted: %w", err)
	}
	end, waiting, err := frozenEnd(l)
	end.Offset, end.Aborted = copied, aborted
	return end, waiting, err
}

func frozenEnd(l Leader) (_ state.End, waiting string, _ error) {
	p, err := l.Progress()
	switch {
	case p.Committed < p.End:
		waiting = "the last records have not reached all in-sync replicas here"
	case p.OpenTransactions > 0:
		waiting = OpenTransaction
	}
	return state.End{Offset: p.End, LeaderEpoch: p.LeaderEpoch, SourceEnd: p.SourceEnd, ContactMs: p.ContactMs},
		waiting, err
}
