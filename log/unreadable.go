package log

import (
	"log/slog"

	"ottla/log/vfs"
)

// unreadable is a log directory whose disk has failed before the store was opened. It is offline from the start: the node serves what is in the others.
func unreadable(s *Store, name string, cause error) *directory {
	d := newDirectory(s, name)
	d.begin.Do(func() {}) // nothing is prepared there
	d.markFailed(cause)
	d.reported.Store(true)
	d.logger().Error("log directory is offline: its disk cannot be read", slog.String("directory", name), slog.Any("error", cause))
	d.metrics().directoryFailed()
	return d
}

// openDirectories opens all that can be. The first one has the metadata log, and has to be among them. What is locked or malformed is no disk that has failed: an administrator has to look at that.
func (s *Store) openDirectories(names []string) error {
	for i, name := range names {
		d, err := openDirectory(s, name)
		if err != nil && i > 0 && vfs.DiskFailed(err) {
			d, err = unreadable(s, name, err), nil
		}
		if err != nil {
			return err
		}
		s.dirs = append(s.dirs, d)
	}
	return nil
}
