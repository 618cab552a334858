package fair

import (
	"fmt"
	"strings"
	"testing"
)

func TestOnlyTheStemThatFillsTheUpperHalfIsHeavy(t *testing.T) {
	const limit = 3200
	var tally Tally
	used := int64(0)
	grant := func(name string, n int64) {
		tally.Grant(name, n, used, limit)
		used += n
	}
	grant("billing", limit/2)
	grant("shipping-1", 100)
	for i := range 101 {
		grant(fmt.Sprintf("console-consumer-%x7", i), 1)
	}
	for name, want := range map[string]bool{"console-consumer-9": true, "billing": false, "shipping-2": false} {
		if got := tally.Heavy(name, limit); got != want {
			t.Errorf("%s: heavy is %v", name, got)
		}
	}
	used = 0
	grant("billing", 1)
	if tally.Heavy("console-consumer-9", limit) {
		t.Error("a stem stays heavy after the limit has emptied")
	}
}

func TestManyStemsNeitherGrowTheTallyNorHideAHeavyOne(t *testing.T) {
	const limit = 1 << 20
	var tally Tally
	tally.Grant("leak-1", limit/8, limit/2, limit)
	for i := range 10 * maxStems {
		letters := strings.Map(func(r rune) rune { return r - '0' + 'k' }, fmt.Sprint(i))
		tally.Grant(letters, 1, limit/2, limit)
	}
	if len(tally.granted) > maxStems || !tally.Heavy("leak-2", limit) {
		t.Errorf("%d stems, and %d for the heavy one", len(tally.granted), tally.granted["leak-"])
	}
}
