package node

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"ottla/internal/admin/groupadmin"
	"ottla/internal/meta/finding"
	"ottla/protocol/config"
)

func TestHealthReportsSlowedPushUntilARequestSucceeds(t *testing.T) {
	var repaired atomic.Bool
	endpoint := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Connection", "close") // an idle connection would stop the bubble's clock
		if !repaired.Load() {
			w.WriteHeader(http.StatusInternalServerError)
		}
	}))
	defer endpoint.Close()
	allow := func(c storageTestCluster) { c.properties["ottla.push.allow"] = endpoint.Listener.Addr().String() }
	withPreparedDirectory(t, 1, allow, func(d directoryTest) {
		d.createWithCLI(groupadmin.QueueSpec{Name: "q", Partitions: 1, Configs: map[string]string{
			config.PushURL: endpoint.URL, config.PushSecret: "whsec_MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3",
		}})
		d.send("q", strings.Repeat("a ", 100))
		time.Sleep(10 * time.Second)
		held := d.findings(finding.QueueHeld)
		if len(held) != 1 || !strings.Contains(held[0].Message, "push has slowed") {
			d.Errorf("while the endpoint fails: %+v", held)
		}
		repaired.Store(true)
		time.Sleep(5 * time.Second)
		if held := d.findings(finding.QueueHeld); len(held) > 0 {
			d.Errorf("after its repair: %+v", held)
		}
	})
}
