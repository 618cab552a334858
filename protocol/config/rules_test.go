package config

import (
	"strings"
	"testing"
)

func TestRulesAllowAndRefuse(t *testing.T) {
	for rule, values := range map[string][2][]string{
		"replicas >= 3":                 {{"3", "4"}, {"2"}},
		"retention.ms<=1000":            {{"0", "1000"}, {"1001", "-1", "9223372036854775807"}},
		"retention.ms>=1000":            {{"1000", "-1"}, {"999"}},
		"compression.zstd.level<=3":     {{"-5"}, {"4"}},
		"cleanup.policy=delete":         {{"delete"}, {"compact", "delete,compact", ""}},
		"cleanup.policy=delete|compact": {{"compact, delete"}, {""}},
		"ottla.backup.exclude=false":    {{"FALSE", " false"}, {"true", "True"}},
		"partitions=6|12":               {{"6", "12"}, {"1"}},
		`name~a|a\.[a-z]+`:              {{"a", "a.b"}, {"a.b.1", "xa", "a."}},
	} {
		r, err := ParseRule(rule)
		if err != nil {
			t.Fatal(err)
		}
		for i, want := range []bool{true, false} {
			for _, value := range values[i] {
				if r.Allows(value) != want {
					t.Errorf("%s allows %q: %t", r, value, !want)
				}
			}
		}
	}
}

func TestAnInvalidRuleNamesItsMistake(t *testing.T) {
	for rule, want := range map[string]string{
		"replicas>2": "one of <= >= = ~", "replicas": "one of", "retention<=1": "its subject must be", "name<=3": "not a number",
		"retention.ms<=7d": "without a unit", "name~(": "missing closing", "ottla.durability=fast": "durable",
		"cleanup.policy=delete,compact": "with |", "name~" + strings.Repeat("a", 2000): "at most 1024 bytes",
	} {
		err := Lookup(Broker, TopicRules).Validate("partitions<=5; " + rule)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.40s: %v, want %q", rule, err, want)
		}
	}
}
