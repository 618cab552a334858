package server

import (
	"bytes"
	"errors"
	"testing"
)

// inMemory is a source whose bytes can be had only through Memory.
type inMemory []byte

func (inMemory) ReadAt([]byte, int64) (int, error) { return 0, errors.New("the bytes were copied") }
func (inMemory) FD() (uintptr, bool)               { return 0, false }
func (inMemory) Release()                          {}
func (m inMemory) Memory() ([]byte, bool)          { return m, true }

func TestRangesInMemoryAreSentFromWhereTheyLie(t *testing.T) {
	_, data := randomFile(t, 5<<20)
	var want []byte
	for i, size := range rangeSizes {
		want = append(append(want, byte(i)), data[i:][:size]...)
	}
	networks(t, func(t *testing.T, start func(Options) *fixture) {
		f := start(Options{Dispatcher: dispatcherFunc(func(c *Call) {
			for i, size := range rangeSizes {
				c.Reply.SetBuf(append(c.Reply.Buf(), byte(i)))
				c.Reply.Range(inMemory(data), int64(i), size)
			}
			c.Done()
		})})
		c := f.dial()
		send(t, c, request(keyEcho, 1, ""))
		if _, body, err := readReply(c); err != nil || !bytes.Equal(body, want) {
			t.Errorf("%d bytes differ from the %d expected: %v", len(body), len(want), err)
		}
		c.Close()
		f.shutdown()
	})
}

func (inMemory) Buffered(int64) bool { return false }
