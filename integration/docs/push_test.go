package docs

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin/groupadmin"
	"ottla/internal/meta/endpoint"
	"ottla/protocol/config"
)

// failAPush returns when a new queue on a topic with records has failed to push one.
func failAPush(t *testing.T, client *kgo.Client, topic string) {
	retried := make(chan struct{}, 1)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		http.NotFound(w, r)
		if r.Header.Get("Ottla-Offset") == "0" && r.Header.Get("Ottla-Delivery-Count") == "2" {
			retried <- struct{}{}
		}
	}))
	t.Cleanup(server.Close)
	allow := kadm.AlterConfig{Name: "ottla.push.allow", Value: new(server.Listener.Addr().String())}
	_, err := kadm.NewClient(client).AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{allow})
	must(t, err)
	_, err = groupadmin.CreateQueue(t.Context(), client,
		groupadmin.QueueSpec{Name: "hooks", Topic: topic, Configs: map[string]string{
			config.PushURL: server.URL, config.PushSecret: endpoint.NewSecret(), "share.release.backoff.mode": "off",
		}})
	must(t, err)
	select {
	case <-retried:
	case <-time.After(time.Minute):
		t.Fatal("the record was not pushed twice")
	}
}
