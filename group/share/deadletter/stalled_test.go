package deadletter

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestAStallDoesNotNameAFormerDeadLetterTopic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const key = "errors.deadletterqueue.topic.name"
		b := newBroker(t)
		b.topic, b.group[key] = nil, "dlq.former"
		b.write(t.Context(), rejected(0, 0))
		time.Sleep(time.Minute)
		for _, want := range []bool{true, false} {
			got := b.writer.AllStalled()
			if len(got) != 1 || strings.Contains(fmt.Sprint(got), "dlq.former") != want {
				t.Errorf("got %v; should name the former topic: %v", got, want)
			}
			b.change(func() { b.group[key] = "dlq.present" })
		}
	})
}
