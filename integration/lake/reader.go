package lake

import (
	"bytes"
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
	"time"
)

//go:embed reader.py
var readerScript string

// Query asks for the rows of a table.
type Query struct {
	S3       S3                `json:"s3"`                 // needed for a directory too, so that no default applies
	Catalog  map[string]string `json:"catalog,omitempty"`  // uri, and perhaps warehouse, token or credential
	Table    string            `json:"table"`              // NAMESPACE.NAME, or a location if there is no catalog
	Filter   string            `json:"filter,omitempty"`   // an SQL condition
	Snapshot int64             `json:"snapshot,omitempty"` // 0 for the current one
	Stream   bool              `json:"stream,omitempty"`   // Spark reads snapshot after snapshot; the others ignore it
}

// S3 is a store that speaks plain HTTP.
type S3 struct {
	Address   string `json:"address"`
	Region    string `json:"region"`
	AccessKey string `json:"access_key"`
	SecretKey string `json:"secret_key"`
}

// Result answers a Query.
type Result struct {
	Columns map[string]string // the types, such as list<long>
	Rows    []Row

	// Only pyiceberg counts these.
	Files     int // those that statistics did not rule out
	Manifests int
}

// Row is a row or a struct, without its null fields. Integers, dates (days) and timestamps (microseconds) are of
// the type json.Number. Floats, decimals and binaries (hexadecimal) are strings. A map is a sorted list of pairs.
type Row = map[string]any

// Program is a process that answers each line of JSON with one, which has the field "error" if it failed.
// Goroutines may share it.
type Program struct {
	Name string

	mu        sync.Mutex
	requests  *json.Encoder
	responses *json.Decoder
}

// StartReader starts "pyiceberg", "duckdb", "spark" or "clickhouse", which answer a Query with a Result. ClickHouse
// has one type for strings and binaries, and returns both as binaries.
func StartReader(t testing.TB, name string) *Program {
	t.Helper()
	if name == "clickhouse" {
		python, err := ClickHouse(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		// ClickHouse reads local files only below its working directory, so it gets that of the whole test.
		return start(t, name, Command(t.Context(), filepath.Dir(t.TempDir()), python, "-c", readerScript, name))
	}
	if name != "spark" {
		return StartPython(t, name, "-c", readerScript, name)
	}
	cmd, err := Spark(t.Context(), t.TempDir(), "-c", readerScript, name)
	if err != nil {
		t.Fatal(err)
	}
	return start(t, name, cmd)
}

// StartPython runs Python with args until the test ends.
func StartPython(t testing.TB, name string, args ...string) *Program {
	t.Helper()
	python, err := Python(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return start(t, name, Command(t.Context(), t.TempDir(), python, args...))
}

func start(t testing.TB, name string, cmd *exec.Cmd) *Program {
	t.Helper()
	stdin, inErr := cmd.StdinPipe()
	stdout, outErr := cmd.StdoutPipe()
	// Spark's JVM ends after its Python. It shares stderr, so Wait waits for it too.
	var stderr bytes.Buffer
	cmd.Stderr, cmd.WaitDelay = &stderr, time.Minute
	if err := errors.Join(inErr, outErr, cmd.Start()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := cmd.Wait(); t.Failed() && stderr.Len() > 0 {
			t.Logf("%s (%v) ends with:\n%s", name, err, stderr.Bytes()[max(0, stderr.Len()-2000):])
		}
	})
	return &Program{Name: name, requests: json.NewEncoder(stdin), responses: json.NewDecoder(stdout)}
}

// Call sends a request and decodes its response.
func (p *Program) Call(request, response any) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	var line json.RawMessage
	if err := p.requests.Encode(request); err != nil {
		return fmt.Errorf("write to %s: %w", p.Name, err)
	}
	if err := p.responses.Decode(&line); err != nil {
		return fmt.Errorf("read from %s: %w", p.Name, err)
	}
	var failure struct{ Error string }
	if json.Unmarshal(line, &failure) == nil && failure.Error != "" {
		return fmt.Errorf("%s: %s", p.Name, failure.Error)
	}
	decoder := json.NewDecoder(bytes.NewReader(line))
	decoder.UseNumber()
	return decoder.Decode(response)
}
