package main

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"

	"ottla/internal/base/charset"
)

// inputBuffer is how far produce reads ahead of the line that it sends.
const inputBuffer = 64 << 10

// lineReader splits the input of produce into lines, and counts them.
type lineReader struct {
	r      *bufio.Reader
	limit  int  // bytes of a line, without its end
	growth int  // a line may be this many times the limit, because its record is smaller
	raw    bool // change no byte: keep a byte order mark and carriage returns

	lines    int64 // lines read so far, including one that is too long
	overlong bool  // the position is inside a line that is too long
	ended    bool  // the whole input has been read
}

func newLineReader(in io.Reader, limit int, raw bool) *lineReader {
	if !raw {
		in = charset.NewReader(bufio.NewReaderSize(in, inputBuffer))
	}
	return &lineReader{r: bufio.NewReaderSize(in, inputBuffer), limit: limit, growth: 1, raw: raw}
}

// readSlice returns the text up to and including the next line feed; see bufio.Reader.ReadSlice.
func (l *lineReader) readSlice() ([]byte, error) {
	if l.ended {
		return nil, io.EOF // a terminal would wait for more
	}
	part, err := l.r.ReadSlice('\n')
	l.ended = errors.Is(err, io.EOF)
	return part, err
}

// next returns the next line in memory of its own and without its end, or io.EOF. The last line
// needs no line feed.
func (l *lineReader) next() ([]byte, error) {
	var line []byte
	for {
		part, err := l.readSlice()
		line = append(line, part...)
		more := errors.Is(err, bufio.ErrBufferFull)
		if l.ended && len(line) == 0 {
			return nil, io.EOF
		}
		if errors.Is(err, charset.ErrInvalid) {
			return nil, fmt.Errorf("read line %d: %w, although it begins with that byte order mark; use --raw to "+
				"send its bytes unchanged", l.lines+1, err)
		}
		if err != nil && !more && !l.ended {
			return nil, fmt.Errorf("read line %d: %w", l.lines+1, err)
		}
		text := bytes.TrimSuffix(line, []byte("\n"))
		if !l.raw {
			text = bytes.TrimSuffix(text, []byte("\r"))
		}
		if len(text) > l.limit*l.growth {
			l.lines++
			l.overlong = more
			return nil, fmt.Errorf("line %d is longer than --max-bytes %d; raise it, and if necessary "+
				"the topic's max.message.bytes", l.lines, l.limit)
		}
		if !more {
			l.lines++
			return text, nil
		}
	}
}

// countRest adds the remaining lines to the count, until the input or ctx ends or a read fails.
func (l *lineReader) countRest(ctx context.Context) {
	open := false // a line has begun
	for ctx.Err() == nil && !l.ended {
		part, err := l.readSlice()
		open = open || len(part) > 0
		switch {
		case err == nil, l.ended && open:
			if !l.overlong {
				l.lines++
			}
			open, l.overlong = false, false
		case !errors.Is(err, bufio.ErrBufferFull):
			return
		}
	}
}
