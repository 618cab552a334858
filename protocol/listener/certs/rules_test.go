package certs

import (
	"encoding/hex"
	"strings"
	"testing"
)

// table reads a file that testdata/Generate.java wrote.
func table(name string) (rows [][]string) {
	for line := range strings.Lines(testdata(name)) {
		rows = append(rows, strings.Split(strings.TrimSuffix(line, "\n"), "\t"))
	}
	return rows
}

func TestNamesAreSpelledAsInJava(t *testing.T) {
	for _, row := range table("names.tsv") {
		got, err := DistinguishedName(must(hex.DecodeString(row[0])))
		if want := strings.ReplaceAll(row[1], "<CR>", "\r"); got != want || err != nil {
			t.Errorf("got %q, %v; want %q", got, err, want)
		}
	}
}

func TestRulesMapAsInKafka(t *testing.T) {
	for _, row := range table("rules.tsv") {
		rules, err := parseRules(row[0])
		got, ok := rules.Apply(row[1])
		if err != nil {
			got = "(invalid)"
		} else if !ok {
			got = "(no match)"
		}
		if got != row[2] {
			t.Errorf("%s on %s: got %q (%v), want %q", row[0], row[1], got, err, row[2])
		}
	}
}

func TestRulesThatWouldMeanSomethingElseThanInJavaAreRefused(t *testing.T) {
	for _, text := range []string{
		`RULE:[a-z&&[^b]]+/x/`, `RULE:[a[0-9]]/x/`, `RULE:(?!admin).*/x/`, `RULE:(a)\1/x/`, `RULE:a*+/x/`,
		`RULE:a)|(b/x/`, `RULE:(a)/$/`, `RULE:a/$1/`, `RULE:(a)/${absent}/`,
	} {
		if _, err := parseRules(text); err == nil {
			t.Errorf("%s was accepted", text)
		}
	}
}

func FuzzParseRules(f *testing.F) {
	for _, row := range table("rules.tsv") {
		f.Add(row[0], row[1])
	}
	f.Fuzz(func(t *testing.T, text, name string) {
		rules, err := parseRules(text)
		if err != nil {
			return
		}
		// A DEFAULT at the end must catch exactly the names that no rule matches.
		want, matched := rules.Apply(name)
		if !matched {
			want = name
		}
		extended, err := parseRules(text + ",DEFAULT")
		if got, ok := extended.Apply(name); err != nil || !ok || got != want {
			t.Errorf("%q with DEFAULT maps %q to %q (%v, %v), want %q", text, name, got, ok, err, want)
		}
	})
}
