package config

import (
	"slices"
	"testing"
)

func TestAnInvalidStoredValueCountsAsNotSet(t *testing.T) {
	tried := 0
	for _, scope := range []Scope{Broker, Topic, Group, ClientMetrics} {
		for _, d := range All(scope) {
			for _, text := range []string{"soon", "", "-7", "1.5", "NaN", "99999999999999999999", "a,,a"} {
				if d.Validate(text) == nil {
					continue
				}
				tried++
				stored := map[string]string{d.Name: text}
				layers := []Values{{Override: stored}}
				if scope == Broker {
					layers = []Values{{DynamicDefault: stored}, {DynamicBroker: stored}}
				}
				want, _ := Values{}.Value(d)
				for _, v := range layers {
					if got, source := v.Value(d); got != want || source != Default ||
						!slices.Equal(v.Synonyms(d), Values{}.Synonyms(d)) {
						t.Errorf("%s=%q reads as %q from source %d", d.Name, text, got, source)
					}
				}
			}
		}
	}
	if tried < 1000 {
		t.Errorf("only %d values were invalid", tried)
	}
}

func TestTheNextLayerReplacesAnInvalidStoredValue(t *testing.T) {
	v := Values{
		Static:         map[string]string{"log.retention.hours": "2"},
		DynamicDefault: map[string]string{"log.retention.ms": "a week", "ottla.rebuild.after.ms": "5000"},
		DynamicBroker:  map[string]string{"ottla.rebuild.after.ms": "10m"},
		Override:       map[string]string{"retention.ms": "never"},
	}
	if retention, rebuild := v.Int("retention.ms"), v.Int("ottla.rebuild.after.ms"); retention != 7_200_000 ||
		rebuild != 5000 {
		t.Errorf("retention.ms=%d ottla.rebuild.after.ms=%d", retention, rebuild)
	}
	v = Values{DynamicDefault: map[string]string{"min.insync.replicas": "2"}}
	if allocations := testing.AllocsPerRun(10, func() { v.Int("min.insync.replicas") }); allocations > 0 {
		t.Errorf("reading a valid value allocates %v times", allocations)
	}
}
