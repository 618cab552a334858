package cluster

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func wantMetadataVersion(t *testing.T, n *node) {
	t.Helper()
	req := kmsg.NewPtrApiVersionsRequest()
	req.ClientSoftwareName, req.ClientSoftwareVersion = "test", "1"
	resp := askNode[*kmsg.ApiVersionsResponse](t, n, req)
	if !slices.ContainsFunc(resp.SupportedFeatures, func(f kmsg.ApiVersionsResponseSupportedFeature) bool {
		return f.Name == "metadata.version" && f.MinVersion == 7 && f.MaxVersion == 33
	}) {
		t.Errorf("supported: %+v", resp.SupportedFeatures)
	}
	if !slices.ContainsFunc(resp.FinalizedFeatures, func(f kmsg.ApiVersionsResponseFinalizedFeature) bool {
		return f.Name == "metadata.version" && f.MinVersionLevel == 33 && f.MaxVersionLevel == 33
	}) {
		t.Errorf("finalized: %+v", resp.FinalizedFeatures)
	}
}

func TestMetadataVersionIsThatOfKafkaAndStays(t *testing.T) {
	const upgrade, downgrade, unsafeDowngrade = 1, 2, 3
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.form()
		for _, update := range []struct {
			level   int16
			kind    int8
			refusal string
		}{
			{33, upgrade, ""},
			{33, downgrade, ""},
			{34, upgrade, "only supports versions 7-33"},
			{0, downgrade, "only supports versions 7-33"},
			{30, upgrade, "without setting the upgrade type"},
			{32, downgrade, "Unsupported metadata.version downgrade from 33 to 32. Refusing"},
			{7, unsafeDowngrade, "Unsafe metadata downgrade is not supported"},
		} {
			req := kmsg.NewPtrUpdateFeaturesRequest()
			req.FeatureUpdates = []kmsg.UpdateFeaturesRequestFeatureUpdate{
				{Feature: "metadata.version", MaxVersionLevel: update.level, UpgradeType: update.kind},
			}
			resp := askNode[*kmsg.UpdateFeaturesResponse](t, c.nodes[2], req)
			switch {
			case update.refusal == "" && resp.ErrorCode == 0:
			case update.refusal == "" || resp.ErrorCode != kerr.InvalidUpdateVersion.Code:
				t.Errorf("%+v: error %d", update, resp.ErrorCode)
			case !strings.Contains(*resp.ErrorMessage, update.refusal):
				t.Errorf("%+v: %s", update, *resp.ErrorMessage)
			}
		}
		// A stored level would make the controller refuse this node, which does not register the feature.
		closeNode(t, c.nodes[1].Node)
		c.start(1, c.config(1))
		for _, n := range c.nodes {
			wantMetadataVersion(t, n)
		}
	})
}
