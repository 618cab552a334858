//go:build mirror

package mirror

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"
)

// TestKafka runs all cases on one Apache Kafka cluster.
func TestKafka(t *testing.T) {
	shared := startKafka(t)
	for _, test := range []struct {
		name       string
		run        func(*testing.T, *source)
		killsNodes bool
	}{
		{"crashes", crashesInEveryState, true},
		{"truncation", aTruncatedPartitionStops, true},
		{"migration", clientsMoveOneByOne, false},
		{"streams", streamsKeepsItsCounts, false},
		{"refusals", refusalsNameTheCause, false},
		{"changes", changesAreFollowed, false},
		{"recreation", aRecreatedTopicStops, false},
	} {
		t.Run(test.name, func(t *testing.T) {
			if !test.killsNodes {
				t.Parallel()
			}
			test.run(t, shared.newSource(t, test.name))
		})
	}
}

// patience turns a hang into a failure.
const patience = 3 * time.Minute

func patient(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	t.Cleanup(cancel)
	return ctx
}

func need(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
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
		case <-time.After(100 * time.Millisecond):
		}
	}
}

// unless returns an error unless ok.
func unless(ok bool, format string, args ...any) error {
	if ok {
		return nil
	}
	return fmt.Errorf(format, args...)
}

// logNoise marks the lines of a log that are about connections between nodes.
const logNoise = " to node"
