package main

import (
	"bufio"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ottla/log/batch"
)

func TestDumpWaitsForTheEndOfABatchThatIsBeingWritten(t *testing.T) {
	b := batch.NewBuilder()
	b.Add(0, nil, make([]byte, 200))
	raw := b.Build(nil)
	for _, cut := range []int{10, batch.HeaderSize + 10} {
		for _, completed := range []bool{true, false} {
			f, err := os.Create(filepath.Join(t.TempDir(), "0.log"))
			if err != nil {
				t.Fatal(err)
			}
			defer f.Close()
			synctest.Test(t, func(t *testing.T) {
				write := func(parts ...[]byte) {
					for _, p := range parts {
						if _, err := f.Write(p); err != nil {
							t.Error(err)
						}
					}
				}
				if write(raw, raw[:cut]); completed {
					time.AfterFunc(100*time.Millisecond, func() { write(raw[cut:], raw[:cut]) })
				}
				d := dumper{w: bufio.NewWriter(io.Discard)}
				if _, err := d.file(f.Name()); err != nil || (d.bad == 0) != completed {
					t.Errorf("cut at %d, completed %v: %d corrupt places, %v", cut, completed, d.bad, err)
				}
			})
		}
	}
}

func TestDumpSaysWhereAPointerLeads(t *testing.T) {
	name := filepath.Join(t.TempDir(), "0.log")
	pointer := batch.AppendPointer(nil, batch.Header{Magic: 2, Length: 188, Count: 1}, batch.SharedObject{}, 900, 700)
	if err := os.WriteFile(name, pointer, 0o600); err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	d := dumper{w: bufio.NewWriter(&out), records: true}
	_, err := d.file(name)
	if errors.Join(err, d.w.Flush()) != nil || d.bad > 0 || !strings.Contains(out.String(), "200 bytes at 700 of shared/") {
		t.Errorf("%s%v", &out, err)
	}
}

func TestDumpWarnsThatItPrintsNoRecordsOfAPointer(t *testing.T) {
	name := filepath.Join(t.TempDir(), "0.log")
	pointer := batch.AppendPointer(nil, batch.Header{Magic: 2, Length: 188, Count: 1}, batch.SharedObject{}, 900, 700)
	if err := os.WriteFile(name, pointer, 0o600); err != nil {
		t.Fatal(err)
	}
	var warnings strings.Builder
	c := newDump()
	c.SetArgs([]string{"--records", name})
	c.SetOut(io.Discard)
	c.SetErr(&warnings)
	if err := c.Execute(); err != nil || !strings.Contains(warnings.String(), "copy the shared objects") {
		t.Errorf("the dump has the error %v and the warnings %q", err, &warnings)
	}
}
