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
	for _, d := range (Values{Override: configsIn("ottla.share.order=key")}).Described(Group) {
		if strings.HasPrefix(d.Name, "ottla.") || strings.Contains(d.Name, "backoff") {
			shown = append(shown, d.Name)
		}
	}
	if len(shown) != 1 || shown[0] != "ottla.share.order" {
		t.Errorf("described: %v", shown)
	}
}

func TestOnlyAQueueHasWiderBounds(t *testing.T) {
	const created = "share.auto.offset.reset=earliest errors.deadletterqueue.topic.name="
	const wide = " share.record.lock.duration.ms=43200000 share.delivery.count.limit=100000"
	for set, want := range map[string]string{
		created + "dlq.q errors.deadletterqueue.copy.record.enable=true" + wide: "",
		created + wide:                                      "",
		"ottla.share.order=none" + wide:                     "",
		created + " share.delivery.count.limit=1":           "",
		created + " share.delivery.count.limit=0":           "at least 1",
		created + " share.record.lock.duration.ms=43200001": "range 15000 to 43200000",
		created + "dlq.q" + wide:                            "range 15000 to 60000",
		"share.delivery.count.limit=1":                      "at least 2",
		"share.delivery.count.limit=11":                     "range 2 to 10",
	} {
		v := Values{Override: configsIn(set)}
		err := ValidateGroup(v)
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", set, err, want)
		}
		if lock := v.Int(lockDurationName); err == nil && v.IsSet(lockDurationName) && lock != maxQueueLockMs {
			t.Errorf("%s: the lock lasts %d ms", set, lock)
		}
	}
}
