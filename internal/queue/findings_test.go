package queue

import (
	"fmt"
	"strings"
	"testing"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/group/share/state"
	"ottla/internal/meta/finding"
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
