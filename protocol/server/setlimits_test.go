package server

import (
	"context"
	"errors"
	"net/netip"
	"testing"
	"testing/synctest"
)

func TestHostNamesInOverridesAreResolved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		first, second := netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("10.0.0.2")
		s := New(Options{LookupHost: func(ctx context.Context, _, host string) ([]netip.Addr, error) {
			switch host {
			case "known":
				return []netip.Addr{first, second}, nil
			case "hanging":
				<-ctx.Done()
			}
			return nil, errors.New("no such host")
		}})
		s.SetLimits(Limits{Connections: 10, PerIP: 1, PerHost: map[string]int{
			"known": 5, "10.0.0.2": 7, "unknown": 8, "hanging": 9,
		}})
		synctest.Wait()
		for ip, want := range map[netip.Addr]int{first: 5, second: 7, netip.MustParseAddr("10.0.0.3"): 1} {
			if got := s.conns.limitFor(ip); got != want {
				t.Errorf("%v may have %d connections, want %d", ip, got, want)
			}
		}
		if err := s.Shutdown(t.Context()); err != nil { // returns although a lookup hangs
			t.Error(err)
		}
	})
}
