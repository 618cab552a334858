package server

import (
	"errors"
	"testing"
)

func TestClientsAndBorrowersShareTheDescriptors(t *testing.T) {
	s := new(Server)
	s.SetLimits(Limits{Connections: 10, PerIP: 10, Descriptors: 2})
	connect := func(want error) {
		t.Helper()
		if _, err := s.conns.add(new(Conn)); !errors.Is(err, want) {
			t.Fatalf("got %v, want %v", err, want)
		}
	}
	connect(nil)
	if s.BorrowDescriptor(1) {
		t.Fatal("the spare descriptor was lent")
	}
	if first, second := s.BorrowDescriptor(0), s.BorrowDescriptor(0); !first || second {
		t.Fatalf("with one descriptor free, borrowing gives %v and %v", first, second)
	}
	connect(errNoDescriptors)
	s.ReturnDescriptor()
	connect(nil)
}
