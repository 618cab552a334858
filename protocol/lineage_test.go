package protocol

import "testing"

func TestClusterIDsShowWhichClusterReplacesWhich(t *testing.T) {
	recoverFrom := func(parent string) string {
		l, err := NewLineage(parent, 41)
		if parsed, ok := ParseLineage(l.String()); err != nil || !ok || !parsed.Continues(parent) || l.Behind(43) != 2 {
			t.Fatalf("recovering %s gives %s, %v", parent, l, err)
		}
		return l.String()
	}
	const root, stranger = "MkU3OEVBNTcwNTJENDM2Qk", "my-cluster"
	first, sibling := recoverFrom(root), recoverFrom(root)
	second := recoverFrom(first)
	for _, c := range []struct {
		a, b    string
		order   int
		related bool
	}{
		{first, root, 1, true}, {root, second, -2, true}, {first, sibling, 0, true},
		{first, first, 0, false}, {first, "", 0, false}, {root, stranger, 0, false},
		{recoverFrom(stranger), root, 0, false},
	} {
		if order, related := CompareClusters(c.a, c.b); related != c.related || related && order != c.order {
			t.Errorf("%+v: got %d, %t", c, order, related)
		}
	}
	if l, _ := ParseLineage(second); l.Continues(root) {
		t.Error("a node can rejoin across two recoveries")
	}
}
