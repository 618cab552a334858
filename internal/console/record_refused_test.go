package console

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestARecordThatWasRefusedInARetryIsNotSentAgain(t *testing.T) {
	var attempts produceAttempts
	for _, key := range []kmsg.Key{kmsg.Produce, kmsg.Metadata, kmsg.Produce} {
		attempts.OnBrokerWrite(kgo.BrokerMetadata{}, key.Int16(), 0, 0, 0, nil)
	}
	err := new(request).explainRefused(&topicLayout{}, &kgo.Record{}, kerr.PolicyViolation, &attempts)
	if hint := describeError(err).Hint; attempts.Load() != 2 || !strings.Contains(hint, "may have written") {
		t.Errorf("after %d attempts: %v; %s", attempts.Load(), err, hint)
	}
}
