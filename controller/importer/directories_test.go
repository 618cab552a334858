package importer_test

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"ottla"
	"ottla/controller/kraft"
	"ottla/log/vfs"
)

type file struct {
	mode    fs.FileMode
	content string
}

// snapshot is everything at and below dir.
func snapshot(t *testing.T, dir string) map[string]file {
	t.Helper()
	files := map[string]file{}
	must(t, filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		if err != nil {
			return err
		}
		var content []byte
		if info.Mode().IsRegular() {
			content, err = os.ReadFile(path)
		}
		files[path] = file{info.Mode(), string(content)}
		return err
	}))
	return files
}

func TestASeparateMetadataDirectoryAndFreshVolumesAreAccepted(t *testing.T) {
	k := newKafka(t)
	k.topic("a", batches(0, 3, farAhead))
	metadata := newLogDir(t)
	must(t, os.Rename(filepath.Join(k.dir, kraft.Folder), filepath.Join(metadata, kraft.Folder)))
	for _, dir := range []string{k.dir, metadata, k.options.Data} {
		must(t, os.MkdirAll(filepath.Join(dir, "lost+found"), 0o700))
	}
	k.options.From = append(k.options.From, metadata, k.dir+"/")
	if done := k.imported(); len(done.Missing) > 0 || hasLine(done.Warnings, "lost+found") {
		t.Errorf("%+v", done)
	}
	k.serve(nil).wantOffsets("a", 0, 3)
}

func TestOnlyTheOwnerReadsRecordsAndKafkasFilesStayAsTheyAre(t *testing.T) {
	for _, link := range []bool{false, true} {
		k := newKafka(t)
		k.topic("a", batches(0, 3, farAhead))
		k.segment("a", 3, batches(3, 5, farAhead))
		before := snapshot(t, k.dir)
		k.options.Link = link
		k.imported()
		closed := filepath.Join("a-0", "00000000000000000000.log")
		for path, f := range snapshot(t, filepath.Join(k.options.Data, "a-0")) {
			if f.mode.Perm()&0o077 != 0 && !(link && strings.HasSuffix(path, closed)) {
				t.Errorf("%s has mode %v", path, f.mode)
			}
		}
		source, err := os.Stat(filepath.Join(k.dir, closed))
		must(t, err)
		target, err := os.Stat(filepath.Join(k.options.Data, closed))
		must(t, err)
		if os.SameFile(source, target) != link || !source.ModTime().Equal(target.ModTime()) {
			t.Errorf("link %t: the closed segment is %+v, Kafka's is %+v", link, target, source)
		}
		k.serve(nil).wantOffsets("a", 0, 5)
		if !maps.Equal(before, snapshot(t, k.dir)) {
			t.Errorf("link %t: Kafka's directory has changed", link)
		}
	}
}

func TestDirectoriesThatAreLeftBehindAreNamed(t *testing.T) {
	k := newKafka(t)
	k.topic("a", nil)
	names := []string{"a-0.01ab-future", "b-0.01ab-delete", "c-0.01ab-stray", "unknown-0"}
	for _, name := range names {
		k.write(name+"/00000000000000000000.log", batches(0, 1, farAhead))
	}
	done := k.imported()
	for _, name := range names {
		wantLine(t, done.Warnings, name+" is not imported")
	}
}

func TestARunningBrokerIsRefusedDespiteForce(t *testing.T) {
	k := newKafka(t)
	k.topic("a", nil)
	lock, err := vfs.OS{}.Lock(filepath.Join(k.dir, ".lock"))
	must(t, err)
	k.options.Force = true
	k.refused("a broker is running")
	must(t, lock.Close())
	k.imported()
}

func TestADataDirectoryWithinKafkasIsRefused(t *testing.T) {
	k := newKafka(t)
	k.topic("a", nil)
	k.options.Data = filepath.Join(k.dir, "new", "data")
	k.refused("within Kafka's directory")
}

func TestAFailedImportLeavesNothing(t *testing.T) {
	k := newKafka(t)
	k.topic("a", batches(0, 3, farAhead))
	k.topic("b", nil)
	unreadable := filepath.Join(k.dir, "b-0", "00000000000000000000.index")
	must(t, os.Symlink("nowhere", unreadable))
	k.refused("b-0")

	must(t, os.MkdirAll(filepath.Join(k.options.Data, "lost+found"), 0o700))
	before := snapshot(t, k.options.Data)
	if _, err := ottla.Import(t.Context(), k.options); err == nil || !maps.Equal(before, snapshot(t, k.options.Data)) {
		t.Errorf("error %v; the volume holds %v", err, snapshot(t, k.options.Data))
	}
	must(t, os.Remove(unreadable))
	k.imported()
}

// cancelledAt is a context that counts as cancelled once a file exists.
type cancelledAt struct {
	context.Context
	path string
}

func (c cancelledAt) Err() error {
	if _, err := os.Stat(c.path); err == nil {
		return context.Canceled
	}
	return nil
}

func TestACancelledImportLeavesNothing(t *testing.T) {
	for _, at := range []string{"a-0", "meta.properties", kraft.Folder} {
		k := newKafka(t)
		k.topic("a", batches(0, 3, farAhead))
		_, err := ottla.Import(cancelledAt{t.Context(), filepath.Join(k.options.Data, at)}, k.options)
		if _, gone := os.Stat(k.options.Data); !errors.Is(err, context.Canceled) || !os.IsNotExist(gone) {
			t.Errorf("cancelled at %s: %v; data directory: %v", at, err, gone)
		}
	}
}

// addsFile is a cancelledAt during which another program writes a file.
type addsFile struct {
	cancelledAt
	name string
}

func (a addsFile) Err() error {
	if err := a.cancelledAt.Err(); err != nil {
		return errors.Join(err, os.WriteFile(a.name, nil, 0o600))
	}
	return nil
}

func TestAFailedImportKeepsAForeignFile(t *testing.T) {
	for _, name := range []string{"notes.txt", "ottla.log", "server.properties"} {
		k := newKafka(t)
		k.topic("a", batches(0, 3, farAhead))
		data := k.options.Data
		ctx := addsFile{cancelledAt{t.Context(), filepath.Join(data, "a-0")}, filepath.Join(data, name)}
		_, err := ottla.Import(ctx, k.options)
		if left, _ := os.ReadDir(data); err == nil || len(left) != 1 || left[0].Name() != name {
			t.Errorf("%s: the import ends with %v, and leaves %v", name, err, left)
		}
	}
}

func TestAKilledImportIsNeitherServedNorOverwritten(t *testing.T) {
	k := newKafka(t)
	k.topic("a", batches(0, 3, farAhead))
	k.imported()
	// The state just before the last step.
	must(t, os.Rename(filepath.Join(k.options.Data, "quorum"), filepath.Join(k.options.Data, "import.incomplete")))
	c := ottla.Config{Data: k.options.Data, Listen: "127.0.0.1:0", Logger: quiet}
	if n, err := ottla.Start(t.Context(), c); err == nil {
		t.Errorf("the node started; closing it: %v", n.Close(t.Context()))
	}
	if _, err := ottla.Import(t.Context(), k.options); err == nil || !strings.Contains(err.Error(), "was killed") {
		t.Errorf("second import: %v", err)
	}
}
