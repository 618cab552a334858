package redo

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"testing"

	"ottla/log/vfs"
	"ottla/protocol"
)

func add(t testing.TB, l *Log, folder string, base protocol.Offset, position int64, text string) {
	t.Helper()
	err := l.Add(folder, base, position, len(text), func(b []byte) error {
		copy(b, text)
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// replayed lists what a start would put back.
func replayed(t testing.TB, fsys vfs.FS) []string {
	t.Helper()
	var out []string
	must(t, Replay(fsys, "d", func(e Entry) error {
		out = append(out, fmt.Sprintf("%s/%d@%d %s", e.Dir, e.Base, e.Position, e.Bytes))
		return nil
	}))
	return out
}

func expect(t testing.TB, fsys vfs.FS, want ...string) {
	t.Helper()
	if got := replayed(t, fsys); !slices.Equal(got, want) {
		t.Errorf("replayed %q, want %q", got, want)
	}
}

func newDisk(t testing.TB) *vfs.Mem {
	t.Helper()
	m := vfs.NewMem()
	must(t, m.MkdirAll("d"))
	return m
}

func TestWhatWasNotedComesBackInOrder(t *testing.T) {
	disk := newDisk(t)
	expect(t, disk)
	l := New(disk, "d", 1<<20)
	add(t, l, "t-0", 0, 0, "a")
	add(t, l, "t-1", 7, 100, "b")
	must(t, l.Sync())
	add(t, l, "t-0", 0, 1, "c")
	must(t, l.Sync())
	expect(t, disk, "t-0/0@0 a", "t-1/7@100 b", "t-0/0@1 c")

	add(t, l, "t-0", 0, 2, "dropped")
	l.Drop()
	l.NextGeneration()
	add(t, l, "t-0", 0, 2, "d")
	must(t, l.Sync())
	expect(t, disk, "t-0/0@0 a", "t-1/7@100 b", "t-0/0@1 c", "t-0/0@2 d")

	l.NextGeneration() // overwrites the first generation, of which a second frame is left behind the new one
	add(t, l, "t-1", 7, 101, "e")
	must(t, l.Sync())
	expect(t, disk, "t-0/0@2 d", "t-1/7@101 e")

	must(t, l.Close())
	must(t, Remove(disk, "d"))
	expect(t, disk)
}

// Frames share blocks. Whatever a power cut leaves of the write of one, those before it in its first block stay.
func TestWholeBlocksKeepTheFramesBefore(t *testing.T) {
	rnd := rand.New(rand.NewPCG(1, 1))
	disk := newDisk(t)
	must(t, disk.SyncDir("."))
	l := New(disk, "d", 1<<20)
	l.block = vfs.DirectBlock
	var want []string
	for i := range int64(200) {
		if i%50 == 49 {
			l.NextGeneration()
			must(t, l.PreviousInvalidator()())
			want = nil
		}
		add(t, l, "t-0", 0, i, "dropped")
		l.Drop()
		text := strings.Repeat(fmt.Sprint(i%10), 1+rnd.IntN(1<<rnd.IntN(15)))
		add(t, l, "t-0", 0, i, text)
		must(t, l.write())
		want = append(want, fmt.Sprintf("t-0/0@%d %s", i, text))
		if got := replayed(t, disk.CrashClone(rnd, 0.5)); !slices.Equal(got, want) && !slices.Equal(got, want[:len(want)-1]) {
			t.Fatalf("a power cut in frame %d leaves %d entries of %d, or others", i, len(got), len(want))
		}
		must(t, l.Sync())
		expect(t, disk, want...)
	}
}

// The kernel refuses direct writes that are not aligned.
func TestOnTheMachinesDisk(t *testing.T) {
	t.Chdir(t.TempDir())
	disk := vfs.OS{}
	must(t, disk.MkdirAll("d"))
	l := New(disk, "d", 1<<20)
	for range 3 {
		var want []string
		const rest = maxFrame - frameHeader - 2*(entryHeader+len("t-0")) - MaxBytes // of a frame that is as long as can be
		for _, sizes := range [][]int{{1}, {4000}, {MaxBytes, rest, 7}} {
			for _, n := range sizes {
				text := strings.Repeat("x", n)
				add(t, l, "t-0", 0, 0, text)
				want = append(want, "t-0/0@0 "+text)
			}
			must(t, l.Sync())
			expect(t, disk, want...)
		}
		l.NextGeneration()
		must(t, l.PreviousInvalidator()())
	}
	must(t, l.Close())
}

func TestWhatIsVoidStaysAway(t *testing.T) {
	disk := newDisk(t)
	l := New(disk, "d", 1<<20)
	add(t, l, "t-0", 0, 0, "a")
	add(t, l, "t-1", 0, 0, "b")
	must(t, l.Sync())
	l.NextGeneration()
	must(t, l.Invalidate("t-0"))
	must(t, l.Sync())
	expect(t, disk, "t-1/0@0 b")
	add(t, l, "t-0", 0, 0, "anew")
	must(t, l.Sync())
	expect(t, disk, "t-1/0@0 b", "t-0/0@0 anew")
}

func TestLargeEntriesGetFramesOfTheirOwn(t *testing.T) {
	disk := newDisk(t)
	l := New(disk, "d", 1<<20)
	text := string(bytes.Repeat([]byte("x"), MaxBytes))
	var want []string
	for i := range int64(5) {
		add(t, l, "t-0", 0, i, text)
		want = append(want, fmt.Sprintf("t-0/0@%d %s", i, text))
	}
	must(t, l.Sync())
	expect(t, disk, want...)
}

// A frame that was cut or changed anywhere ends its generation, and what was synced before it counts.
func TestATornFrameEndsAGeneration(t *testing.T) {
	disk := newDisk(t)
	l := New(disk, "d", 1<<20)
	add(t, l, "t-0", 0, 0, "a")
	must(t, l.Sync())
	whole := l.Size()
	add(t, l, "t-0", 0, 1, "b")
	must(t, l.Sync())
	name := path.Join("d", Names[1])
	f, err := disk.Open(name)
	must(t, err)
	var b [1]byte
	for at := whole; at < l.Size(); at++ {
		if _, err := f.ReadAt(b[:], at); err != nil {
			t.Fatal(err)
		}
		b[0] ^= 1
		if _, err := f.WriteAt(b[:], at); err != nil {
			t.Fatal(err)
		}
		expect(t, disk, "t-0/0@0 a")
		b[0] ^= 1
		if _, err := f.WriteAt(b[:], at); err != nil {
			t.Fatal(err)
		}
	}
	expect(t, disk, "t-0/0@0 a", "t-0/0@1 b")
	for size := l.Size() - 1; size >= whole; size-- {
		must(t, f.Truncate(size))
		expect(t, disk, "t-0/0@0 a")
	}
}

func TestAReadThatFailsLeavesTheOthers(t *testing.T) {
	disk := newDisk(t)
	l := New(disk, "d", 1<<20)
	add(t, l, "t-0", 0, 0, "a")
	broken := errors.New("broken")
	if err := l.Add("t-1", 0, 0, 3, func([]byte) error { return broken }); !errors.Is(err, broken) {
		t.Errorf("error %v", err)
	}
	must(t, l.Sync())
	expect(t, disk, "t-0/0@0 a")
}

func FuzzReplay(f *testing.F) {
	disk := newDisk(f)
	l := New(disk, "d", 1<<20)
	add(f, l, "t-0", 0, 0, "a")
	must(f, l.Invalidate("t-1"))
	must(f, l.Sync())
	file, err := disk.Open(path.Join("d", Names[1]))
	must(f, err)
	seed := make([]byte, l.Size())
	if _, err := file.ReadAt(seed, 0); err != nil {
		f.Fatal(err)
	}
	f.Add(seed)
	f.Fuzz(func(t *testing.T, b []byte) {
		disk := newDisk(t)
		file, err := disk.Create(path.Join("d", Names[0]))
		must(t, err)
		if _, err := file.WriteAt(b, 0); err != nil {
			t.Fatal(err)
		}
		_ = Replay(disk, "d", func(e Entry) error { // an error is right for what has a checksum and no sense
			if e.Position < 0 || len(e.Bytes) > len(b) {
				t.Errorf("entry at %d of %d bytes", e.Position, len(e.Bytes))
			}
			return nil
		})
	})
}

// TestACutWhileTheFilesAreRemoved: what is left may not say less of what is void than of what is to be put back.
func TestACutWhileTheFilesAreRemoved(t *testing.T) {
	for generation := range 2 { // either file may be the older one
		disk := newDisk(t)
		l := New(disk, "d", 1<<20)
		for range generation {
			l.NextGeneration()
		}
		add(t, l, "t-0", 0, 0, "a")
		must(t, l.Sync())
		l.NextGeneration()
		must(t, l.Invalidate("t-0"))
		must(t, l.Sync())
		faulty := vfs.NewFaulty(disk)
		look := func() {
			for seed := range uint64(20) {
				expect(t, disk.CrashClone(rand.New(rand.NewPCG(seed, 0)), 0.5))
			}
		}
		faulty.Set(vfs.Rule{Ops: vfs.OpRemove | vfs.OpSyncDir, Before: look, After: look})
		must(t, Remove(faulty, "d"))
	}
}

// TestACutWhileAGenerationIsOverwritten: what was void in the old generation stays so, however much of the new one's
// first frame is on the disk.
func TestACutWhileAGenerationIsOverwritten(t *testing.T) {
	disk := newDisk(t)
	l := New(disk, "d", 1<<20)
	add(t, l, "t-0", 0, 0, "a")
	must(t, l.Sync())
	add(t, l, "t-1", 0, 0, string(make([]byte, 2000)))
	must(t, l.Sync())
	must(t, l.Invalidate("t-0"))
	must(t, l.Sync())
	l.NextGeneration()
	must(t, l.PreviousInvalidator()())
	l.NextGeneration()
	add(t, l, "t-2", 0, 0, string(make([]byte, 10000)))
	must(t, l.write())
	for seed := range uint64(100) {
		must(t, Replay(disk.CrashClone(rand.New(rand.NewPCG(seed, 0)), 0.5), "d", func(e Entry) error {
			if e.Dir != "t-2" {
				t.Fatalf("seed %d: %s is put back", seed, e.Dir)
			}
			return nil
		}))
	}
}
