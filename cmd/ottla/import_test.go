package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"ottla/controller/kraft"
	"ottla/log/checkpoint"
	"ottla/log/vfs"
)

// The metadata log is Apache Kafka 4.4.0's, with an ACL and keystore passwords. No partition is there.
func TestImportListsLossesAndPrintsASafeCommand(t *testing.T) {
	const properties = "log.retention.hours=720\noffsets.retention.minutes=99999\nssl.key.password=hunter2\n"
	from, data := t.TempDir(), filepath.Join(t.TempDir(), "it's new")
	file := filepath.Join(t.TempDir(), "server.properties")
	for _, err := range []error{
		os.CopyFS(filepath.Join(from, kraft.Folder), os.DirFS("../../controller/kraft/testdata/secured")),
		checkpoint.WriteMeta(vfs.OS{}, from, checkpoint.Meta{ClusterID: "AAAAAAAAAAAAAAAAAAAAAQ", NodeID: 1}),
		os.WriteFile(file, []byte(properties), 0o600),
	} {
		if err != nil {
			t.Fatal(err)
		}
	}
	args := []string{"import", from, "--data", data, "--config", file}
	if _, err := run(t.Context(), nil, args...); err == nil || !strings.Contains(err.Error(), "--force") {
		t.Fatalf("without --force: %v", err)
	}
	out, err := run(t.Context(), nil, append(args, "--force")...)
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		"warning: access control", "missing: partition old-1", "imported SCRAM credentials (1)",
		"imported ACLs (1)", "imported client quotas (1)",
		"left out: broker 1: listener.name.plaintext.ssl.keystore.password",
		"stored as cluster default: log.retention.ms=2592000000",
		"start the node with: ottla serve --data '" + filepath.Dir(data) + `/it'\''s new' --listen 127.0.0.1:9092 ` +
			"--set authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer " +
			"--set offsets.retention.minutes=99999\n",
	} {
		if !strings.Contains(out, want) {
			t.Errorf("%q is not in:\n%s", want, out)
		}
	}
	if strings.Contains(out, "hunter2") {
		t.Errorf("a password is printed:\n%s", out)
	}
}
