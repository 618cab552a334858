package cluster

import (
	"context"
	"io"
	"net/http"
	"regexp"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla"
)

func TestWhatFranzGoPushesIsExported(t *testing.T) {
	n := startNode(t, ottla.Config{Data: t.TempDir(), Listen: "127.0.0.1:0", HTTP: "127.0.0.1:0"})
	subscribe := kmsg.NewPtrIncrementalAlterConfigsRequest()
	subscribe.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeClientMetrics, ResourceName: "all",
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{
			{Name: "metrics", Value: new("org.apache.kafka.")}, {Name: "interval.ms", Value: new("100")},
		},
	}}
	resp, err := subscribe.RequestWith(t.Context(), n.client(t))
	if err != nil || resp.Resources[0].ErrorCode != 0 {
		t.Fatal(err, kerr.ErrorForCode(resp.Resources[0].ErrorCode))
	}
	n.topic(t, "t", 1)
	producer := n.client(t, kgo.ClientID("billing"), kgo.DefaultProduceTopic("t"))
	series := regexp.MustCompile(`kafka_client_producer_\w+\{client_id="billing",.*principal="User:ANONYMOUS"`)
	eventually(t, "the producer's metrics are exported", func() (any, bool) {
		if err := producer.ProduceSync(context.Background(), kgo.StringRecord("x")).FirstErr(); err != nil {
			t.Fatal(err)
		}
		resp, err := http.Get("http://" + n.HTTPAddr().String() + "/metrics")
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		scrape, err := io.ReadAll(resp.Body)
		return err, series.Match(scrape)
	})
}
