package placement

import "math"

// Step is the number of an amount's step: two of them are a factor of two; 0 is nothing.
func Step(amount int64) byte {
	if amount <= 0 {
		return 0
	}
	return byte(1 + math.Round(2*math.Log2(float64(amount))))
}

// Amount is what a step stands for.
func Amount(step byte) int64 { return amounts[min(step, maxStep)] }

var amounts = func() (table [maxStep + 1]int64) {
	for step := 1; step <= maxStep; step++ {
		table[step] = int64(math.Exp2(float64(step-1) / 2))
	}
	return table
}()

const maxStep = 2*62 + 1
