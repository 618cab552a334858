package main

import (
	"archive/zip"
	"bytes"
	"cmp"
	"io/fs"
	"os"
	"time"
)

// content returns the bytes of an entry that is a file.
func (e entry) content() ([]byte, error) {
	if e.source == "" {
		return e.data, nil
	}
	return os.ReadFile(e.source)
}

// zipFile writes the entries, which must be files, in their order.
func zipFile(entries []entry, at time.Time) ([]byte, error) {
	if earliest := time.Date(1980, 1, 1, 0, 0, 0, 0, time.UTC); at.Before(earliest) {
		at = earliest
	}
	var out bytes.Buffer
	w := zip.NewWriter(&out)
	for _, e := range entries {
		data, err := e.content()
		if err != nil {
			return nil, err
		}
		h := &zip.FileHeader{Name: e.name, Method: zip.Deflate, Modified: at}
		h.SetMode(fs.FileMode(cmp.Or(e.mode, 0o644)))
		file, err := w.CreateHeader(h)
		if err != nil {
			return nil, err
		}
		if _, err := file.Write(data); err != nil {
			return nil, err
		}
	}
	err := w.Close()
	return out.Bytes(), err
}
