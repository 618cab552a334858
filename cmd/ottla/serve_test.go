package main

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestSetOverridesTheFileDespiteBlanks(t *testing.T) {
	f := serveFlags{file: filepath.Join(t.TempDir(), "server.properties"), set: []string{" node.id =2"}}
	if err := os.WriteFile(f.file, []byte("node.id=1\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if got, err := f.properties(); err != nil || len(got) != 1 || got["node.id"] != "2" {
		t.Errorf("got %q, %v", got, err)
	}
}

func TestMalformedSetPrintsNoSecret(t *testing.T) {
	for _, set := range []string{"ssl.key.password:hunter2", "ssl.key.password hunter2=="} {
		f := serveFlags{set: []string{set}}
		if _, err := f.properties(); err == nil || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: got %v", set, err)
		}
	}
}

func TestSetOverridesTheEnvironmentWhichOverridesTheFile(t *testing.T) {
	f := serveFlags{file: filepath.Join(t.TempDir(), "server.properties"), set: []string{"node.id=3"}}
	if err := os.WriteFile(f.file, []byte("node.id=1\nnum.partitions=1\nbroker.rack=a\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("KAFKA_NODE_ID", "2")
	t.Setenv("KAFKA_NUM_PARTITIONS", "2")
	got, err := f.properties()
	if err != nil || got["node.id"] != "3" || got["num.partitions"] != "2" || got["broker.rack"] != "a" {
		t.Errorf("got %q, %v", got, err)
	}
}

func TestContainerVariablesWithUnusableSecurityStopTheStart(t *testing.T) {
	for _, c := range []struct{ name, value, cause string }{
		{"KAFKA_AUTHORIZER_CLASS_NAME", "example.Authorizer", "authorizer.class.name"},
		{"KAFKA_CFG_LISTENERS", "SASL_PLAINTEXT://:9092", "set KAFKA_CLIENT_PASSWORDS, "},
		{"KAFKA_LISTENER_SECURITY_PROTOCOL_MAP", "PLAINTEXT:SSL", "ssl.keystore.location"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Setenv(c.name, c.value)
			// Without the check the start fails too, on the address, instead of serving forever.
			_, err := run(t.Context(), nil, "serve", "--data", t.TempDir(), "--listen", "127.0.0.1:no-port",
				"--http", "", "--log-level", "error")
			if err == nil || !strings.Contains(err.Error(), c.cause) {
				t.Errorf("got %v", err)
			}
		})
	}
}

func TestFlagsThatOverrideASecretSaySo(t *testing.T) {
	var log strings.Builder
	f := serveFlags{secretFile: filepath.Join(t.TempDir(), "secret"), set: []string{"ssl.key.password=hunter2 a"}}
	f.node.Logger = slog.New(slog.NewTextHandler(&log, nil))
	if err := os.WriteFile(f.secretFile, []byte("hunter2 b"), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("KAFKA_SSL_KEY_PASSWORD", "hunter2 c")
	t.Setenv(secretVariable, "hunter2 d")
	_, propertiesErr := f.properties()
	_, secretErr := f.secret()
	if got := log.String(); propertiesErr != nil || secretErr != nil || strings.Contains(got, "hunter2") ||
		!strings.Contains(got, "ssl.key.password") || !strings.Contains(got, secretVariable) {
		t.Errorf("%v, %v\n%s", propertiesErr, secretErr, got)
	}
}

func TestJVMOptionsComeFromTheFileThatBitnamisVariableNames(t *testing.T) {
	const options = "-Djavax.net.ssl.trustStore=/ca.jks"
	file := filepath.Join(t.TempDir(), "options")
	if err := os.WriteFile(file, []byte(options+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("KAFKA_OPTS", "")
	t.Setenv("KAFKA_OPTS_FILE", file)
	if _, err := new(serveFlags).properties(); err != nil || os.Getenv("KAFKA_OPTS") != options {
		t.Errorf("KAFKA_OPTS is %q, %v", os.Getenv("KAFKA_OPTS"), err)
	}
}
