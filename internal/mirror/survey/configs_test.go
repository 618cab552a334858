package survey

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ottla/internal/meta/mirror/api"
	"ottla/internal/meta/mirror/state"
	"ottla/protocol/config"
)

func pairs(text string) map[string]string {
	values := map[string]string{}
	for pair := range strings.FieldsSeq(text) {
		name, value, _ := strings.Cut(pair, "=")
		values[name] = value
	}
	return values
}

func TestATopicBehavesAsOnTheSource(t *testing.T) {
	const unlimited, timestamp = "=9223372036854775807 ", "message.timestamp."
	for name, c := range map[string]struct{ defaults, explicit, here, want, says string }{
		"same defaults":         {defaults: "message.format.version=3.0 flush.ms=5"},
		"the source's default":  {defaults: "retention.ms=-3600000", want: "retention.ms=-1"},
		"our default retention": {here: "log.retention.hours=1", want: "retention.ms=604800000"},
		"our default policy":    {here: "log.cleanup.policy=compact", want: "cleanup.policy=delete"},
		"set to the default":    {explicit: "cleanup.policy=delete,delete", want: "cleanup.policy=delete"},
		"our default size":      {here: "log.retention.bytes=1000", want: "retention.bytes=-1"},
		"tombstones for good":   {defaults: "delete.retention.ms=-1", want: "delete.retention.ms=3153600000000"},
		"our unclean elections": {
			defaults: "unclean.leader.election.enable=false", here: "unclean.leader.election.enable=true",
			want: "unclean.leader.election.enable=false",
		},
		"Kafka 2": {
			defaults: timestamp + "difference.max.ms" + unlimited, here: "log." + timestamp + "after.max.ms=7",
			want: timestamp + "after.max.ms" + unlimited,
		},
		"Kafka 3.6": {
			defaults: timestamp + "before.max.ms" + unlimited + timestamp + "after.max.ms=7",
			explicit: timestamp + "difference.max.ms=5", want: timestamp + "before.max.ms=5 " + timestamp + "after.max.ms=7",
		},
		"ottla with Kafka 3's limit": {
			defaults: timestamp + "before.max.ms" + unlimited,
			explicit: timestamp + "difference.max.ms=5", want: timestamp + "before.max.ms=5 " + timestamp + "after.max.ms=5",
		},
		"throttle":       {explicit: "leader.replication.throttled.replicas=0:7"},
		"unknown":        {explicit: "redpanda.remote.read=true", says: "no setting redpanda.remote.read"},
		"invalid":        {explicit: "segment.bytes=10", says: "does not accept segment.bytes=10"},
		"tiny segments":  {explicit: "segment.bytes=100", says: "segment.bytes=100 is not copied"},
		"more replicas":  {defaults: "min.insync.replicas=2", want: "min.insync.replicas=2"},
		"fewer replicas": {defaults: "min.insync.replicas=1", here: "min.insync.replicas=2"},
		"tiering":        {explicit: "remote.storage.enable=true", says: "is not copied"},
		"schemas":        {explicit: "ottla.schema.value.validation=id", says: "registry"},
		"dead letters":   {explicit: "ottla.sqs.redrive.enable=true", want: "ottla.sqs.redrive.enable=true"},
		"queue":          {explicit: "ottla.retention=until-finished", want: "ottla.retention=until-finished"},
	} {
		settings := map[string]setting{}
		for key, value := range pairs("cleanup.policy=delete retention.ms=604800000 " + c.defaults + " " + c.explicit) {
			settings[key] = setting{value, pairs(c.explicit)[key] != ""}
		}
		got := translate(settings, config.Values{Static: pairs(c.here)})
		maps.Copy(got.values, got.initial)
		says := strings.Join(got.remarks, "")
		if got.err != nil || !maps.Equal(got.values, pairs(c.want)) || !strings.Contains(says, c.says) ||
			c.says == "" && says != "" {
			t.Errorf("%s: got %+v", name, got)
		}
	}
}

func TestRetentionIsNeverGuessed(t *testing.T) {
	for _, settings := range []map[string]setting{
		{}, {"cleanup.policy": {value: "delete"}}, {"cleanup.policy": {value: "archive"}, "retention.ms": {value: "1"}},
	} {
		if got := translate(settings, config.Values{}); got.err == nil {
			t.Errorf("%v: got %+v", settings, got)
		}
	}
}

func TestAnOldMessageFormatIsNoted(t *testing.T) {
	for version, old := range map[string]bool{"0.9.0": true, "0.10.2-IV0": true, "0.11.0-IV2": false, "2.7": false} {
		got := translate(map[string]setting{
			"cleanup.policy": {value: "delete"}, "retention.ms": {value: "1"}, "message.format.version": {value: version},
		}, config.Values{})
		if got.err != nil || (len(got.remarks) > 0) != old {
			t.Errorf("%s: got %+v", version, got)
		}
	}
}

func TestChangedConfigsOfATopicWithoutAnIDWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v, f := testView(t, state.Settings{}, "t"), New(nil, Local{})
		v.own["t"] = &state.Topic{Phase: state.Mirroring}
		configs := map[string]topicConfigs{"t": {values: pairs("retention.ms=1")}}
		for _, want := range []string{"", "", "1"} {
			got := f.differences(v, v.topics, configs)[0].Configs["retention.ms"]
			if got != want || (f.failures["t"] == nil) != (want != "") {
				t.Errorf("got %q and %v, want %q", got, f.failures, want)
			}
			time.Sleep(40 * time.Second)
		}
	})
}

func TestTopicsThatDoNotFitCauseAWarning(t *testing.T) {
	for free, want := range map[int64]int{-1: 0, 1e9: 1, 3e9: 0} {
		p := planner{view: testView(t, state.Settings{})}
		p.here.Static = pairs("default.replication.factor=1")
		p.plan.Topics = []api.PlannedTopic{{Name: "a", Bytes: 2e9}, {Name: "b", Bytes: api.Unknown}}
		if p.checkSpace(free); len(p.warnings) != want {
			t.Errorf("with %d bytes free: got %v", free, p.warnings)
		}
	}
}

func TestRoundsReadTheConfigsOfManyTopicsInTurn(t *testing.T) {
	var topics []string
	for i := range 4 * topicsPerRequest {
		topics = append(topics, fmt.Sprintf("t%04d", i))
	}
	v, f := testView(t, state.Settings{}, topics...), New(nil, Local{})
	if due := f.dueTopics(v, false, true); len(due) != len(topics) {
		t.Errorf("%d new topics are due", len(due))
	}
	for _, name := range topics {
		f.failures[name] = lacks("DescribeConfigs", name)
	}
	var read []string
	for range 4 {
		for _, topic := range f.dueTopics(v, false, true) {
			read = append(read, topic.Name)
		}
	}
	if slices.Sort(read); !slices.Equal(read, topics) {
		t.Errorf("four rounds have retried %d topics, and not each once", len(read))
	}
}
