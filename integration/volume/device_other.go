//go:build !linux

package volume

import "errors"

func (v *Volume) attach() error { return errors.ErrUnsupported }

func deviceNumber(string) (string, error) { return "", errors.ErrUnsupported }

// CutPower needs Linux.
func CutPower(string) error { return errors.ErrUnsupported }
