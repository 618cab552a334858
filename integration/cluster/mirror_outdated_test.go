package cluster

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin/mirroradmin"
	"ottla/internal/meta/mirror/api"
	"ottla/internal/meta/mirror/state"
)

func TestABrokerWithOutdatedMetadataDoesNotDenyANewMirror(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newMirrorRig(t, 1, 3)
		r.source.createTopic("t", 1)
		cl := r.target.all.client(t, kgo.RequestTimeoutOverhead(mirroradmin.MirrorCommandTimeout))
		expect := func(node int, req api.Request, want error) {
			t.Helper()
			req.Mirror = rigMirror
			resp, err := mirroradmin.AskMirror(t.Context(), cl.SeedBrokers()[node], req)
			if !errors.Is(err, want) || len(resp.Refused) > 0 {
				t.Fatalf("%s: got %v and %v, want %v", req.Op, err, resp.Refused, want)
			}
		}
		describe := api.Request{Op: api.Describe}
		expect(2, describe, kerr.ResourceNotFound)

		for i := range 2 {
			r.target.network.Cut(r.target.host(i), r.target.host(2))
		}
		expect(0, r.creation(state.Settings{}), nil)
		expect(2, describe, kerr.RequestTimedOut)

		for i := range 2 {
			r.target.network.Heal(r.target.host(i), r.target.host(2))
		}
		time.Sleep(10 * time.Second)
		expect(2, describe, nil)
	})
}
