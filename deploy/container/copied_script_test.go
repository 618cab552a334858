package main

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"mvdan.cc/sh/v3/interp"
)

func TestAScriptRunsOnceItsCopyIsComplete(t *testing.T) {
	for mode, want := range map[os.FileMode]interp.ExitStatus{0o700: 7, 0o600: notFound} {
		script := filepath.Join(t.TempDir(), "start.sh")
		if err := os.WriteFile(script, []byte("#!/bin/sh\nexit 7\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		synctest.Test(t, func(t *testing.T) {
			time.AfterFunc(time.Second, func() {
				if err := os.Chmod(script, mode); err != nil {
					t.Error(err)
				}
			})
			runner, err := interp.New(interp.ExecHandlers(awaitCopiedScripts))
			if err != nil {
				t.Fatal(err)
			}
			command, _, err := readScript([]string{script}, true)
			if err != nil {
				t.Fatal(err)
			}
			if err := runner.Run(t.Context(), command); !errors.Is(err, want) {
				t.Errorf("with the mode %v: got %v, want the status %d", mode, err, want)
			}
		})
	}
}
