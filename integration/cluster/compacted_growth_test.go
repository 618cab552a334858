package cluster

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol/config"
)

// grow sends CreatePartitions to this node, and returns the error with its message.
func (n *node) grow(t *testing.T, topic string, count int32, validateOnly bool) (string, error) {
	req := kmsg.NewPtrCreatePartitionsRequest()
	req.Topics = []kmsg.CreatePartitionsRequestTopic{{Topic: topic, Count: count}}
	req.TimeoutMillis, req.ValidateOnly = 30_000, validateOnly
	answer := n.ask(t, req, 3).(*kmsg.CreatePartitionsResponse).Topics[0]
	if answer.ErrorMessage == nil {
		return "", kerr.ErrorForCode(answer.ErrorCode)
	}
	return *answer.ErrorMessage, kerr.ErrorForCode(answer.ErrorCode)
}

func TestACompactedTopicGrowsOnlyIfEmptyOrAllowed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := apart(t)
		controller, brokers := c.nodes[0], c.nodes[3:]
		admin := brokers[0].admin(t)
		check := func(_ any, err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		refused := func(n *node, topic, why string) {
			t.Helper()
			for _, validateOnly := range []bool{true, false} {
				message, err := n.grow(t, topic, 9, validateOnly)
				if !errors.Is(err, kerr.PolicyViolation) || !strings.Contains(message, why) ||
					!strings.Contains(message, config.CompactedGrowth+"=true") {
					t.Fatalf("%s: %v: %s", topic, err, message)
				}
			}
		}
		check(admin.AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{{Name: "log.cleanup.policy", Value: new("compact")}}))
		brokers[0].topic(t, "inherits", 2)
		brokers[0].topic(t, "both", 2, "cleanup.policy", "compact,delete")
		brokers[0].topic(t, "plain", 2, "cleanup.policy", "delete")
		brokers[0].topic(t, "empty", 2)
		producer := brokers[0].client(t, kgo.RecordPartitioner(kgo.ManualPartitioner()))
		for _, topic := range []string{"inherits", "both", "plain"} {
			check(brokers[1].grow(t, topic, 3, false))
			record := &kgo.Record{Topic: topic, Partition: 1, Key: []byte("k"), Value: []byte("v")}
			check(nil, producer.ProduceSync(t.Context(), record).FirstErr())
		}

		for _, n := range brokers { // one leads the partition with the record, and the other has to ask
			refused(n, "inherits", "has records")
			refused(n, "both", "has records")
		}
		refused(controller, "inherits", "Send the request to a broker")
		check(controller.grow(t, "plain", 4, false))

		var all kadm.Offsets
		all.AddOffset("both", 1, -1, -1)
		check(admin.DeleteRecords(t.Context(), all))
		check(brokers[1].grow(t, "both", 4, false))

		allow := []kadm.AlterConfig{{Name: config.CompactedGrowth, Value: new("true")}}
		check(admin.AlterTopicConfigs(t.Context(), allow, "inherits"))
		check(controller.grow(t, "inherits", 4, false))

		c.stopAll(4)
		refused(brokers[0], "empty", "leader does not answer")
	})
}
