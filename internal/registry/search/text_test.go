package search

import (
	"bytes"
	"testing"
)

func TestLowerCaseIsTheLibrarysAtEveryPosition(t *testing.T) {
	inserts := []string{"Ä", "\u212a", "İ", "\xff", "\xe2\x80"}
	for c := range byte(0x80) {
		inserts = append(inserts, string(rune(c)))
	}
	const text = "@AZ[`az{ Some More TEXT"
	for _, insert := range inserts {
		for at := range len(text) {
			mixed := []byte(text[:at] + insert + text[at:])
			if got, want := toLower(nil, mixed), bytes.ToLower(mixed); !bytes.Equal(got, want) {
				t.Fatalf("%q becomes %q, want %q", mixed, got, want)
			}
		}
	}
}
