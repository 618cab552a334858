package importer_test

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol/config"
)

func TestGroupConfigsAndValidSubscriptionsAreImported(t *testing.T) {
	k := newKafka(t)
	k.topic("a", nil)
	k.config(config.Group, "billing", "consumer.session.timeout.ms", "60000")
	k.config(config.ClientMetrics, "apps", "metrics", "*")
	// Java's possessive quantifier is not RE2. Without its pattern this would match every client.
	k.config(config.ClientMetrics, "java", "metrics", "*")
	k.config(config.ClientMetrics, "java", "match", "client_id=a++")
	done := k.imported()
	wantLine(t, done.Ignored, "client metrics subscription java: metrics")
	req := kmsg.NewPtrListConfigResourcesRequest()
	req.ResourceTypes = []int8{int8(config.ClientMetrics), int8(config.Group)}
	resp, err := req.RequestWith(t.Context(), k.serve(done.Properties).client)
	must(t, err)
	if r := resp.ConfigResources; len(r) != 2 || r[0].Name != "apps" || r[1].Name != "billing" {
		t.Errorf("imported %+v", r)
	}
}
