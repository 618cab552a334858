package vfs

import (
	"syscall"
	"testing"
)

func TestOnlyTheMachinesDisksHaveTheKernelsBootID(t *testing.T) {
	fromKernel := func() string { return "id" }
	for want, below := range map[string]FS{"id": OS{}, "": NewMem()} {
		noProc := NewFaulty(below, Rule{Ops: OpOpen, Err: syscall.ENOENT})
		wrapped := &caseGuard{FS: NewReserve(&Opener{FS: NewWatch(noProc)}, nil), dir: "/data"}
		if got := bootID(wrapped, fromKernel); got != want {
			t.Errorf("%T has the boot id %q, want %q", below, got, want)
		}
	}
}
