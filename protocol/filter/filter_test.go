package filter

import (
	"errors"
	"regexp"
	"strings"
	"testing"
	"unicode/utf8"
)

func valuesOf(f *Filter, headers map[string]string) [][]byte {
	values := make([][]byte, f.Slots())
	for name, value := range headers {
		if slot, ok := f.Slot([]byte(name)); ok {
			values[slot] = append([]byte{}, value...)
		}
	}
	return values
}

var headers = map[string]string{
	"region": "eu", "content-type": "text/plain", "n": "010.50", "id": "9007199254740993", "minus": "-2",
	"empty": "", "odd name": "it's", "in": "x", "city": "Zürich", "rate": "5%",
}

var verdicts = map[string]truth{
	"region = 'eu'": yes, "region = 'EU'": no, "Region = 'eu'": unknown, "region <> 'eu'": no, "region != 'us'": yes,
	"region < 'f'": yes, "region >= 'eu'": yes, "region > 'eu'": no, "region<='e'": no,
	"content-type = 'text/plain'": yes, `"odd name" = 'it''s'`: yes, `"in" in ('x')`: yes, "empty = ''": yes,

	"n = 10.5": yes, "n = '10.5'": no, "n > 9": yes, "n > '9'": no, "n < 10.51": yes, "n >= +10.500": yes,
	"id > 9007199254740992": yes, "minus < -1.5": yes, "minus > -10": yes, "minus < -0": yes, "minus < .5": yes,
	"region = 1": unknown, "empty = 0": unknown,

	"region IN ('us', 'eu', 'ap')": yes, "region NOT IN ('us')": yes, "n IN (11, 10.5, 1)": yes, "n IN (1, 'x')": no,
	"region IN (1, 'eu')": yes, "region IN (1, 'us')": unknown, "gone NOT IN ('a')": unknown,

	"content-type LIKE 'text/%'": yes, "content-type LIKE '%plain'": yes, "content-type LIKE 'text'": no,
	"city LIKE 'Z_rich'": yes, "city NOT LIKE '%i_h'": no, "empty LIKE '%'": yes, "empty LIKE '_'": no,
	"rate LIKE '_!%' ESCAPE '!'": yes, "region LIKE '_!%' ESCAPE '!'": no, "gone LIKE '%'": unknown,

	"gone IS NULL": yes, "empty IS NULL": no, "region is not null": yes,
	"NOT gone = 'a'": unknown, "gone = 'a' OR region = 'eu'": yes, "gone = 'a' OR region = 'us'": unknown,
	"gone = 'a' AND region = 'us'": no, "gone = 'a' AND region = 'eu'": unknown,
	"region = 'eu' OR n = 1 AND n = 2": yes, "(region = 'eu' OR n = 1) AND n = 2": no,
	"NOT region = 'us' AND n = 1": no, "NOT (region = 'us' AND n = 1)": yes,
}

func TestFiltersFollowThreeValuedLogicWithoutAllocating(t *testing.T) {
	for source, want := range verdicts {
		f, err := Parse(source)
		if err != nil {
			t.Errorf("%s: %v", source, err)
			continue
		}
		values := valuesOf(f, headers)
		if got := f.root.evaluate(values, nil, yes); got != want || f.Match(values) != (want == yes) {
			t.Errorf("%s: got %d, want %d", source, got, want)
		}
		if allocs := testing.AllocsPerRun(5, func() { f.Match(values) }); allocs > 0 {
			t.Errorf("%s: %v allocations", source, allocs)
		}
	}
}

var mistakes = []struct{ source, want string }{
	{"", "position 1: expected a header name, found the end"},
	{"region = eu", "position 10: expected a string in single quotes or a number, found eu"},
	{"ü = 'eu' AND", "position 13: expected a header name"},
	{"a == 1", "position 4: expected a string"},
	{"a = 'eu", "position 5: the quote ' is not closed"},
	{"a IN ['x']", "position 6: filters have no square brackets"},
	{"a IN ()", "position 7: expected a string"},
	{"a IN (1 2)", "position 9: expected a comma or )"},
	{"(a = 1", "position 7: expected AND, OR or )"},
	{"a = 1)", "position 6: expected AND, OR or the end"},
	{"a = 1 && b = 2", "position 7: unexpected character '&'"},
	{"a = 1e3", "position 5: 1e3 is not a number"},
	{"a = NULL", "position 5: a comparison with NULL"},
	{"a IS 1", "position 6: expected NULL"},
	{"a NOT = 1", "position 7: expected IN or LIKE"},
	{"a '=' 1", "position 3: expected =, <>"},
	{"a LIKE 1", "position 8: expected a pattern"},
	{"a LIKE 'x!' ESCAPE '!'", "position 8: the pattern ends with"},
	{"a LIKE 'x' ESCAPE ''", "position 19: ESCAPE takes one character"},
	{"a LIKE '" + strings.Repeat("x", maxPattern+1) + "'", "position 8: the pattern has more than 63"},
	{strings.Repeat("(", maxDepth+1) + "a = 1", "position 17: the filter is nested more than 16"},
	{strings.Repeat("NOT ", maxDepth+1) + "a = 1", "position 65: the filter is nested"},
	{strings.Repeat("a=1 OR ", maxConditions) + "a=1", "position 449: the filter has more than 64"},
	{strings.Repeat(" ", MaxLength) + "a = 1", "position 4097: the filter is longer than 4096"},
}

func TestMistakeIsReportedWithItsPosition(t *testing.T) {
	for _, m := range mistakes {
		if _, err := Parse(m.source); err == nil || !strings.Contains(err.Error(), m.want) {
			t.Errorf("%.40s: got %v, want %q", m.source, err, m.want)
		}
	}
}

// FuzzParse checks that any text gives a filter that can be evaluated, or a position inside the text.
func FuzzParse(f *testing.F) {
	for source := range verdicts {
		f.Add(source, []byte("10.5"))
	}
	for _, m := range mistakes {
		f.Add(m.source, []byte("eu"))
	}
	f.Fuzz(func(t *testing.T, source string, value []byte) {
		parsed, err := Parse(source)
		if err != nil {
			mistake, ok := errors.AsType[*Error](err)
			if !ok || mistake.Position < 1 || mistake.Position > len(source)+1 {
				t.Fatalf("%q: %v", source, err)
			}
			return
		}
		values := make([][]byte, parsed.Slots())
		for i := 0; i < len(values); i += 2 {
			values[i] = value
		}
		negated, err := Parse("NOT (" + source + ")")
		if err == nil && negated.root.evaluate(values, nil, yes) != -parsed.root.evaluate(values, nil, yes) {
			t.Fatalf("%q and its negation disagree on %q", source, value)
		}
	})
}

// FuzzLike compares patterns with the equivalent regular expressions.
func FuzzLike(f *testing.F) {
	f.Add("%a_%ab", "aaxaab")
	f.Add("a%%b_", "abü")
	f.Add(strings.Repeat("%a", maxPattern-1)+"b", strings.Repeat("a", 500))
	f.Add(strings.Repeat("_", maxPattern), strings.Repeat("a", maxPattern))
	f.Fuzz(func(t *testing.T, text, value string) {
		p, err := compilePattern(text, noEscape)
		if err != nil || !utf8.ValidString(text) || len(text) > MaxLength {
			return
		}
		expression := strings.NewReplacer("%", ".*", "_", ".").Replace(regexp.QuoteMeta(text))
		if want := regexp.MustCompile("(?s)^" + expression + "$").MatchString(value); p.match([]byte(value)) != want {
			t.Fatalf("%q LIKE %q: want %v", value, text, want)
		}
	})
}
