package main

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"ottla/protocol/listener"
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

func TestContainerVariablesAreLoggedByName(t *testing.T) {
	var log strings.Builder
	environ := []string{"KAFKA_NODE_ID=1", "KAFKA_CFG_SSL_KEY_PASSWORD=hunter2", "KAFKA_HEAP_OPTS=-Xmx1g",
		"KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=PLAINTEXT:PLAINTEXT,SSL:SSL", "KAFKA_SECURITY_PROTOCOL=SSL", "LISTENERS=SSL://:1"}
	if err := checkEnvironment(environ, map[string]string{}, slog.New(slog.NewTextHandler(&log, nil))); err != nil {
		t.Fatal(err)
	}
	const want = "[KAFKA_CFG_SSL_KEY_PASSWORD KAFKA_LISTENER_SECURITY_PROTOCOL_MAP KAFKA_NODE_ID]"
	if !strings.Contains(log.String(), want) || strings.Contains(log.String(), "hunter2") {
		t.Errorf("got %s, want %s", &log, want)
	}
}

func TestContainerVariablesThatAskForSecurityStopTheStart(t *testing.T) {
	for name, value := range map[string]string{
		"KAFKA_AUTHORIZER_CLASS_NAME":          "com.example.Authorizer",
		"KAFKA_CFG_LISTENERS":                  "SASL_SSL://:9092",
		"KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "PLAINTEXT:SSL",
	} {
		t.Run(name, func(t *testing.T) {
			t.Setenv(name, value)
			// Without the check the start fails too, on the address, instead of serving forever.
			_, err := run(t.Context(), nil, "serve", "--data", t.TempDir(), "--listen", "no port", "--log-level", "error")
			if !errors.Is(err, listener.ErrSecurity) || !strings.Contains(err.Error(), name) {
				t.Errorf("got %v", err)
			}
		})
	}
}
