package schema

import (
	"bytes"
	"slices"
	"testing"
)

func TestCutIDReadsNumbersAndGUIDs(t *testing.T) {
	if id, rest, err := CutID([]byte("\x00\x00\x00\x01\x02x")); id.String() != "258" || string(rest) != "x" || err != nil {
		t.Error(id, rest, err)
	}
	id, rest, err := CutID([]byte("\x010123456789abcdefx"))
	if id.String() != "30313233-3435-3637-3839-616263646566" || string(rest) != "x" || err != nil {
		t.Error(id, rest, err)
	}
	for _, b := range []string{"", "\x00abc", "\x01abcd", "\x02abcd", "\x01" + string(make([]byte, 16))} {
		if _, _, err := CutID([]byte(b)); err == nil {
			t.Errorf("%q has an id", b)
		}
	}
}

func FuzzMessageIndexes(f *testing.F) {
	f.Add([]byte{0, 1})
	f.Add([]byte{4, 2, 0, 9})
	f.Fuzz(func(t *testing.T, b []byte) {
		message, rest, err := CutMessage(b)
		if err != nil || slices.Equal(message, []int{0}) {
			return
		}
		again, restAgain, err := CutMessage(append(AppendMessage(nil, message), rest...))
		if err != nil || !slices.Equal(again, message) || !bytes.Equal(rest, restAgain) {
			t.Errorf("%v became %v: %v", message, again, err)
		}
	})
}
