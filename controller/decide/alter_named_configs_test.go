package decide

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/protocol"
)

// setOnEach decides one request that sets a config on each of the resources, at a metadata level.
func setOnEach(t *testing.T, level int32, resources ...kmsg.IncrementalAlterConfigsRequestResource) (codes []int16, records int) {
	t.Helper()
	names := map[kmsg.ConfigResourceType]string{4: "log.retention.ms", 16: "interval.ms", 32: "streams.session.timeout.ms"}
	for n, r := range resources {
		resources[n].Configs = []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: names[r.ResourceType], Value: new("50000")}}
	}
	img, _ := image.Empty().Apply(1, 1, []*record.Record{record.Of(&record.FeatureLevel{Name: record.Feature, Level: level})})
	outcome, err := Decide(Env{}, img, time.Time{}, protocol.Caller{}, &kmsg.IncrementalAlterConfigsRequest{Resources: resources})
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range outcome.Reply.(*kmsg.IncrementalAlterConfigsResponse).Resources {
		codes = append(codes, r.ErrorCode)
	}
	return codes, len(outcome.Records)
}

func TestGroupConfigsAndSubscriptionsNeedLevel6AndFailAlone(t *testing.T) {
	for level, want := range map[int32]string{5: "[35 35 0] 1", 6: "[0 0 0] 3"} {
		resources := []kmsg.IncrementalAlterConfigsRequestResource{
			{ResourceType: 32, ResourceName: "g"}, {ResourceType: 16, ResourceName: "m"}, {ResourceType: 4},
		}
		if got := fmt.Sprint(setOnEach(t, level, resources...)); got != want {
			t.Errorf("level %d: codes and records %s, want %s", level, got, want)
		}
	}
}

func TestSubscriptionsBeyondTheLimitAreRefused(t *testing.T) {
	resources := make([]kmsg.IncrementalAlterConfigsRequestResource, 1001)
	for n := range resources {
		resources[n].ResourceType, resources[n].ResourceName = 16, fmt.Sprint(n)
	}
	if codes, records := setOnEach(t, 6, resources...); records != 1000 || codes[1000] != kerr.PolicyViolation.Code {
		t.Errorf("%d records, and the last resource got the code %d", records, codes[1000])
	}
}
