package config

import (
	"strings"
	"testing"
)

func TestInvalidQueueSettingIsRefused(t *testing.T) {
	for set, want := range map[string]string{
		"ottla.share.filter=region='eu' ottla.share.order=key share.release.backoff.ms=90000": "",
		"ottla.share.filter=": "",

		"ottla.share.filter=region=eu":                              "ottla.share.filter: at position 8: expected a string",
		"ottla.share.filter=" + strings.Repeat("a", 5000):           "a... for configuration ottla.share.filter: at position 4097",
		"ottla.share.order=offset":                                  "must be one of: none, key",
		"ottla.share.ttl.ms=-1":                                     "must be at least 0",
		"ottla.share.delay.ms=11 ottla.share.delay.max.ms=10":       "must not be greater than ottla.share.delay.max.ms (10)",
		"share.release.backoff.ms=2 share.release.backoff.max.ms=1": "must not be greater than",
	} {
		err := ValidateGroup(Values{Override: configsIn(set)})
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%.60s: got %v, want %q", set, err, want)
		}
	}
}

func TestQueueSettingIsDescribedOnlyWhereItIsSet(t *testing.T) {
	var shown []string
	for _, d := range DescribedGroup(configsIn("ottla.share.order=key")) {
		if strings.HasPrefix(d.Name, "ottla.") || strings.Contains(d.Name, "backoff") {
			shown = append(shown, d.Name)
		}
	}
	if len(shown) != 1 || shown[0] != "ottla.share.order" {
		t.Errorf("described: %v", shown)
	}
}
