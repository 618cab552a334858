package main

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"sync"
	"unicode"
	"unicode/utf8"

	"golang.org/x/term"
)

// stdout and stderr are the streams of every command and of the node's log. Only code that moves the cursor writes to
// the files behind them.
var stdout, stderr = textOnTerminal(os.Stdout), textOnTerminal(os.Stderr)

// textOnTerminal returns a writer that cannot control a terminal. Any other file is returned as it is.
func textOnTerminal(file *os.File) io.Writer {
	if !term.IsTerminal(int(file.Fd())) {
		return file
	}
	return &terminalWriter{file: file}
}

// terminalWriter applies escapeControls to a stream. It is safe for concurrent use.
type terminalWriter struct {
	file *os.File

	mu   sync.Mutex
	held []byte // the start of a rune or of CR LF, which the next write completes
}

func (w *terminalWriter) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	var text []byte
	text, w.held = escapeControls(append(w.held, p...))
	if _, err := w.file.Write(text); err != nil {
		return 0, err
	}
	return len(p), nil
}

// escapeControls writes the characters that a terminal would obey as \uXXXX, which keeps the meaning of a string in
// JSON, and bytes that are not UTF-8 as \xXX. Tabs and line ends stay. rest is the end of p that needs more bytes.
func escapeControls(p []byte) (text, rest []byte) {
	text = make([]byte, 0, len(p))
	for utf8.FullRune(p) && string(p) != "\r" {
		r, size := utf8.DecodeRune(p)
		isLayout := r == '\t' || r == '\n' || bytes.HasPrefix(p, []byte("\r\n"))
		switch {
		case r == utf8.RuneError && size == 1:
			text = fmt.Appendf(text, `\x%02x`, p[0])
		case !isLayout && unicode.In(r, unicode.Cc, unicode.Bidi_Control, unicode.Zl, unicode.Zp):
			text = fmt.Appendf(text, `\u%04x`, r)
		default:
			text = append(text, p[:size]...)
		}
		p = p[size:]
	}
	return text, p
}

// fileOf returns the file behind a command's stream, if there is one.
func fileOf(stream any) (*os.File, bool) {
	if w, ok := stream.(*terminalWriter); ok {
		return w.file, true
	}
	file, ok := stream.(*os.File)
	return file, ok
}
