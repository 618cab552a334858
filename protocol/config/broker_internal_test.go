package config

import (
	"slices"
	"strings"
	"testing"
)

func TestInternalConfigsAreKafkas(t *testing.T) {
	recorded := goldenLines(t, "kafka-4.4.0-internal.txt")
	if len(recorded) != len(internalRows) {
		t.Errorf("Kafka has %d internal configs, the table %d", len(recorded), len(internalRows))
	}
	for _, line := range recorded {
		d := Lookup(Broker, line[0])
		if d == nil || !d.Internal || d.Type.String() != line[1] ||
			quoted(d.Default, d.HasDefault) != quoted(line[2], line[2] != "null") {
			t.Errorf("want %v, have %+v", line, d)
			continue
		}
		if unknown := FindUnused(map[string]string{d.Name: d.Default}).Unknown; len(unknown) > 0 {
			t.Errorf("%v is logged as unknown", unknown)
		}
		low, _, bounded := strings.Cut(strings.TrimPrefix(line[3], "["), ",")
		if err := d.Validate("-2"); bounded && (d.Validate(low) != nil || err == nil ||
			!strings.HasSuffix(err.Error(), "Value must be at least "+low)) {
			t.Errorf("%s: want the range %s, and -2 gives %v", d.Name, line[3], err)
		}
	}
}

// Earlier releases started with any value under these names, and stored any dynamic value.
func TestAnInternalConfigThatKafkaWouldRefuseIsIgnoredAndReported(t *testing.T) {
	const name = "producer.id.expiration.check.interval.ms"
	for value, cause := range map[string]string{"0": "Value must be at least 1", "10m": "Not a number of type INT"} {
		v := Values{Static: map[string]string{name: value}}
		if err := ValidateProperties(v.Static); err != nil || v.Int(name) != 600_000 || v.IsSet(name) {
			t.Errorf("%s gives %d, %v", value, v.Int(name), err)
		}
		want := name + " has no effect, because its value is invalid: " + cause
		if got := Caveats(v); !slices.Equal(got, []string{want}) {
			t.Errorf("%s is reported as %q", value, got)
		}
	}
	v := Values{Static: configsIn(name + "=7"), DynamicDefault: configsIn(name + "=5")}
	if v.Int(name) != 7 || NoEffect(DynamicDefault, name) == "" {
		t.Errorf("with a stored dynamic value: %d, %q", v.Int(name), NoEffect(DynamicDefault, name))
	}
}

func TestInternalConfigsAreDescribedOnlyWhereTheyAreSet(t *testing.T) {
	v := Values{
		Static:   configsIn("group.streams.task.offset.interval.ms=20000"),
		Override: configsIn("streams.acceptable.recovery.lag=5"),
	}
	var got []string
	for _, d := range slices.Concat(v.Described(Broker), v.Described(Group)) {
		if d.Internal {
			got = append(got, d.Name)
		}
	}
	want := []string{
		"group.streams.task.offset.interval.ms", "streams.acceptable.recovery.lag", "streams.task.offset.interval.ms",
	}
	if !slices.Equal(got, want) {
		t.Errorf("described: %v", got)
	}
}

func TestInternalGroupConfigsHaveKafkasBounds(t *testing.T) {
	static := configsIn("group.streams.max.warmup.replicas=3")
	for set, want := range map[string]string{
		"streams.task.offset.interval.ms=15000 streams.num.warmup.replicas=3": "",

		"streams.task.offset.interval.ms=100": "streams.task.offset.interval.ms must be greater than or equal to 15000",
		"streams.num.warmup.replicas=4":       "streams.num.warmup.replicas must be less than or equal to 3",
	} {
		err := ValidateGroup(Values{Static: static, Override: configsIn(set)})
		if (err == nil) != (want == "") || err != nil && err.Error() != want {
			t.Errorf("%s: got %v, want %q", set, err, want)
		}
	}
}
