package groups

import (
	"context"
	"testing"

	"ottla/controller/image"
	"ottla/internal/meta/mirror/position"
	"ottla/internal/meta/mirror/state"
	"ottla/internal/mirror/link"
	"ottla/protocol"
	"ottla/protocol/config"
)

// flakyStore fails its first rewind.
type flakyStore struct {
	position.Store
	rewinds int
}

func (s *flakyStore) Rewind(context.Context, string) error {
	if s.rewinds++; s.rewinds == 1 {
		return context.DeadlineExceeded
	}
	return nil
}

func TestAFailedRewindIsRepeated(t *testing.T) {
	store := &flakyStore{}
	f := New(&link.Link{Mirror: &state.Mirror{}}, &Coordinator{
		Store: store, Image: image.Empty,
		AlterConfigs: func(context.Context, protocol.Principal, string, map[string]*string) error { return nil },
	})
	if f.copyConfigs(t.Context(), "q", map[string]string{config.ShareFilter: "new"}, nil, true) == nil {
		t.Fatal("the failure is not reported")
	}
	for range 2 { // the configs no longer differ
		if err := f.copyConfigs(t.Context(), "q", nil, nil, true); err != nil || store.rewinds != 2 {
			t.Fatalf("%d rewinds, want 2; error %v", store.rewinds, err)
		}
	}
}

func TestANewCoordinatorRewindsAQueue(t *testing.T) {
	store, id := &flakyStore{}, position.ID{Name: "q", Share: true}
	f := New(&link.Link{Mirror: &state.Mirror{}}, &Coordinator{Store: store, Image: image.Empty})
	f.source, f.known = &bench{}, map[position.ID]*status{id: {}}
	f.known[id].hasConfigs, f.known[id].relevant = true, true
	for range 4 {
		f.followConfigs(t.Context(), []position.ID{id}, true)
	}
	if store.rewinds != 2 {
		t.Errorf("%d rewinds, want one that fails and one that succeeds", store.rewinds)
	}
}
