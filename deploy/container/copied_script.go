package main

import (
	"context"
	"os"
	"path/filepath"
	"time"

	"mvdan.cc/sh/v3/interp"
)

const (
	copyTimeout = 5 * time.Second
	copyPoll    = 20 * time.Millisecond
)

// awaitCopiedScripts delays a command whose file is still being copied into the container. Testcontainers runs its
// start script as soon as the file exists, but podman makes the file executable only after it has written it.
func awaitCopiedScripts(next interp.ExecHandlerFunc) interp.ExecHandlerFunc {
	return func(ctx context.Context, args []string) error {
		deadline := time.Now().Add(copyTimeout)
		for filepath.IsAbs(args[0]) && lacksExecuteBit(args[0]) && time.Now().Before(deadline) && ctx.Err() == nil {
			time.Sleep(copyPoll)
		}
		return next(ctx, args)
	}
}

func lacksExecuteBit(path string) bool {
	info, err := os.Stat(path) // running the command reports an error
	return err == nil && info.Mode().IsRegular() && info.Mode()&0o111 == 0
}
