package lru

import (
	"testing"

	"ottla/internal/base/mem"
)

func TestTheLeastRecentlyUsedValuesMakeWay(t *testing.T) {
	c := New[rune, int](10)
	expect := func(want string) {
		t.Helper()
		got := ""
		for _, key := range "abcd" {
			if _, ok := c.Get(key); ok {
				got += string(key)
			}
		}
		if got != want {
			t.Errorf("the cache has %q, want %q", got, want)
		}
	}
	c.Put('a', 0, 4)
	c.Put('b', 0, 4)
	c.Put('b', 0, 5)
	c.Get('a')
	c.Put('c', 0, 6)
	expect("ac")
	c.Put('d', 0, 11)
	expect("d")
	c.Delete('d')
	expect("")
}

func TestAnIdleCacheGivesWayWhenMemoryIsShort(t *testing.T) {
	mem.SetLimit(1 << 20)
	defer mem.SetLimit(0)
	c := New[int, int](100)
	for i := range 100 {
		c.Put(i, i, 1)
	}
	mem.Measured(1 << 20)
	if _, hasNewest := c.Get(99); c.size != 25 || !hasNewest {
		t.Errorf("%d values are left; the newest: %v", c.size, hasNewest)
	}
}
