package server

import (
	"testing"
	"testing/synctest"
)

func TestSpareWritersAreBoundedAndEndWithTheServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var spare spareWriters
		c, got := new(responseQueue), make(chan *responseQueue, 2*maxSpareWriters)
		wait := func() { got <- spare.await(new(chan *responseQueue)) }
		wait()
		if <-got != nil {
			t.Fatal("an unused writer has not expired")
		}
		for range maxSpareWriters + 1 {
			go wait()
		}
		synctest.Wait()
		if len(got) != 1 || <-got != nil {
			t.Fatal("the writer beyond the limit has not ended alone")
		}
		if !spare.offer(c) || <-got != c {
			t.Fatal("no spare writer has taken the connection")
		}
		spare.stop()
		wait()
		synctest.Wait()
		if len(got) != maxSpareWriters || spare.offer(c) {
			t.Errorf("%d of %d writers have ended", len(got), maxSpareWriters)
		}
	})
}
