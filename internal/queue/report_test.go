package queue

import (
	"fmt"
	"strings"
	"testing"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/group/share/state"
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
		got := deadLetterFailures(stalled, img, func(r protocol.Resource) bool { return r.Name != denied })
		if len(got) != 1 || strings.Contains(fmt.Sprint(got), denied) || (got[0].Cause == cause) != (denied == "unrelated") {
			t.Errorf("without the right to describe %s: %+v", denied, got)
		}
	}
}
