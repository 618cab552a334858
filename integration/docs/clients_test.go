//go:build clients

package docs

import (
	"fmt"
	"testing"

	"ottla/integration/kafka"
)

func TestClientExampleKcat(t *testing.T) {
	_, blocks := parse(read(t, gettingStarted))
	for _, b := range blocks {
		if b.heading == "kcat" {
			runClient(t, newShell(t), b.text)
			return
		}
	}
	t.Fatalf("%s has no commands for kcat", gettingStarted)
}

func TestClientExampleJava(t *testing.T) {
	libs, err := kafka.Fetch(t.Context())
	must(t, err)
	s := newShell(t)
	runClient(t, s, fmt.Sprintf("java -cp '%s/*' %s", libs, snippet(t, s, "java", "Hello.java")))
}

func TestClientExamplePython(t *testing.T) {
	s := newShell(t)
	runClient(t, s, "/usr/bin/python3 "+snippet(t, s, "python", "hello.py")) // Debian's, with confluent-kafka
}

func TestClientExampleNode(t *testing.T) {
	s := newShell(t)
	s.run(t, "npm install --prefix . --no-audit --no-fund kafkajs@2.2.4")
	runClient(t, s, "node "+snippet(t, s, "js", "hello.mjs"))
}
