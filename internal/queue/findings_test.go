package queue

import (
	"fmt"
	"strings"
	"testing"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/group/share/state"
	"ottla/internal/meta/finding"
	"ottla/internal/meta/team"
	"ottla/protocol"
	"ottla/protocol/config"
)

func TestADeadLetterFailureNamesOnlyWhatTheCallerMayDescribe(t *testing.T) {
	id := protocol.TopicID{1}
	img, _ := image.Empty().Apply(1, 1, []*record.Record{
		record.Of(&record.Topic{Name: "jobs", Id: id[:]}),
		record.Of(&record.Config{
			ResourceType: int32(config.Group), ResourceName: "workers",
			Name: "errors.deadletterqueue.topic.name", Value: new("dlq.failed"),
		}),
	})
	const cause = "workers cannot copy from jobs to dlq.failed"
	stalled := map[state.Key]string{{Group: "workers", TopicID: id}: cause}
	for _, denied := range []string{"workers", "jobs", "dlq.failed", "unrelated"} {
		got := deadLetterFailures(2, stalled, img, func(r protocol.Resource) bool { return r.Name != denied })
		all := fmt.Sprint(got)
		if len(got) != 1 || strings.Contains(all, denied) || strings.Contains(all, cause) != (denied == "unrelated") {
			t.Errorf("without the right to describe %s: %+v", denied, got)
		}
	}
	stalled[state.Key{Group: "workers", TopicID: id, Partition: 1}] = "another cause"
	got := finding.List(deadLetterFailures(2, stalled, img, func(protocol.Resource) bool { return true }), "")
	if len(got) != 1 || fmt.Sprint(got[0].Kind, got[0].Partitions, got[0].Node, got[0].Notice) !=
		"dead_letters_failing[jobs-0 jobs-1] 2 false" {
		t.Errorf("two partitions: %+v", got)
	}
}

func TestDeadLettersThatWaitForAFullTeamPassTheHealthCheck(t *testing.T) {
	id := protocol.TopicID{1}
	img, _ := image.Empty().Apply(1, 1, append(
		image.Empty().TeamRecords("payments", &team.Team{Name: "payments", Prefix: "pay.", MaxBytes: 100}),
		record.Of(&record.BrokerRegistration{Id: 2, IncarnationId: make([]byte, 16)}),
		record.Of(&record.Topic{Name: "pay.jobs", Id: id[:]}),
	))
	stalled := map[state.Key]string{{Group: "pay.jobs", TopicID: id}: "a cause"}
	for _, c := range []struct {
		target string
		bytes  int64
		passes bool
	}{{"dlq.pay.jobs", 100, true}, {"dlq.pay.jobs", 99, false}, {"dlq.other", 100, false}} {
		used, _ := img.Apply(2, 1, append(
			img.TeamBytesRecords("payments", &team.Usage{Broker: 2, Bytes: map[string]int64{"payments": c.bytes}}),
			record.Of(&record.Config{
				ResourceType: int32(config.Group), ResourceName: "pay.jobs",
				Name: "errors.deadletterqueue.topic.name", Value: &c.target,
			}),
		))
		got := deadLetterFailures(2, stalled, used, func(protocol.Resource) bool { return true })
		if len(got) != 1 || got[0].Passes != c.passes {
			t.Errorf("%+v: got %+v", c, got)
		}
	}
}
