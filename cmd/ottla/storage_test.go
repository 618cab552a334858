package main

import (
	"context"
	"encoding/json"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"ottla"
	"ottla/internal/admin/storageadmin"
	"ottla/log/vfs"
)

// failsWith runs a command that must fail with an error that contains want, and returns its output.
func (b broker) failsWith(t *testing.T, line, want string) string {
	t.Helper()
	out, err := run(t.Context(), strings.NewReader(""), append(strings.Fields(line), "-b", b.address)...)
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Fatalf("ottla %s: got %v, want an error with %q", line, err, want)
	}
	return out
}

// prints runs a command that must succeed and print all of want.
func (b broker) prints(t *testing.T, line string, want ...string) {
	t.Helper()
	out := b.ottla(t, "", strings.Fields(line)...)
	for _, w := range want {
		if !strings.Contains(out, w) {
			t.Errorf("ottla %s lacks %q:\n%s", line, w, out)
		}
	}
}

func TestStorageCommandsFollowATieredTopic(t *testing.T) {
	t.Parallel()
	b := startBroker(t)
	b.prints(t, "topic create plain")
	for _, command := range []string{"flush", "verify"} {
		b.failsWith(t, "storage "+command, "the cluster uses no object store")
		b.failsWith(t, "storage "+command+" plain", "topic plain is not tiered")
		b.failsWith(t, "storage "+command+" absent", "the topic does not exist")
	}
	b.failsWith(t, "topic create t --tiered -c remote.storage.enable=false", "--tiered contradicts")
	b.prints(t, "storage check", "the object store works")
	b.failsWith(t, "storage verify", "nothing to verify")

	b.prints(t, "topic create t --tiered")
	b.ottla(t, "a\nb\nc\n", "produce", "t")
	b.prints(t, "storage flush", "flushed 1 tiered partition and the journal", "1 topic without tiering: plain")
	var s storageadmin.StorageStatus
	if err := json.Unmarshal([]byte(b.ottla(t, "", "storage", "status", "t", "-o", "json")), &s); err != nil {
		t.Fatal(err)
	}
	if p := s.Partitions[0]; p.TieredEnd != 3 || p.RemoteBytes == 0 || p.LocalBytes == nil || s.Cost.StorageUSD == 0 {
		t.Errorf("the status is %+v", s)
	}
	if out := b.ottla(t, "", "storage", "status"); strings.Contains(out, "$") {
		t.Errorf("a directory has a price:\n%s", out)
	}
	b.prints(t, "storage verify --deep", "verified 1 object")
	b.prints(t, "topic describe t -o json", `"local_size": `, `"remote_size": `)
	if out := b.ottla(t, "", "topic", "describe", "plain"); strings.Contains(out, "SIZE") {
		t.Errorf("a topic that is not tiered shows sizes:\n%s", out)
	}
	if out, _ := run(t.Context(), nil, "doctor", "-b", b.address); !strings.Contains(out, "beside its logs") {
		t.Errorf("the doctor does not warn of the default directory:\n%s", out)
	}

	b.prints(t, "topic alter t --set remote.log.copy.disable=true")
	b.ottla(t, "d\n", "produce", "t")
	b.failsWith(t, "storage flush t", "t-0: remote.log.copy.disable=true holds back")

	objects, err := filepath.Glob(filepath.Join(b.data, "ottla.objects/objects/*/0/*.range"))
	if err != nil || len(objects) != 1 {
		t.Fatalf("the objects are %v: %v", objects, err)
	}
	if err := os.Remove(objects[0]); err != nil {
		t.Fatal(err)
	}
	if out := b.failsWith(t, "storage verify", "t-0: the store cannot serve"); !strings.Contains(out, "offsets 0 to 2") {
		t.Errorf("the missing offsets are not named:\n%s", out)
	}
}

func TestAStoreOfAnotherClusterFailsTheCheck(t *testing.T) {
	t.Parallel()
	url := "file://" + filepath.ToSlash(t.TempDir())
	start := func() broker {
		n, err := ottla.Start(t.Context(), ottla.Config{
			Data: t.TempDir(), Listen: "127.0.0.1:0", Storage: url, Logger: slog.New(slog.DiscardHandler),
		})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			if err := n.Close(context.Background()); err != nil {
				t.Error(err)
			}
		})
		return broker{address: n.Addr().String()}
	}
	start().prints(t, "storage check", "belongs to this cluster")
	second := start()
	second.failsWith(t, "storage check", "belongs to another cluster")
	second.failsWith(t, "storage status", "belongs to another cluster")
	second.failsWith(t, "storage flush", "belongs to another cluster")
	second.prints(t, "cluster health -o json", `"store_failing"`, "belongs to another cluster")
}

func TestStorageCommandsNeedRightsOnTheCluster(t *testing.T) {
	t.Parallel()
	b := startSecuredBroker(t)
	b.admin("topic create t --tiered")
	b.admin("storage flush")
	u := newQueueUser(b, "alice", "describe,describe-configs topic/t")
	as := func(line string) (string, error) {
		return run(t.Context(), strings.NewReader(""), b.as(u.name, u.password, line)...)
	}
	if out, err := as("topic describe t"); err != nil || strings.Contains(out, "SIZE") {
		t.Errorf("topic describe: %v\n%s", err, out)
	}
	for line, needed := range map[string]string{
		"storage status": "describe", "storage check": "alter", "storage flush": "alter", "storage verify": "alter",
	} {
		if _, err := as(line); err == nil || !strings.Contains(err.Error(), "allow alice "+needed+" cluster") {
			t.Errorf("ottla %s: %v", line, err)
		}
	}
}

func TestTheConsoleShowsRemoteSizesOnlyWithAStore(t *testing.T) {
	t.Parallel()
	n := startFailingNode(t)
	defer n.stop(t)
	b := broker{address: n.Addr().String()}
	expect := func(shown bool) {
		t.Helper()
		for page, text := range map[string]string{
			"/": "Object store", "/console/topics": "Remote size", "/console/topic?name=t": "Remote size",
		} {
			if status, body := n.browse(t, page, nil); status != 200 || strings.Contains(body, text) != shown {
				t.Errorf("%s has status %d; want %q shown: %v", page, status, text, shown)
			}
		}
	}
	b.prints(t, "topic create t")
	expect(false)
	b.prints(t, "topic alter t --set remote.storage.enable=true")
	b.prints(t, "storage flush")
	expect(true)

	b.ottla(t, "a\n", "produce", "t")
	b.prints(t, "storage flush")
	// The log still has the record, and would otherwise replace the object within seconds.
	n.faults.Set(vfs.Rule{Ops: vfs.OpRename, Path: "/ottla.objects/objects/", Err: syscall.EACCES})
	if err := n.fs.RemoveAll("/data/ottla.objects/objects"); err != nil {
		t.Fatal(err)
	}
	b.failsWith(t, "storage verify", "t-0: the store cannot serve")
	for _, page := range []string{"s", "?name=t", "/records?name=t", "/config?name=t", "/consumers?name=t"} {
		if _, body := n.browse(t, "/console/topic"+page, nil); !strings.Contains(body, "1 damaged") {
			t.Errorf("the badge of /console/topic%s ignores the missing object", page)
		}
	}
}
