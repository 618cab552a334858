package jsonschema

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
)

var patternCases = []struct{ pattern, match, mismatch string }{
	{`^(?=.*\d)(?=.*[A-Z]).{4,}$`, "ab1C", "abcD"},
	{`^((?!--).){2,5}$`, "a-b-c", "ab--c"},
	{`^[a-z-]+(?<!-)$`, "a-b", "ab-"},
	{`(?<=€)\d`, "x€5", "€ 5"},
	{`^(?:[^;]|(?<=😀{2});)*$`, strings.Repeat("€", 5000) + "😀😀;", "a😀;"},
	{`(?<=^a.*)b`, "a" + strings.Repeat("-", 50) + "b", "-ab"},
	{`(?!^a)b`, "ab", "aa"},
	{`a(?=b(?!c))`, "abcabd", "abc"},
	{`^[(?=]\(?=\Q(?!\E$`, "?=(?!", "a=(?!"},
	{`^[\u00e0-\u00ff]\uD83D\uDE00\\u0041$`, `é😀\u0041`, "é😀A"},
	{`^\p{Alpha}[\p{Digit}_]\p{IsGreek}$`, "a1λ", "é1λ"},
	{`(?i)\btea\b`, "a TEA.", "steam"},
	{`^(a*)*$`, "", strings.Repeat("a", 100) + "b"},
	{`^.{2,2048}$`, strings.Repeat("a", 2048), strings.Repeat("a", 2049)},
	{`^[ab]{2,2000}$`, strings.Repeat("a", 1000), "a"},
}

func TestPatternsMatchAsInJava(t *testing.T) {
	for _, c := range patternCases {
		s := mustParse(t, fmt.Sprintf(`{pattern:%q}`, c.pattern))
		if err := s.Validate(appendString(nil, c.match), nil); err != nil {
			t.Errorf("%s: %v", c.pattern, err)
		}
		wantError(t, s.Validate(appendString(nil, c.mismatch), nil), "violates pattern")
	}
}

func TestUnsupportedPatternRegistersAndRefusesOnlyTheRecordsThatNeedIt(t *testing.T) {
	for _, p := range []string{`(a)\1`, `a++`, `(?>a)`, `[a-z&&[^b]]`, `\p{InThai}`, strings.Repeat(`a{999}`, 300)} {
		s := mustParse(t, fmt.Sprintf(`{properties:{a:{not:{pattern:%q}}}}`, p))
		wantError(t, s.Validate([]byte(`{"a":"x"}`), nil), "#/a: cannot evaluate the pattern")
		if err := s.Validate([]byte(`{"b":"x"}`), nil); err != nil {
			t.Error(err)
		}
		if _, err := s.Decode([]byte(`{"a":"x"}`), nil); err != nil {
			t.Error(err)
		}
	}
}

func TestPatternsThatAreSlowToParseAreNotParsed(t *testing.T) {
	set := patternSet{byText: map[string]*pattern{}}
	prefix := strings.Repeat(".", 7000)
	wantError(t, set.add(prefix+"a|"+prefix+"bc").err, "more than 12000 bytes")
	wantError(t, set.add(strings.Repeat(".{1,99999}", 100)).err, "more than 12000 bytes")
	long := strings.Repeat("a", 10_000)
	if err := set.add(long).err; err != nil {
		t.Error(err)
	}
	wantError(t, set.add(long+"b").err, "the schema's patterns need more")
}

func FuzzPattern(f *testing.F) {
	for _, c := range patternCases {
		f.Add(c.pattern, shorten(c.match))
	}
	f.Fuzz(func(t *testing.T, expression, text string) {
		set, m := patternSet{byText: map[string]*pattern{}}, matcher{budget: budget{limit: baseRecordSteps}}
		got := m.matches(set.add(expression), text)
		if m.err != nil || strings.Contains(expression, `\p{`) { // Java's \p{Digit} is not Go's
			return
		}
		if re, err := regexp.Compile(expression); err == nil && re.MatchString(text) != got {
			t.Errorf("%q on %q gives %t, unlike package regexp", expression, text, got)
		}
	})
}
