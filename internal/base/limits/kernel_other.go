//go:build !darwin

package limits

import "math"

// kernelOpenFiles is no cap: Linux refuses to set a limit that it would not honor.
func kernelOpenFiles() uint64 { return math.MaxUint64 }
