package log

import (
	"testing"

	"ottla/log/vfs"
)

// startRecorder notes the files on which StartSync is called.
type startRecorder struct {
	vfs.FS
	started map[string]bool
}

func (d startRecorder) Create(name string) (vfs.File, error) {
	f, err := d.FS.Create(name)
	return startRecorderFile{f, func() { d.started[name] = true }}, err
}

type startRecorderFile struct {
	vfs.File
	start func()
}

func (f startRecorderFile) StartSync() { f.start() }

func TestOnlyALocalDiskWritesSlowLogsBackInRotation(t *testing.T) {
	for _, c := range []struct {
		name           string
		remote, scarce bool
		logsPerTick    int
	}{
		{name: "local", logsPerTick: 1},
		{name: "remote", remote: true},
		{name: "scarce", scarce: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			disk := startRecorder{vfs.NewMem(), map[string]bool{}}
			s := openStore(t, disk)
			s.PinDisk(c.remote, c.scarce)
			logs := []*Log{openOther(t, s, 0), openOther(t, s, 1), openOther(t, s, 2)}
			for _, l := range logs {
				recorded(t, s, l, "x")
			}
			redo := logs[0].dir().redo
			if len(redo.current) != len(logs) {
				t.Fatalf("the redo log has records of %d logs, want %d", len(redo.current), len(logs))
			}
			clear(disk.started)
			for tick := 1; tick <= len(logs); tick++ {
				redo.writeOut()
				if want := tick * c.logsPerTick; len(disk.started) != want {
					t.Fatalf("after %d ticks the disk has started on %v, want %d files", tick, disk.started, want)
				}
			}
		})
	}
}
