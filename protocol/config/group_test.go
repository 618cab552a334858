package config

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/protocol"
)

func configsIn(text string) map[string]string {
	out := map[string]string{}
	for pair := range strings.FieldsSeq(text) {
		name, value, _ := strings.Cut(pair, "=")
		out[name] = value
	}
	return out
}

func TestGroupConfigsAreCheckedAgainstTheBrokersBounds(t *testing.T) {
	static := configsIn("group.streams.min.session.timeout.ms=1000")
	for set, want := range map[string]string{
		"consumer.session.timeout.ms=60000 streams.assignor.name=sticky": "",
		"share.auto.offset.reset=by_duration:P1DT2H0.5S":                 "",
		"streams.session.timeout.ms=5001":                                "",

		"streams.session.timeout.ms=5000":          "must be greater than streams.heartbeat.interval.ms",
		"consumer.session.timeout.ms=44999":        "must be in the range 45000 to 60000 inclusive.",
		"consumer.session.timeout.ms=x":            "Not a number of type INT",
		"streams.num.standby.replicas=3":           "must be less than or equal to 2",
		"streams.assignor.name=other":              "Registered assignors are: [sticky].",
		"streams.rack.aware.assignment.tags=a,b,a": "must not contain duplicate tag keys.",
		"share.auto.offset.reset=by_duration:PT":   "The value must be either",
		"share.auto.offset.reset=by_duration:-P1D": "The value must be either",
		"errors.deadletterqueue.topic.name=__dlq":  "must not start with '__'",
		"retention.ms=1":                           "Unknown group config name: retention.ms",
	} {
		err := ValidateGroup(Values{Static: static, Override: configsIn(set)})
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", set, err, want)
		}
	}
}

func TestGroupConfigFallsBackToTheBrokerAndIsClampedWhenRead(t *testing.T) {
	const name = "streams.session.timeout.ms"
	v := Values{Static: configsIn("group." + name + "=50000 group.streams.max.session.timeout.ms=55000")}
	if got := v.Millis(name); got != 50*time.Second {
		t.Errorf("without an override: %v", got)
	}
	v.Override = configsIn(name + "=60000")
	if got := v.Millis(name); got != 55*time.Second {
		t.Errorf("with an override above the bound: %v", got)
	}
	want := []Entry{{name, "60000", GroupOverride}, {"group." + name, "50000", StaticBroker}, {"group." + name, "45000", Default}}
	if got := v.Synonyms(Lookup(Group, name)); !slices.Equal(got, want) {
		t.Errorf("synonyms: %v", got)
	}
}

func TestGroupTableRefersToBrokerConfigsThatExist(t *testing.T) {
	for _, r := range groupConfigRows {
		for _, name := range []string{r.synonym, r.low, r.high} {
			if name != "" && Lookup(Broker, name) == nil {
				t.Errorf("%s refers to %s", r.name, name)
			}
		}
		d := Lookup(Group, r.name)
		if definition(r.name) != d || d.Doc == "" || d.HasDefault && d.Validate(d.Default) != nil {
			t.Errorf("%s: %+v", r.name, d)
		}
	}
}

func TestSubscriptionMatchesWholeValues(t *testing.T) {
	s, err := ParseSubscription(configsIn("metrics=a.,b.,a. match=client_id=app-.*|x,client_source_port=9.*"))
	if err != nil || !slices.Equal(s.Metrics, []string{"a.", "b."}) || s.Interval != 5*time.Minute {
		t.Fatalf("%+v, %v", s, err)
	}
	for client, want := range map[string]bool{
		"client_id=app-1 client_source_port=90":    true,
		"client_id=my-app-1 client_source_port=90": false,
		"client_id=xx client_source_port=90":       false,
		"client_id=app-1":                          false,
	} {
		if s.Matches(configsIn(client)) != want {
			t.Errorf("%s: want %v", client, want)
		}
	}
}

func TestBadSubscriptionGetsKafkasCode(t *testing.T) {
	for set, want := range map[string]*kerr.Error{
		"other=1": kerr.InvalidRequest, "interval.ms=99": kerr.InvalidRequest, "interval.ms=x": kerr.InvalidConfig,
		"metrics=a,,b": kerr.InvalidConfig, "match=host=a": kerr.InvalidConfig, "match=client_id": kerr.InvalidConfig,
		"match=client_id=a)(b": kerr.InvalidConfig, "match=client_id=" + strings.Repeat("a", 1025): kerr.InvalidConfig,
	} {
		if _, err := ParseSubscription(configsIn(set)); protocol.ErrorCode(err) != want.Code {
			t.Errorf("%.40s: %v", set, err)
		}
	}
}
