package access

import (
	"net"
	"testing"
	"testing/synctest"
)

func TestEveryAPIEnforcesWhatTheModelSays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1)
		result := Run(t, func() net.Conn { return c.dial(clientHost, 0) })
		if len(result.Uncovered) > 0 {
			t.Errorf("add cases to cases.go for %v", result.Uncovered)
		}
		t.Logf("%d requests, of which %d were denied", result.Requests, len(result.Denied))
	})
}
