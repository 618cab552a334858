package main

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"ottla/controller/kraft"
	"ottla/controller/record"
	"ottla/log/batch"
	"ottla/log/vfs"
)

func TestDumpHidesTheSecretsInOttlasMetadata(t *testing.T) {
	list := record.Encode([]*record.Record{
		record.Of(&record.ScramCredential{
			User: "alice", Mechanism: 1, Iterations: 4096,
			Salt: []byte("secret-salt"), StoredKey: []byte("secret-stored"), ServerKey: []byte("secret-server"),
		}),
		record.Of(&record.AccessKey{Id: "key", User: "alice", Secret: "secret-key"}),
		record.Of(&record.MirrorProperty{Mirror: "old", Name: "sasl.password", Value: new("secret-login")}),
		record.Of(&record.Config{ResourceType: 4, ResourceName: "1", Name: "ssl.key.password", Value: new("secret-word")}),
		record.Of(&record.Config{ResourceType: 4, Name: "log.retention.ms", Value: new("123456")}),
	})
	for key, at := range listOffsets {
		b := batch.NewBuilder()
		b.Add(0, []byte(key), append(make([]byte, at), list...))
		b.Add(0, []byte("k"), []byte("ordinary"))
		file := filepath.Join(t.TempDir(), "copy.log")
		if err := os.WriteFile(file, b.Build(nil), 0o600); err != nil {
			t.Fatal(err)
		}
		out, err := run(t.Context(), nil, "dump", "--records", file)
		if err != nil || strings.Contains(out, "secret-") {
			t.Errorf("%v\n%s", err, out)
		}
		for _, want := range []string{"alice", "123456", "ordinary"} {
			if !strings.Contains(out, want) {
				t.Errorf("%q is not in:\n%s", want, out)
			}
		}
	}
}

func TestDumpHidesTheSecretsInKafkasMetadata(t *testing.T) {
	const dir = "../../controller/kraft/testdata/secured"
	state, err := kraft.Read(vfs.OS{}, dir)
	if err != nil || len(state.Access.Credentials) == 0 {
		t.Fatal(err, state)
	}
	secrets := [][]byte{[]byte(state.Configs[kraft.Resource{Type: 4, Name: "1"}]["listener.name.plaintext.ssl.keystore.password"])}
	for _, c := range state.Access.Credentials {
		secrets = append(secrets, c.Salt, c.StoredKey, c.ServerKey)
	}
	out, err := run(t.Context(), nil, "dump", "--records", "--output", "json", dir)
	if err != nil {
		t.Fatal(err)
	}
	plain, err := run(t.Context(), nil, "dump", "--records", dir)
	if err != nil || !strings.Contains(plain, "ssl.keystore.password") {
		t.Fatalf("%v\n%s", err, plain)
	}
	for i, secret := range secrets {
		if escaped := strings.Trim(quoted(secret), `"`); strings.Contains(plain, escaped) || bytes.Contains([]byte(out), secret) {
			t.Errorf("secret %d is printed", i)
		}
	}
}
