package certs

import "testing"

func TestLowerCaseKeepsADottedIApartFromAPlainOne(t *testing.T) {
	rules, err := parseRules("RULE:^CN=(.*)$/$1/L")
	if got, _ := rules.Apply("CN=AdmİN"); err != nil || got != "admi\u0307n" {
		t.Errorf("got %q, %v", got, err)
	}
}
