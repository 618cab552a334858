//go:build tables

package tables

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"

	"ottla/integration/lake"
	"ottla/integration/process"
	"ottla/integration/seaweed"
)

func catalogOf(n *process.Node) string { return "http://" + n.HTTP + "/iceberg" }

// query asks for a whole table, at the external catalog or else the first node's.
func (c *cluster) query(table string) lake.Query {
	catalog := cmp.Or(c.settings["ottla.iceberg.catalog.url"], catalogOf(c.Nodes[0]))
	return lake.Query{Table: table, Catalog: map[string]string{"uri": catalog}, S3: lake.S3{
		Address: c.store.Address, Region: seaweed.Region,
		AccessKey: seaweed.ReaderAccessKey, SecretKey: seaweed.SecretKey,
	}}
}

// readAll gives each reader's result to check.
func (c *cluster) readAll(q lake.Query, check func(*lake.Program, lake.Result) error) {
	c.t.Helper()
	for _, reader := range c.readers {
		if reader.Name == "spark" && q.Catalog == nil && c.onS3 {
			continue // without a catalog, Spark needs Hadoop's S3 client, which is not installed
		}
		var result lake.Result
		err := reader.Call(q, &result)
		if err == nil {
			err = check(reader, result)
		}
		if err != nil {
			c.t.Errorf("%s reads %s %s: %v", reader.Name, q.Table, q.Filter, err)
		}
	}
}

// expect wants every reader to return exactly these rows, in any order.
func (c *cluster) expect(q lake.Query, want []lake.Row) {
	c.t.Helper()
	c.readAll(q, func(_ *lake.Program, got lake.Result) error { return sameRows(got.Rows, want) })
}

// plan returns pyiceberg's result, which has the numbers of files and manifests.
func (c *cluster) plan(q lake.Query) (result lake.Result) {
	c.t.Helper()
	need(c.t, c.pyiceberg.Call(q, &result))
	return result
}

func sameRows(got, want []lake.Row) error {
	place := func(row lake.Row) string {
		return fmt.Sprint("partition ", row["partition"], ", offset ", row["offset"])
	}
	missing := map[string]lake.Row{}
	for _, row := range want {
		missing[place(row)] = row
	}
	var problems []string
	for _, row := range got {
		if wanted, ok := missing[place(row)]; !ok {
			problems = append(problems, place(row)+" is repeated or unexpected")
		} else if fields := differences(row, wanted); len(fields) > 0 {
			problems = append(problems, place(row)+": "+strings.Join(fields, "; "))
		}
		delete(missing, place(row))
	}
	for _, place := range slices.Sorted(maps.Keys(missing)) {
		problems = append(problems, place+" is missing")
	}
	if len(problems) > 0 || len(got) != len(want) {
		problems = problems[:min(5, len(problems))]
		return fmt.Errorf("%d rows, want %d\n%s", len(got), len(want), strings.Join(problems, "\n"))
	}
	return nil
}

// differences compares values by their JSON.
func differences[V any](got, want map[string]V) (fields []string) {
	names := slices.AppendSeq(slices.Collect(maps.Keys(got)), maps.Keys(want))
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		if g, w := toJSON(got[name]), toJSON(want[name]); g != w {
			fields = append(fields, fmt.Sprintf("%s is %.200s, want %.200s", name, g, w))
		}
	}
	return fields
}

func toJSON(value any) string {
	text, err := json.Marshal(value)
	if err != nil {
		panic(err)
	}
	return string(text)
}

// metadata is what the cases need of a table's metadata.
type metadata struct {
	Location  string
	Current   int64 `json:"current-snapshot-id"`
	Snapshots []snapshot
}

type snapshot struct {
	ID           int64  `json:"snapshot-id"`
	ManifestList string `json:"manifest-list"`
	Summary      struct {
		Replaced int `json:"deleted-data-files,string"`
		Rows     int `json:"total-records,string"`
		Files    int `json:"total-data-files,string"`
	}
}

func (s snapshot) isMerge() bool { return s.Summary.Replaced > 0 }

func (m metadata) current() snapshot {
	if i := slices.IndexFunc(m.Snapshots, func(s snapshot) bool { return s.ID == m.Current }); i >= 0 {
		return m.Snapshots[i]
	}
	return snapshot{}
}

// awaitRows waits until a catalog's table, NAMESPACE.NAME, has at least count rows.
func (c *cluster) awaitRows(catalog, table string, count int) (m metadata) {
	c.t.Helper()
	await(c.t, func() error {
		body, err := get(catalog + "/v1/namespaces/" + strings.Replace(table, ".", "/tables/", 1))
		if err != nil {
			return err
		}
		var loaded struct{ Metadata metadata }
		need(c.t, json.Unmarshal(body, &loaded))
		m = loaded.Metadata
		return atLeast("rows of "+table, m.current().Summary.Rows, count)
	})
	return m
}

var httpClient = &http.Client{Timeout: patience}

func get(url string) ([]byte, error) {
	response, err := httpClient.Get(url)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s: %s: %s", url, response.Status, body)
	}
	return body, err
}

func atLeast(what string, got, want int) error {
	if got < want {
		return fmt.Errorf("%s: %d, want at least %d", what, got, want)
	}
	return nil
}

func atMost(what string, got, want int) error {
	if got > want {
		return fmt.Errorf("%s: %d, want at most %d", what, got, want)
	}
	return nil
}
