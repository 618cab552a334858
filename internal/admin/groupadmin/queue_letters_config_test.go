package groupadmin

import "testing"

func TestAddingADeadLetterTopicDoesNotSilentlyChangeTheKindOfGroup(t *testing.T) {
	configs := map[string]string{"share.auto.offset.reset": "earliest"}
	if _, warnings := deadLetterConfigs(configs, "dlq.q"); len(warnings) != 1 {
		t.Errorf("a plain share group becomes a queue with the warnings %q", warnings)
	}
	configs[deadLetterTopicConfig], configs[deadLetterCopyConfig] = "", "false"
	if changes, _ := deadLetterConfigs(configs, "dlq.q"); changes["ottla.share.order"] == nil {
		t.Error("a queue without copies becomes a plain share group")
	}
}
