package checkpoint

import (
	"encoding/json"
	"fmt"
	"path"

	"ottla/log/vfs"
)

// ClockName is the file of a log directory that says when its node has been running.
const ClockName = "ottla.clock"

// Clock has Unix times by the node's own clock.
type Clock struct {
	RunningMs int64 `json:"running_ms"` // when the file was written
	Gaps      []Gap `json:"gaps"`       // oldest first
}

// Gap is a time in which the node did not run, or that its clock has skipped.
type Gap struct {
	FromMs int64 `json:"from_ms"`
	ToMs   int64 `json:"to_ms"`
}

// ReadClock returns fs.ErrNotExist if there is no file, and ErrMalformed if it is corrupt.
func ReadClock(fsys vfs.FS, dir string) (c Clock, _ error) {
	data, err := read(fsys, dir, ClockName, maxSmall)
	if err != nil {
		return Clock{}, err
	}
	if err := json.Unmarshal(data, &c); err != nil {
		return Clock{}, malformed("%s: %w", path.Join(dir, ClockName), err)
	}
	return c, nil
}

// WriteClock replaces the file, durably.
func WriteClock(fsys vfs.FS, dir string, c Clock) error {
	data, err := json.Marshal(c)
	if err != nil {
		return fmt.Errorf("encode %s: %w", ClockName, err)
	}
	return replace(fsys, dir, ClockName, data)
}
