package cluster

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ottla/internal/registry/api"
	"ottla/internal/registry/client"
	"ottla/internal/registry/schema"
	"ottla/internal/storage/status"
	"ottla/protocol"
	"ottla/protocol/config"
)

// avroPrefix registers a record with one field, whether or not it is compatible, and returns how its values begin.
func (r *tableRig) avroPrefix(subject, field string) string {
	r.t.Helper()
	cl := r.all.client(r.t)
	defer cl.Close()
	registry, text := client.OverKafka(cl), `{"type":"record","name":"R","fields":[{`+field+`}]}`
	r.check(registry.SetConfig(r.t.Context(), subject, api.Config{Level: "NONE"}))
	s, err := registry.Register(r.t.Context(), api.Schema{Subject: subject, Content: api.Content{Text: text}}, false)
	r.check(err)
	return string(schema.AppendID(nil, *s.ID))
}

// expectFields flushes the table t. It checks the number of rejected records, and the values other than null in the
// columns after the key.
func (r *tableRig) expectFields(rejected int, want string) {
	r.t.Helper()
	r.flush("t")
	var got []string
	rows, side := r.rows("t")
	for _, row := range rows {
		for name, v := range row {
			switch {
			case !v.Valid, slices.Contains([]string{"partition", "offset", "timestamp", "schema_id", "headers"}, name):
			case name == "record_type" && string(v.Bytes) == "R":
			case len(v.Bytes) > 0:
				got = append(got, fmt.Sprintf("%s=%s", name, v.Bytes))
			default:
				got = append(got, fmt.Sprintf("%s=%d", name, v.Int))
			}
		}
	}
	if strings.Join(got, " ") != want || len(side) != rejected {
		r.t.Fatalf("the table has %q and %d rejected records, want %s and %d", got, len(side), want, rejected)
	}
}

func TestATablesColumnsFollowSchemasAndModes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newTableRig(t, 3)
		r.createTopic("t", 3, config.IcebergMode, config.TableSchema)
		first := r.avroPrefix("t-value", `"name":"a","type":"int"`)
		renamed := r.avroPrefix("t-value", `"name":"b","aliases":["a"],"type":"int"`)
		widened := r.avroPrefix("t-value", `"name":"c","aliases":["b"],"type":"long"`)
		text := r.avroPrefix("t-value", `"name":"a","type":"string"`)
		other := r.avroPrefix("t-value", `"name":"value","type":"int"`)
		r.writeValues("t", 0, first+"\x02")
		r.expectFields(0, "a=1")

		// Each leader proposes another change.
		r.writeValues("t", 0, renamed+"\x04", first+"\x06")
		r.writeValues("t", 1, text+"\x02x", "no schema")
		r.writeValues("t", 2, other+"\x08")
		const soFar = "a=1 a=2 a=3 a_string=x value_value=4"
		r.expectFields(1, soFar)

		r.setMode("t", config.TableKeyValue)
		r.restart(0, 1, 2)
		time.Sleep(15 * time.Second)
		r.writeValues("t", 2, "plain")
		r.expectFields(1, soFar+" value=plain")

		r.setMode("t", config.TableSchema)
		r.writeValues("t", 2, widened+"\x80\x80\x80\x80\x20", first+"\x0a")
		r.expectFields(1, soFar+" value=plain a=4294967296 a=5")
		if tables, _ := r.status(); len(tables["t"].Conflicts) != 1 {
			t.Errorf("the conflicts are %q", tables["t"].Conflicts)
		}
	})
}

func TestATableTakesOnlyItsTopicsSchemas(t *testing.T) {
	for _, c := range []struct {
		properties []string
		rejected   int
		want       string
	}{
		{nil, 101, "f0=1 f1=1 f2=1"},
		{[]string{
			"authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
			"super.users", "User:ANONYMOUS",
		}, 102, "f0=1 f1=1"},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := newTableRig(t, 1, c.properties...)
			r.createTopic("t", 1, config.IcebergMode, config.TableSchema)
			var values []string
			for unknown := range int32(100) {
				values = append(values, string(schema.AppendID(nil, 1000+unknown)))
			}
			for i, subject := range []string{"t-value", "t-R", "R", "salaries-value"} {
				values = append(values, r.avroPrefix(subject, fmt.Sprintf(`"name":"f%d","type":"int"`, i))+"\x02")
			}
			r.writeValues("t", 0, values...)
			r.expectFields(c.rejected, c.want)
		})
	}
}

func TestATableWaitsForTheRegistry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newTableRig(t, 3)
		r.createTopic("t", 1, config.IcebergMode, config.TableSchema)
		prefix := r.avroPrefix("t-value", `"name":"a","type":"int"`)
		r.reassign(r.all, protocol.RegistryTopic, int32(r.nodes[2].NodeID()))
		time.Sleep(15 * time.Second)
		r.stopAll(2)
		time.Sleep(15 * time.Second)
		r.writeValues("t", 0, prefix+"\x02")
		answers := r.askAll(status.Request{Op: status.FlushTables, Topic: "t"})
		if got := fmt.Sprint(answers); !strings.Contains(got, "the schema registry has not answered") {
			t.Errorf("the flush says %s", got)
		}
		r.start(2, r.nodeConfig(2))
		time.Sleep(15 * time.Second)
		r.expectFields(0, "a=1")
	})
}
