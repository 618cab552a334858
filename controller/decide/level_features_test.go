package decide

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/protocol"
)

func TestAClusterAtTheLastLevelIsOfferedShareGroupsUntilTheyAreTurnedOff(t *testing.T) {
	u := &upgrading{t: t, v: image.Empty()}
	u.apply(record.Of(&record.FeatureLevel{Name: record.Feature, Level: int32(record.MaxLevel)}))
	u.run(1, record.MaxLevel)
	u.apply(record.Of(&record.BrokerRegistration{
		Id: 2, IncarnationId: make([]byte, 16), Features: featuresUpTo(record.MaxLevel)[:1],
	}))
	want := []protocol.PendingFeature{{Name: protocol.ShareFeature, Target: protocol.DeadLettersLevel}}
	got := DescribeUpgrade(nil, u.v)
	if got == nil || !slices.Equal(got.Features, want) || !slices.Equal(got.Outdated, []int32{2}) {
		t.Fatalf("with a node that lacks share groups: %+v", got)
	}
	u.run(2, record.MaxLevel)
	if got := DescribeUpgrade(nil, u.v); got == nil || len(got.Outdated) > 0 {
		t.Fatalf("with two new nodes: %+v", got)
	}
	for _, update := range []kmsg.UpdateFeaturesRequestFeatureUpdate{
		{Feature: protocol.ShareFeature, MaxVersionLevel: protocol.DeadLettersLevel, UpgradeType: upgrade},
		{Feature: protocol.ShareFeature, UpgradeType: safeDowngrade},
	} {
		req := &kmsg.UpdateFeaturesRequest{Version: 2, FeatureUpdates: []kmsg.UpdateFeaturesRequestFeatureUpdate{update}}
		outcome, err := Decide(Env{}, u.v, u.now, protocol.Itself, req)
		if err != nil {
			t.Fatal(err)
		}
		u.apply(outcome.Records...)
		if level, got := u.v.Feature(protocol.ShareFeature), DescribeUpgrade(nil, u.v); level != update.MaxVersionLevel ||
			got != nil {
			t.Errorf("after an update to level %d: level %d, %+v", update.MaxVersionLevel, level, got)
		}
	}
}
