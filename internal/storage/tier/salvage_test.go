package tier

import (
	"errors"
	"testing"

	"ottla/log"
	"ottla/log/checkpoint"
	"ottla/protocol"
)

func (l *leader) Rebuild(change func(*log.Log) error) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.held {
		return errors.New("the leadership is not held")
	}
	return change(l.log)
}

func TestALogIsTruncatedOnlyWhereItIsKnownToDiverge(t *testing.T) {
	type epochs = []checkpoint.Epoch
	marked := epochs{{Epoch: 2, Start: 10}, {Epoch: 5, Start: 20}}
	for name, c := range map[string]struct {
		own   epochs
		among Offsets
		want  protocol.Offset // -1: nowhere
	}{
		"a prefix":                     {epochs{{Epoch: 2, Start: 10}}, Offsets{10, 20}, -1},
		"an epoch that went on":        {epochs{{Epoch: 2, Start: 10}}, Offsets{10, 25}, 20},
		"an epoch of its own":          {epochs{{Epoch: 2, Start: 10}, {Epoch: 3, Start: 15}}, Offsets{10, 25}, 15},
		"older than the marked epochs": {epochs{{Epoch: 1, Start: 0}}, Offsets{0, 10}, -1},
		"without epochs":               {nil, Offsets{0, 25}, -1},
		"not below the bucket's end":   {epochs{{Epoch: 2, Start: 10}}, Offsets{22, 25}, 22},
	} {
		at, found := divergence(c.own, marked, c.among)
		if found != (c.want >= 0) || found && at != c.want {
			t.Errorf("%s: got %d and %v, want %d", name, at, found, c.want)
		}
	}
}
