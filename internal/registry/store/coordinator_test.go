package store

import (
	"errors"
	"testing"

	"ottla/internal/registry/api"
)

func TestARefusalIsDecidedAgainIfAWriteHasOverlappedIt(t *testing.T) {
	c := NewCoordinator(Options{})
	c.active.Store(&machine{state: NewState()})
	err := c.Decide(t.Context(), func(s *State) ([]Change, error) {
		before := s.Mode("s")
		s.Apply(PutMode("s", api.Import))
		if s.Mode("s") != before {
			return nil, errors.New("the decision has seen two states")
		}
		return nil, nil
	})
	if err != nil {
		t.Error(err)
	}
}
