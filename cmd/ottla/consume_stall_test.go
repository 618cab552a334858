package main

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestAStalledConsumerWarnsOncePerCause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		s, checks := newStallReporter(&out), 0
		for second := range 60 {
			if time.Sleep(time.Second); second < 20 {
				s.progressed()
			}
			s.check(t.Context(), func(context.Context) error {
				checks++
				return errors.New("the store is down")
			})
		}
		if checks != 2 || out.String() != "warning: the store is down; still trying\n" {
			t.Errorf("%d checks printed %q", checks, out.String())
		}
	})
}
