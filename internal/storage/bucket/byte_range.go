package bucket

import (
	"errors"
	"fmt"
	"io"
	"net/http"
)

// byteRange is what an HTTP GET asks for. Its buffer is not empty.
type byteRange struct {
	first  int64
	buffer []byte
}

// getRange fills p through get. A range cannot be empty, so an empty read asks for the byte before its position.
func getRange(position int64, p []byte, get func(byteRange) error) error {
	if len(p) == 0 {
		p = make([]byte, 1)
		position--
	}
	err := get(byteRange{max(position, 0), p})
	if position < 0 && errors.Is(err, ErrShort) {
		return nil // an empty read of an empty object
	}
	return err
}

func (r byteRange) header() string {
	return fmt.Sprintf("bytes=%d-%d", r.first, r.first+int64(len(r.buffer))-1)
}

// fill reads a response of the given length into the buffer.
func (r byteRange) fill(a *attempt, header http.Header, length int64, body io.Reader) error {
	if err := checkRange(header.Get("Content-Range"), length, r.first, int64(len(r.buffer))); err != nil {
		return err
	}
	if _, err := io.ReadFull(progressReader{a, body}, r.buffer); err != nil {
		return err
	}
	// The connection is reused only once the end of a chunked body has been read.
	_, _ = body.Read(make([]byte, 1))
	return nil
}

// checkRange makes sure that a response of the given length begins with the bytes that were asked for.
func checkRange(contentRange string, length, position, size int64) error {
	var first, last int64
	if contentRange == "" && length >= 0 {
		// This is the whole object.
		if position+size > length {
			return ErrShort
		}
		last = length - 1
	} else if _, err := fmt.Sscanf(contentRange, "bytes %d-%d/", &first, &last); err != nil {
		return errWrongRange
	}
	switch {
	case first != position:
		return errWrongRange
	case last < position+size-1:
		return ErrShort
	}
	return nil
}

type progressReader struct {
	*attempt
	io.Reader
}

func (r progressReader) Read(p []byte) (int, error) {
	if err := r.progress(); err != nil {
		return 0, err
	}
	return r.Reader.Read(p)
}
