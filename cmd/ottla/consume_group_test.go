package main

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kerr"
)

func TestConsumeWaitsForTheCoordinatorButNotForever(t *testing.T) {
	unavailable := fmt.Errorf("unable to fetch offsets: %w", kerr.CoordinatorNotAvailable)
	for name, c := range map[string]struct {
		err      error
		failures int
		want     error
	}{
		"the coordinator appears": {unavailable, 20, nil},
		"it never does":           {unavailable, 1000, unavailable},
		"a permanent error":       {kerr.GroupAuthorizationFailed, 1, kerr.GroupAuthorizationFailed},
	} {
		synctest.Test(t, func(t *testing.T) {
			calls := 0
			_, err := awaitCoordinator(t.Context(), func() (int, error) {
				if calls++; calls <= c.failures {
					return 0, c.err
				}
				return calls, nil
			})
			if !errors.Is(err, c.want) {
				t.Errorf("%s: got %v, want %v", name, err, c.want)
			}
		})
	}
}
