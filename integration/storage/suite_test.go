//go:build storage

package storage

import (
	"context"
	"testing"
	"time"

	"ottla/integration/seaweed"
)

func TestStorage(t *testing.T) {
	runCases(t, []testCase{
		{"clients", everyClientReadsFromTheStore},
		{"store-down", func(t *testing.T, c *cluster) { rideOutAnOutage(t, c, c.proxy.Refuse) }},
		{"store-stalled", func(t *testing.T, c *cluster) { rideOutAnOutage(t, c, c.proxy.Stall) }},
		{"restore-flushed", restoreAfterAFlush},
		{"restore-killed", restoreAfterAKill},
		{"restore-forced", restoreBesideTheOldCluster},
		{"damage", damagedObjectsAreErrors},
		{"wrong-settings", wrongSettingsGetOneLine},
		{"empty-node", anEmptyNodeStartsAtTheTieredEnd},
		{"switch", switchOnAndOffUnderLoad},
		{"deletion", deletionEmptiesTheStore},
	})
}

type testCase struct {
	name string
	run  func(*testing.T, *cluster)
}

// runCases runs all cases on one store, each under a prefix of its own.
func runCases(t *testing.T, cases []testCase) {
	store := seaweed.StartChosen(t)
	for _, test := range cases {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			test.run(t, newCluster(t, store, test.name))
		})
	}
}

// patience turns a hang into a failure.
const patience = 2 * time.Minute

func patient(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	t.Cleanup(cancel)
	return ctx
}

func need(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// await repeats check until it returns nil.
func await(t *testing.T, check func() error) {
	t.Helper()
	giveUp := time.After(patience)
	for err := check(); err != nil; err = check() {
		select {
		case <-giveUp:
			t.Fatalf("still after %v: %v", patience, err)
		case <-time.After(200 * time.Millisecond):
		}
	}
}
