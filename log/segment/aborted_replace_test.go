package segment

import (
	"math/rand/v2"
	"testing"

	"ottla/log/vfs"
)

func TestACrashDoesNotEmptyATransactionIndexThatIsRewritten(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	mem := vfs.NewMem()
	disk := vfs.NewFaulty(mem)
	check(mem.MkdirAll("p"))
	s := newSegment(NewFiles(disk, 10), "p", 0)
	entry := Aborted{ProducerID: 1, First: 0, Last: 2, LastStable: 3}
	s.AddAborted(entry)
	_, err := s.SyncAborted()
	check(err)
	mem.SyncEverything()

	s.aborted.forget() // as a truncation does
	s.AddAborted(entry)
	random, crashes := rand.New(rand.NewPCG(1, 2)), 0
	disk.Set(vfs.Rule{Ops: vfs.OpCreate | vfs.OpWrite | vfs.OpSync | vfs.OpRename, After: func() {
		for _, survive := range []float64{0, 0.5, 1} {
			crashes++
			b, err := vfs.ReadFile(mem.CrashClone(random, survive), s.aborted.path(), 1<<10)
			if string(b) != string(entry.appendTo(nil)) {
				t.Errorf("crash %d leaves %x (%v)", crashes, b, err)
			}
		}
	}})
	_, err = s.SyncAborted()
	check(err)
	if crashes == 0 {
		t.Error("the file was not written again")
	}
}
