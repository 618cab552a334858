//go:build !linux

package main

import (
	"errors"
	"os"
	"time"
)

// The benchmark reads /proc, so main refuses to run on other systems. These let it compile there.

func forget(*os.File) error { return errors.ErrUnsupported }

func flushPageCache() {}

func sleepUntil(time.Time) {}

func onHugePages([]byte) ([]byte, func() error, error) { return nil, nil, errors.ErrUnsupported }
