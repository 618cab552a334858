//go:build !linux

package main

import (
	"errors"
	"os"
)

// The benchmark reads /proc, so main refuses to run on other systems. These let it compile there.

func forget(*os.File) error { return errors.ErrUnsupported }

func flushPageCache() {}

func onHugePages([]byte) ([]byte, func() error, error) { return nil, nil, errors.ErrUnsupported }
