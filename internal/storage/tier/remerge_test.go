package tier

import (
	"slices"
	"testing"

	"ottla/internal/storage/object"
	"ottla/log/checkpoint"
	"ottla/protocol"
)

func TestALostObjectIsNotMergedFromAnotherHistory(t *testing.T) {
	footer := func(base, next protocol.Offset, epoch protocol.LeaderEpoch) *object.Footer {
		return &object.Footer{
			Range: object.Range{Base: base, Next: next, LastEpoch: epoch}, Epochs: []checkpoint.Epoch{{Epoch: epoch}},
		}
	}
	lost, first, second := footer(2, 6, 0).Range, footer(2, 4, 0), footer(4, 6, 0)
	others := []*object.Footer{footer(2, 6, 3), footer(2, 4, 3)}
	if got := ofHistory(others, lost, nil); len(got) > 0 {
		t.Errorf("took %v", got)
	}
	got, want := ofHistory(append(others, first, second), lost, nil), []object.Range{first.Range, second.Range}
	if !slices.Equal(got, want) {
		t.Errorf("took %v, want %v", got, want)
	}
}
