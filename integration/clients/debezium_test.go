//go:build clients

package clients

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/integration/kafka"
	"ottla/integration/process"
)

const debeziumVersion = "3.8.0.Final"

// Debezium's PostgreSQL connector runs in a distributed Kafka Connect worker, which keeps its configs,
// offsets and status on the node. It publishes a snapshot, and then each change in order.
func TestDebeziumCapturesPostgresChanges(t *testing.T) {
	libs := debeziumLibs(t)
	address := startOttla(t, "--set", "group.initial.rebalance.delay.ms=0").address
	db := startPostgres(t)
	db.execute(t, `CREATE TABLE items (id int PRIMARY KEY, name text); ALTER TABLE items REPLICA IDENTITY FULL;
		INSERT INTO items VALUES (1, 'anchor'), (2, 'buoy')`)
	worker, url := startConnect(t, libs, address,
		"key.converter.schemas.enable=false\nvalue.converter.schemas.enable=false\n")
	createConnector(t, url, db.connector())
	events := newTopicReader(t, address, "shop.public.items", kgo.ReadCommitted())
	events.readUntil(worker, func() bool { return len(events.records) >= 2 })

	db.execute(t, `INSERT INTO items VALUES (3, 'chain'); UPDATE items SET name = 'bell' WHERE id = 2;
		DELETE FROM items WHERE id = 1`)
	want := []string{
		`{"id":1} r null {"id":1,"name":"anchor"}`,
		`{"id":2} r null {"id":2,"name":"buoy"}`,
		`{"id":3} c null {"id":3,"name":"chain"}`,
		`{"id":2} u {"id":2,"name":"buoy"} {"id":2,"name":"bell"}`,
		`{"id":1} d {"id":1,"name":"anchor"} null`,
		`{"id":1} tombstone`,
	}
	events.readUntil(worker, func() bool { return len(events.records) >= len(want) })
	var got []string
	for _, r := range events.records {
		got = append(got, describeChange(t, r))
	}
	if !slices.Equal(got, want) {
		t.Errorf("the topic has\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

func debeziumLibs(t *testing.T) kafka.Libs {
	return fetchArtifacts(t, "debezium-"+debeziumVersion+"-"+kafka.Version,
		"io.debezium:debezium-connector-postgres:"+debeziumVersion,
		"org.apache.kafka:connect-runtime:"+kafka.Version, kafka.Logger)
}

func (db *postgres) connector() map[string]string {
	return map[string]string{
		"connector.class":   "io.debezium.connector.postgresql.PostgresConnector",
		"plugin.name":       "pgoutput",
		"database.hostname": "127.0.0.1", "database.port": db.port,
		"database.user": "postgres", "database.dbname": "postgres",
		"topic.prefix":                              "shop",
		"topic.creation.default.partitions":         "1",
		"topic.creation.default.replication.factor": "1",
	}
}

// describeChange returns the key, the operation, and the row before and after it.
func describeChange(t *testing.T, r *kgo.Record) string {
	t.Helper()
	if r.Value == nil {
		return string(r.Key) + " tombstone"
	}
	var change struct {
		Op            string
		Before, After json.RawMessage
	}
	if err := json.Unmarshal(r.Value, &change); err != nil {
		t.Fatalf("%s: %v", r.Value, err)
	}
	return fmt.Sprintf("%s %s %s %s", r.Key, change.Op, change.Before, change.After)
}

// startConnect starts a worker with more properties, and returns it with the URL of its REST API once it is healthy.
func startConnect(t *testing.T, libs kafka.Libs, broker, more string) (worker *member, url string) {
	t.Helper()
	address, err := process.FreeAddress()
	if err != nil {
		t.Fatal(err)
	}
	url, dir := "http://"+address, t.TempDir()
	properties := "bootstrap.servers=" + broker + "\nlisteners=" + url + `
group.id=connect
session.timeout.ms=120000
rebalance.timeout.ms=120000
plugin.discovery=service_load
key.converter=org.apache.kafka.connect.json.JsonConverter
value.converter=org.apache.kafka.connect.json.JsonConverter
` + more
	for _, store := range []string{"config", "offset", "status"} {
		properties += fmt.Sprintf("%s.storage.topic=connect-%[1]s\n%[1]s.storage.replication.factor=-1\n", store)
	}
	file := filepath.Join(dir, "worker.properties")
	if err := os.WriteFile(file, []byte(properties), 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := libs.ProgramWith(t.Context(), []string{"-Xmx512m", "-Djava.io.tmpdir=" + dir}, dir,
		"org.apache.kafka.connect.cli.ConnectDistributed", file)
	worker, _ = startApplication(t, cmd, "")

	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	for tick := time.Tick(200 * time.Millisecond); ; <-tick {
		err := callConnect(ctx, http.MethodGet, url+"/health", nil)
		if err == nil {
			return worker, url
		}
		if ctx.Err() != nil || len(worker.ended) > 0 {
			t.Fatalf("the Connect worker has not become healthy: %v", err)
		}
	}
}

func createConnector(t *testing.T, url string, config map[string]string) {
	t.Helper()
	body, err := json.Marshal(config)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	if err := callConnect(ctx, http.MethodPut, url+"/connectors/shop/config", body); err != nil {
		t.Fatal(err)
	}
}

func callConnect(ctx context.Context, method, url string, body []byte) error {
	req, err := http.NewRequestWithContext(ctx, method, url, bytes.NewReader(body))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/json")
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	answer, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode >= http.StatusMultipleChoices {
		err = fmt.Errorf("%s %s: %s: %s", method, url, resp.Status, answer)
	}
	return err
}

// postgres is a PostgreSQL server of the test's own, on loopback.
type postgres struct {
	bin  string // the directory of its programs
	port string
}

func startPostgres(t *testing.T) *postgres {
	t.Helper()
	// Debian does not put the server's programs on the PATH.
	found, err := filepath.Glob("/usr/lib/postgresql/*/bin/initdb")
	if err != nil || len(found) == 0 {
		t.Fatal("no /usr/lib/postgresql/*/bin/initdb: install Debian's package postgresql")
	}
	address, err := process.FreeAddress()
	if err != nil {
		t.Fatal(err)
	}
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		t.Fatal(err)
	}
	db := &postgres{bin: filepath.Dir(found[len(found)-1]), port: port}
	dir, credential := postgresDirectory(t)
	command := func(name string, args ...string) *exec.Cmd {
		cmd := exec.Command(filepath.Join(db.bin, name), append([]string{"-D", dir}, args...)...)
		cmd.Dir, cmd.SysProcAttr = dir, &syscall.SysProcAttr{Credential: credential}
		return cmd
	}
	initdb := command("initdb", "--username=postgres", "--auth=trust", "--locale=C", "--encoding=UTF8", "--no-sync")
	if out, err := initdb.CombinedOutput(); err != nil {
		t.Fatalf("initdb: %v\n%s", err, out)
	}
	server := startMember(t, command("postgres", "-h", host, "-p", port, "-c", "unix_socket_directories=",
		"-c", "wal_level=logical", "-c", "fsync=off"), "ready to accept connections")
	if t.Failed() {
		t.FailNow()
	}
	// SIGQUIT ends the server's child processes too, and does not wait for replication clients.
	t.Cleanup(func() { server.stop(syscall.SIGQUIT) })
	return db
}

// postgresDirectory creates the data directory. PostgreSQL refuses to run as root, so root gives the
// directory to the user postgres and gets that user's credential. That user cannot enter t.TempDir.
func postgresDirectory(t *testing.T) (string, *syscall.Credential) {
	t.Helper()
	dir, err := os.MkdirTemp("", "ottla-postgres")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := os.RemoveAll(dir); err != nil {
			t.Error(err)
		}
	})
	if os.Geteuid() != 0 {
		return dir, nil
	}
	owner, err := user.Lookup("postgres")
	if err != nil {
		t.Fatal(err)
	}
	uid, uidErr := strconv.Atoi(owner.Uid)
	gid, gidErr := strconv.Atoi(owner.Gid)
	if err := errors.Join(uidErr, gidErr); err != nil {
		t.Fatal(err)
	}
	if err := os.Chown(dir, uid, gid); err != nil {
		t.Fatal(err)
	}
	return dir, &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}
}

func (db *postgres) execute(t *testing.T, sql string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), filepath.Join(db.bin, "psql"), "--no-psqlrc", "--host=127.0.0.1",
		"--port="+db.port, "--username=postgres", "--dbname=postgres", "--tuples-only", "--no-align", "--command="+sql)
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("psql: %v\n%s", err, out)
	}
	return string(out)
}
