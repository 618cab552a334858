package log

import (
	"testing"

	"ottla/log/vfs"
)

// startedDisk notes the files that it was asked to begin with.
type startedDisk struct {
	vfs.FS
	started map[string]bool
}

func (d startedDisk) Create(name string) (vfs.File, error) {
	f, err := d.FS.Create(name)
	return startedFile{f, func() { d.started[name] = true }}, err
}

type startedFile struct {
	vfs.File
	start func()
}

func (f startedFile) StartSync() { f.start() }

// All of a lap at its end held up producers for 20 ms every five seconds, and so would all logs at once in between.
func TestLogsGoToTheDiskInTurnsDuringALap(t *testing.T) {
	disk := startedDisk{vfs.NewMem(), map[string]bool{}}
	s := openStore(t, disk)
	logs := []*Log{openOther(t, s, 0), openOther(t, s, 1), openOther(t, s, 2)}
	for _, l := range logs {
		recorded(t, s, l, "x")
	}
	for i, l := range logs {
		if l.dir().redo.writeOut(); len(disk.started) != i+1 {
			t.Fatalf("turn %d: %v", i, disk.started)
		}
	}
}
