package demo

import (
	"io"
	"log"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestATakenPortIsLeftToItsServer(t *testing.T) {
	server, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	if address := ifFree(server.Addr().(*net.TCPAddr).Port); address != "" {
		t.Errorf("the demo takes %s too", address)
	}
}

func TestANodeThatCannotStartEndsTheDemoWithItsLog(t *testing.T) {
	binary, tmp := filepath.Join(t.TempDir(), "ottla"), t.TempDir()
	if err := os.WriteFile(binary, []byte("#!/bin/sh\necho no space left >&2; exit 1\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv("TMPDIR", tmp)
	err := Run(t.Context(), Options{Binary: binary, Nodes: 3, FreePorts: true, Out: log.New(io.Discard, "", 0)})
	if err == nil || !strings.Contains(err.Error(), "no space left") {
		t.Errorf("the error is %v", err)
	}
	if left, err := os.ReadDir(tmp); err != nil || len(left) > 0 {
		t.Errorf("the demo has left %v: %v", left, err)
	}
}
