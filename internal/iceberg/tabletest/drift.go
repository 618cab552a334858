package tabletest

import (
	"fmt"
	"math/rand/v2"
	"strings"
)

// Drifting returns JSON object number n of a sequence whose fields appear, widen and change their types as progress
// goes from 0 to 1. Its field n has that number.
func Drifting(rng *rand.Rand, n int, progress float64) string {
	// after returns late in a third of the records from some progress on.
	after := func(from float64, early, late string) string {
		if progress > from && rng.IntN(3) == 0 {
			return late
		}
		return early
	}
	whole := func() string { return fmt.Sprint(rng.IntN(1000) - 100) }
	fraction := func() string { return whole() + ".25" }
	members := []string{
		fmt.Sprintf(`"n":%d`, n),
		`"amount":` + after(0.2, whole(), fraction()),
		`"id":` + after(0.3, fmt.Sprint(1<<62+n), fraction()),
		`"serial":` + after(0.4, whole(), fmt.Sprint(uint64(1<<63)+uint64(n))),
		`"day":` + after(0.5, `"2026-02-28"`, `"tomorrow"`),
		`"at":` + after(0.5, `"2026-02-28T12:00:01Z"`, `"never"`),
		`"note":` + after(0.6, "null", `"caf\u00e9"`),
		`"tags":` + after(0.3, "[]", fmt.Sprintf("[%s,%s]", whole(), after(0.7, whole(), fraction()))),
		`"flag":` + after(0.1, "true", after(0.4, `"yes"`, `{"really":false}`)),
		fmt.Sprintf(`"scores":{"user-%06d":%s}`, rng.IntN(1_000_000), after(0.8, whole(), fraction())),
		fmt.Sprintf(`"user":{"age":%s%s}`, after(0.6, whole(), fraction()), after(0.4, "", `,"home":{"city":"Oslo"}`)),
		fmt.Sprintf(`"items":[{"price":%s},%s]`, after(0.9, whole(), fraction()), after(0.5, "null", `{"sku":"a"}`)),
		fmt.Sprintf(`"field%d":%s`, rng.IntN(1+int(progress*20)), whole()),
		fmt.Sprintf(`"order-%07d":1`, n),
	}
	rng.Shuffle(len(members), func(i, j int) { members[i], members[j] = members[j], members[i] })
	return "{" + strings.Join(members, ",") + "}"
}
