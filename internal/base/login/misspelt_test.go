package login

import (
	"strings"
	"testing"
)

func TestMisspeltClientSettingIsNamed(t *testing.T) {
	for typo, setting := range map[string]string{
		"sasl.pasword":      "sasl.password",
		"ssl.ca.locaton":    "ssl.ca.location",
		"security.protocal": "security.protocol",
		"sasl.jaas.conifg":  "sasl.jaas.config",
	} {
		_, err := FromProperties(map[string]string{typo: "hunter2"})
		if err == nil || !strings.Contains(err.Error(), "did you mean "+setting) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: got %v, want an error that names %s and not the value", typo, err, setting)
		}
	}
}

func TestSettingsOfOtherClientsPass(t *testing.T) {
	for _, name := range []string{"ssl.crl.location", "ssl.key.location", "ssl.key.password", "sasl.mechanisms", "acks"} {
		if _, err := FromProperties(map[string]string{name: "x"}); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}
