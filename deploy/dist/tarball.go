package main

import (
	"archive/tar"
	"bytes"
	"cmp"
	"compress/gzip"
	"errors"
	"os"
	"path"
	"strings"
	"time"
)

// entry is a member of a tar file: a directory if its name ends in a slash, a symbolic link if link is set, and
// otherwise a file with the content of source, or data.
type entry struct {
	name, link, source string
	data               []byte
	mode               int64 // 0: 0644 for a file, 0755 for a directory
	uid                int
}

// tarball writes the entries in their order, each after any of its parent directories that are still missing.
func tarball(entries []entry, at time.Time) ([]byte, error) {
	var out bytes.Buffer
	w, written := tar.NewWriter(&out), map[string]bool{"./": true}
	var add func(e entry) error
	add = func(e entry) (err error) {
		if parent := path.Dir(path.Clean(e.name)) + "/"; !written[parent] {
			if err := add(entry{name: parent}); err != nil {
				return err
			}
		}
		written[e.name] = true
		if e.source != "" {
			if e.data, err = os.ReadFile(e.source); err != nil {
				return err
			}
		}
		h := &tar.Header{Name: e.name, Uid: e.uid, ModTime: at, Mode: cmp.Or(e.mode, 0o644), Size: int64(len(e.data))}
		switch {
		case strings.HasSuffix(e.name, "/"):
			h.Typeflag, h.Mode = tar.TypeDir, cmp.Or(e.mode, 0o755)
		case e.link != "":
			h.Typeflag, h.Mode, h.Linkname = tar.TypeSymlink, 0o777, e.link
		}
		if err := w.WriteHeader(h); err != nil {
			return err
		}
		_, err = w.Write(e.data)
		return err
	}
	for _, e := range entries {
		if err := add(e); err != nil {
			return nil, err
		}
	}
	err := w.Close()
	return out.Bytes(), err
}

func compress(data []byte) ([]byte, error) {
	var out bytes.Buffer
	w := gzip.NewWriter(&out)
	_, err := w.Write(data)
	err = errors.Join(err, w.Close())
	return out.Bytes(), err
}
