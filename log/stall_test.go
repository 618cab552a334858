package log

import "testing"

func TestADirectoryContainsThePathsJoinedToIt(t *testing.T) {
	for _, name := range []string{".", "data", "./data/", "/data", "/data/", "../data"} {
		d := &directory{path: name}
		if !d.contains(name) || !d.contains(d.join("orders-0/segment")) {
			t.Errorf("%q does not contain itself and its files", name)
		}
		if d.contains("/data2/orders-0") || d.contains(d.join("../data2/orders-0")) {
			t.Errorf("%q contains a sibling's file", name)
		}
	}
}
