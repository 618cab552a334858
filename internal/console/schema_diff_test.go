package console

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

func TestADiffHoldsBothTexts(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 0))
	text := func(size int) (lines []string) {
		for range size + random.IntN(8) {
			lines = append(lines, fmt.Sprint(random.IntN(3)))
		}
		return lines
	}
	for _, size := range append(make([]int, 500), 3000) { // the last exceeds maxDiffCells
		a, b := text(size), text(size)
		var gotA, gotB []string
		for _, line := range diffLines(a, b) {
			if line.Kind != "added" {
				gotA = append(gotA, line.Text)
			}
			if line.Kind != "removed" {
				gotB = append(gotB, line.Text)
			}
		}
		if !slices.Equal(gotA, a) || !slices.Equal(gotB, b) {
			t.Fatalf("%v and %v became %v and %v", a, b, gotA, gotB)
		}
	}
}

func TestADiffShowsOnlyTheChangesAndTheirContext(t *testing.T) {
	var got string
	for _, line := range foldDiff(diffLines(strings.Split("xabcdefghijkl", ""), strings.Split("abycdefghijkl", ""))) {
		got += map[string]string{"added": "+", "removed": "-", "folded": " "}[line.Kind] + line.Text
	}
	if want := "-xab+ycdefghij 2 unchanged lines"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
}
