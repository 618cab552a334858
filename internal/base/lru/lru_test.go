package lru

import "testing"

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
