package docs

import (
	"regexp"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
)

func TestTheJMXRulesCountOnlyUnforeseenErrorsAsFailures(t *testing.T) {
	for api, failures := range map[string][]*kerr.Error{
		"Produce": {
			kerr.UnknownServerError, kerr.NotEnoughReplicas, kerr.InvalidRecord, kerr.InvalidTimestamp,
			kerr.InvalidProducerEpoch, kerr.OutOfOrderSequenceNumber, kerr.PolicyViolation,
		},
		"Fetch": {kerr.UnknownServerError, kerr.CorruptMessage},
	} {
		selector := regexp.MustCompile(`api="` + api + `",\s+error=~"([^"]+)"`).FindStringSubmatch(read(t, jmxNames))
		if selector == nil {
			t.Fatalf("no rule selects errors of %s", api)
		}
		counted := regexp.MustCompile("^(" + selector[1] + ")$")
		for code := int16(1); code < 200; code++ {
			err := kerr.TypedErrorForCode(code)
			if want := slices.Contains(failures, err); counted.MatchString(err.Message) != want {
				t.Errorf("%s with %s counts as failed: %v", api, err.Message, !want)
			}
		}
	}
}
