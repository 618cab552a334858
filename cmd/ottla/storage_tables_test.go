package main

import (
	"io/fs"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestStorageCommandsFollowATable(t *testing.T) {
	t.Parallel()
	b := startBroker(t)
	b.failsWith(t, "topic create t --iceberg=csv", "use key_value, schema or json")
	b.failsWith(t, "topic create t --iceberg schema", "write --iceberg=schema")
	b.failsWith(t, "topic create t --iceberg -c ottla.iceberg.mode=disabled", "contradicts")
	b.prints(t, "topic create t --iceberg=schema")
	b.ottla(t, "no schema\n", "produce", "t")
	b.prints(t, "storage flush", "flushed 1 table and the journal")
	b.prints(t, "storage status -o json", `"rejected": 1`, `"lag_records": 0`, `"state": "ok"`)
	b.prints(t, "topic describe t", "TABLE LAG")
	b.prints(t, "cluster health --wait 1m", "table t (1 record)", "ottla_errors")
	b.prints(t, "storage verify t", "verified 1 object")

	b.failsWith(t, "table drop t", "nothing was changed")
	b.failsWith(t, "table drop t --yes", "cannot drop table t")
	b.failsWith(t, "table drop absent --yes", "cannot drop table absent")
	b.prints(t, "topic alter t --set ottla.iceberg.mode=disabled")
	b.prints(t, "storage status t", "disabled", "/tables/t")
	b.failsWith(t, "storage flush t", "is not written to a table")
	b.failsWith(t, "table drop t", "add --yes")
	b.prints(t, "table drop t --yes", "dropped table t")
}

func TestDeletingRecordsCommitsThemToTheTableFirst(t *testing.T) {
	t.Parallel()
	b := startBroker(t)
	b.prints(t, "topic create t --iceberg")
	b.ottla(t, "a\nb\n", "produce", "t")
	b.prints(t, "topic trim t --all", "the Iceberg table of topic t stays")
	b.ottla(t, "c\n", "produce", "t")
	b.prints(t, "topic delete t", "the Iceberg table of topic t stays")
	b.prints(t, "storage status t -o json", `"rows": 3`, `"state": "topic deleted"`)

	b.prints(t, "topic create t --iceberg")
	b.prints(t, "storage flush t")
	renamed := regexp.MustCompile(`t_deleted_\w+`).FindString(b.ottla(t, "", "storage", "status"))
	if renamed == "" {
		t.Fatal("the old table is not renamed")
	}
	b.prints(t, "storage status "+renamed, "topic deleted")
	b.prints(t, "storage verify "+renamed, "verified 2 objects")
}

func TestAFailingExternalCatalogDoesNotPreventADeletion(t *testing.T) {
	t.Parallel()
	catalog := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(catalog.Close)
	b := startBrokerWith(t, map[string]string{"ottla.iceberg.catalog.url": catalog.URL})
	b.prints(t, "topic create my-topic --iceberg")
	b.failsWith(t, "storage flush my-topic", "external catalog")
	b.prints(t, "storage status", "my-topic is my_topic_50918d47 in the external catalog")
	b.ottla(t, "a\n", "produce", "my-topic")
	b.prints(t, "topic delete my-topic", "stays")
}

func TestVerifyFindsTheDamagedFilesOfATable(t *testing.T) {
	t.Parallel()
	b := startBroker(t)
	b.prints(t, "topic create t --iceberg")
	b.ottla(t, "a\n", "produce", "t")
	b.prints(t, "topic delete t")
	b.prints(t, "storage verify --deep", "verified 1 object")
	files, err := filepath.Glob(b.data + "/ottla.objects/tables/*/data/*.parquet")
	if err != nil || len(files) != 1 {
		t.Fatal(files, err)
	}
	for size, line := range map[int]string{1: "storage verify", 1 << 16: "storage verify --deep"} {
		if err := os.WriteFile(files[0], make([]byte, size), 0o600); err != nil {
			t.Fatal(err)
		}
		b.failsWith(t, line, "table t: files are missing or corrupt")
	}
}

func TestTheFileModeOpensOnlyTables(t *testing.T) {
	t.Parallel()
	b := startBrokerWith(t, map[string]string{"ottla.iceberg.file.mode": "0640"})
	b.prints(t, "topic create tables --iceberg --tiered")
	b.ottla(t, "a\n", "produce", "tables")
	b.prints(t, "storage flush")
	modes := map[bool]fs.FileMode{}
	err := fs.WalkDir(os.DirFS(b.data+"/ottla.objects"), ".", func(key string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() || strings.HasPrefix(key, ".tmp/") {
			return err
		}
		if info, err := e.Info(); err == nil { // or the journal has just deleted it
			modes[strings.HasPrefix(key, "tables/")] |= info.Mode()
		}
		return nil
	})
	if err != nil || modes[true] != 0o640 || modes[false] != 0o600 {
		t.Errorf("tables have %v, and other objects %v: %v", modes[true], modes[false], err)
	}
}

func TestRecordsBehindAnOpenTransactionAreDeletedOnlyByForce(t *testing.T) {
	t.Parallel()
	n := startFailingNode(t)
	defer n.stop(t)
	b := broker{address: n.Addr().String()}
	b.prints(t, "topic create t --iceberg")
	cl, err := kgo.NewClient(kgo.SeedBrokers(b.address), kgo.TransactionalID("open"))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	if err := cl.BeginTransaction(); err != nil {
		t.Fatal(err)
	}
	if err := cl.ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	const cause = "a transaction is open"
	var attempts sync.WaitGroup // together, because each waits for the transaction
	for _, line := range []string{"topic trim t --all", "topic delete t"} {
		attempts.Go(func() { t.Run(line, func(t *testing.T) { b.failsWith(t, line, cause) }) })
	}
	defer attempts.Wait()
	confirmed := url.Values{"confirmed": {"yes"}, "confirmation": {"t"}}
	if _, body := n.browse(t, "/console/topic/delete?name=t", confirmed); !strings.Contains(body, cause) {
		t.Errorf("the console does not refuse:\n%s", body)
	}
	attempts.Wait()
	b.prints(t, "topic delete t --force", "stays")
}

func TestATablesRecordsAreNotLostForLackOfAPermission(t *testing.T) {
	t.Parallel()
	b := startSecuredBroker(t)
	b.admin("config set cluster ottla.iceberg.commit.interval.ms=2000000000")
	b.admin("topic create t --iceberg")
	b.admin("storage flush")
	u := newQueueUser(b, "alice", "all topic/t")
	if _, err := run(t.Context(), strings.NewReader("a\n"), b.as(u.name, u.password, "produce t")...); err != nil {
		t.Fatal(err)
	}
	if _, err := run(t.Context(), nil, b.as(u.name, u.password, "topic delete t")...); err != nil {
		t.Fatal(err)
	}
	_, err := run(t.Context(), nil, b.as(u.name, u.password, "table drop t --yes")...)
	if err == nil || !strings.Contains(err.Error(), "allow alice alter cluster") {
		t.Errorf("dropping the table: %v", err)
	}
	if status := b.admin("storage status"); !strings.Contains(status, " t disabled topic deleted 1 0 ") {
		t.Errorf("the table lacks the record:\n%s", status)
	}
}

func TestTheConsoleShowsATableAndHowToQueryIt(t *testing.T) {
	t.Parallel()
	n := startFailingNode(t)
	defer n.stop(t)
	b := broker{address: n.Addr().String()}
	expect := func(page, want string) {
		t.Helper()
		if status, body := n.browse(t, page, nil); status != 200 || !strings.Contains(body, want) {
			t.Errorf("%s has status %d, and must show %q:\n%s", page, status, want, body)
		}
	}
	b.prints(t, "topic create plain")
	expect("/console/storage", "No object store in use")
	expect("/console/topic/table?name=plain", "No table")
	n.browse(t, "/console/topics/new", url.Values{"name": {"t"}, "ottla.iceberg.mode": {"key_value"}})
	b.ottla(t, "a\n", "produce", "t")
	b.prints(t, "storage flush t")
	b.ottla(t, "b\n", "produce", "t")
	expect("/console/storage", "key_value")
	expect("/console/topic/table?name=t", `lake.ottla."t"`)
}

func TestTableConfigsThatDoNotFitAreRefused(t *testing.T) {
	t.Parallel()
	const upsert, by = "ottla.iceberg.upsert=true", "ottla.iceberg.partition.by="
	b := startBroker(t)
	b.failsWith(t, "topic create t -c "+upsert, "also set ottla.iceberg.mode")
	b.failsWith(t, "topic create t --iceberg -c "+by+"year(x)", "it must be none, hour")
	b.failsWith(t, "topic create t --iceberg -c "+by+"country", "no column country")
	b.failsWith(t, "topic create t --iceberg -c "+upsert+" -c "+by+"hour", "is not partitioned")
	b.failsWith(t, "topic create t --iceberg -c "+upsert+" -c ottla.iceberg.retention.ms=1", "until its key is deleted")

	b.ottla(t, "no key\n", "produce", "t")
	const enable = "topic alter t --set ottla.iceberg.mode=key_value --set " + upsert
	b.ottla(t, "", "topic", "create", "tiered", "-c", "remote.storage.enable=true")
	b.ottla(t, "no key", "produce", "tiered")
	b.failsWith(t, "topic alter tiered --set remote.storage.enable=false --set remote.log.delete.on.disable=true "+
		"--set ottla.iceberg.mode=key_value --set "+upsert, "needs records with keys")
	b.failsWith(t, enable, "needs records with keys")
	b.ottla(t, "k:v\n", "produce", "t", "-K", ":")
	b.prints(t, enable)
	b.prints(t, "storage flush t")
	b.prints(t, "cluster health --wait 1m", "the rows of their keys may be outdated")
	b.failsWith(t, "topic alter t --set ottla.iceberg.upsert=false", "table drop t")
	b.failsWith(t, "topic alter t --set ottla.iceberg.mode=schema", "table drop t")

	b.prints(t, "topic create e --iceberg -c ottla.iceberg.retention.ms=3600000")
	b.ottla(t, "v\n", "produce", "e")
	b.prints(t, "topic delete e")
	b.prints(t, "topic restore e")
	b.prints(t, "config get topic/e ottla.iceberg.retention.ms", "3600000")
}

func TestRetryTableTakesTheRecordsThatANewSchemaDecodes(t *testing.T) {
	t.Parallel()
	b := startBroker(t)
	b.ottla(t, `{"n": 1}`+"\n"+`{"n": 2}`+"\n42\n", "produce", "t")
	b.failsWith(t, "table retry t", "writes to no table")
	b.prints(t, "topic alter t --set ottla.iceberg.mode=schema")
	b.prints(t, "table retry t -o json", `"rows": 0`, `"rejected": 3`)
	b.prints(t, "schema infer t --register", "table retry")
	b.prints(t, "topic trim t --all")
	b.prints(t, "table retry t -o json", `"rows": 2`, `"rejected": 1`)
}
