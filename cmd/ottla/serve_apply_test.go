package main

import (
	"context"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/spf13/cobra"

	"ottla"
	"ottla/internal/base/local"
)

// startWith does for a running node what serve does for --apply, and returns the log of that.
func startWith(t *testing.T, n *ottla.Node, text string) string {
	c := &cobra.Command{}
	c.SetContext(t.Context())
	file, err := readApplyFiles(c, yamlFile(t, text))
	if err != nil {
		return err.Error()
	}
	var log strings.Builder
	n.Logger = slog.New(slog.NewTextHandler(&log, nil))
	stop, err := applyAtStart(t.Context(), n, file)
	if err != nil {
		return err.Error()
	}
	stop()
	return log.String()
}

func TestServeChecksItsFileBeforeItStarts(t *testing.T) {
	data := filepath.Join(t.TempDir(), "data")
	_, err := run(t.Context(), nil, "serve", "--data", data, "--listen", "127.0.0.1:0", "--http", "",
		"--apply", yamlFile(t, "topic: []"))
	if _, missing := os.Stat(data); err == nil || !strings.Contains(err.Error(), "c.yaml:1:") || missing == nil {
		t.Errorf("got %v, and %v for the data directory", err, missing)
	}
}

func TestServeAppliesOnASecuredNodeAndOutlivesDrift(t *testing.T) {
	t.Parallel()
	b, n := startSecuredNode(t, nil, "")
	expectInOrder(t, startWith(t, n, wholeFile), "applied the file")
	b.must(b.as("alice", "first-secret", "topic describe orders")...)
	b.admin("user delete alice")
	expectInOrder(t, startWith(t, n, wholeFile+"# a comment"), "changes=0")
	b.fails("rejected the credentials", b.as("alice", "first-secret", "topic list")...)
	b.admin("topic alter orders -p 4")
	changed := strings.Replace(wholeFile, "30d", "31d", 1)
	for range 2 {
		expectInOrder(t, startWith(t, n, changed), "the node keeps running", "cannot shrink")
	}
	expectInOrder(t, b.admin("cluster health"), "has not applied the file")
	expectInOrder(t, startWith(t, n, strings.Replace(changed, "partitions: 3", "partitions: 4", 1)), "changes=6")
	if health := b.admin("cluster health"); strings.Contains(health, "has not applied") {
		t.Error(health)
	}
}

func TestServeAppliesTheSameFileWithANewPassword(t *testing.T) {
	b, n := startSecuredNode(t, nil, "")
	const file = "users: [{name: alice, password-env: PASSWORD}, {name: bob, password-env: PASSWORD}]"
	t.Setenv("PASSWORD", "first-secret")
	expectInOrder(t, startWith(t, n, file), "changes=2")
	b.admin("user delete bob")
	t.Setenv("PASSWORD", "second-secret")
	expectInOrder(t, startWith(t, n, file), "change user alice", "changes=1")
	t.Setenv("PASSWORD", "third-secret")
	b.admin(applying(t, file))
	t.Setenv("PASSWORD", "first-secret")
	expectInOrder(t, startWith(t, n, file), "alice", "differs from the file's")
	forgetFile(t, n)
	expectInOrder(t, startWith(t, n, file), "alice", "differs from the file's")
	expectInOrder(t, b.admin("cluster health"), "has not applied the file")
	b.must(b.as("alice", "third-secret", "topic list")...)
}

// forgetFile leaves the node as a new disk would.
func forgetFile(t *testing.T, n *ottla.Node) {
	node, err := local.AdminOf(n)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Remove(filepath.Join(node.Dir, "ottla.applied")); err != nil {
		t.Fatal(err)
	}
}

func TestServeOnANewDiskBringsNoDeletedUserBack(t *testing.T) {
	t.Parallel()
	b, n := startSecuredNode(t, nil, "")
	changed := strings.Replace(wholeFile, "150.5", "160", 1)
	expectInOrder(t, startWith(t, n, wholeFile), "applied a change")
	expectInOrder(t, startWith(t, n, changed), "changes=1")
	b.admin("user delete alice")
	forgetFile(t, n)
	expectInOrder(t, startWith(t, n, wholeFile), "has applied a newer file")
	expectInOrder(t, startWith(t, n, changed), "already applied")
	b.fails("rejected the credentials", b.as("alice", "first-secret", "topic list")...)
	// The operator goes back to the older one.
	expectInOrder(t, startWith(t, n, wholeFile), "changes=6") // 4 are ACLs
}

func TestNodesOfANewClusterApplyOneFileTogether(t *testing.T) {
	var addresses []string
	var listeners []net.Listener
	for range 3 {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		listeners, addresses = append(listeners, l), append(addresses, l.Addr().String())
	}
	var starting sync.WaitGroup
	for i, l := range listeners {
		data := t.TempDir()
		starting.Go(func() {
			n, err := ottla.Start(t.Context(), ottla.Config{
				Data: data, Listen: addresses[i], Advertise: addresses[i], NodeID: new(int32(i + 1)), Join: addresses,
				BootstrapExpect: 3, Secret: strings.Repeat("s", 32), Logger: slog.New(slog.DiscardHandler),
				Properties: map[string]string{"controlled.shutdown.enable": "false"},
				ListenFunc: func(context.Context, string, string) (net.Listener, error) { return l, nil },
			})
			if err != nil {
				t.Error(err)
				return
			}
			t.Cleanup(func() {
				if err := n.Close(context.Background()); err != nil {
					t.Error(err)
				}
			})
			if log := startWith(t, n, fileWithoutACLs); !strings.Contains(log, "applied the file") {
				t.Error(log)
			}
		})
	}
	starting.Wait()
	b := broker{address: addresses[0]}
	b.prints(t, applying(t, fileWithoutACLs), "nothing to change")
	if out := b.ottla(t, "", "topic", "list", "-o", "json"); strings.Count(out, `"replication_factor": 3`) != 6 {
		t.Error(out)
	}
	fewer := applying(t, "topics: [{name: orders, partitions: 4, replication-factor: 2}]")
	b.failsWith(t, fewer, "--allow-data-loss")
	b.prints(t, fewer+" --allow-data-loss", "made 2 changes")
}
