package console

import (
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"ottla/internal/admin"
	"ottla/internal/registry/search"
	"ottla/log/batch"
)

// exportOne returns the file for a partition with one record.
func exportOne(t *testing.T, s *recordScan, format string, key, value []byte, headers ...batch.RecordHeader) string {
	t.Helper()
	b := batch.NewBuilder()
	b.Add(0, key, value, headers...)
	s.add(&partitionLayout{topic: &topicLayout{}, End: 1}, 0, 1)
	var file strings.Builder
	fetch := func(*partitionScan) (admin.Fetched, error) { return admin.Fetched{Batches: b.Build(nil)}, nil }
	if err := s.export(&file, exportFormats[format], fetch); err != nil {
		t.Fatal(err)
	}
	return file.String()
}

func TestExportKeepsValuesWholeAndExact(t *testing.T) {
	long := strings.Repeat("é", maxTextBytes)
	for _, c := range []struct {
		value     []byte
		json, csv string
	}{
		{nil, `null`, `,,,,`},
		{[]byte{}, `""`, `"",,,,`},
		{[]byte("12e4"), `"12e4"`, `"'12e4",,,,`},
		{[]byte(long), `"` + long + `"`, `"` + long + `",,,,`},
		{[]byte("\xff\xfe\x00"), `"//4A","value_encoding":"base64"`, `"'//4A",,,base64,`},
		{[]byte("[\n9007199254740993]"), `[9007199254740993]`, "\"[\n9007199254740993]\",,,,"},
		{[]byte("\x7f\xff\xff\xff\xff\xff\xff\xff"), `9223372036854775807`, `"'9223372036854775807",,,,`},
	} {
		ends := map[string]string{"jsonl": `"value":` + c.json + `,"headers":[]}` + "\n", "csv": "Z,," + c.csv + "\r\n"}
		for format, want := range ends {
			s := &recordScan{decoder: newRecordDecoder(t.Context(), nil, "", "")}
			if got := exportOne(t, s, format, nil, c.value); !strings.HasSuffix(got, want) {
				t.Errorf("%.300q does not end with %.300q", got, want)
			}
		}
	}
}

func TestExportHasTheChosenFieldsAndRepeatedHeaders(t *testing.T) {
	s := &recordScan{decoder: newRecordDecoder(t.Context(), nil, "", "")}
	s.columns.chosen = []string{"value.a.0.n", "value.none", "headers.h"}
	got := exportOne(t, s, "csv", []byte("k"), []byte(`{"a":[{"n":-1.50}]}`),
		batch.RecordHeader{Key: "h"}, batch.RecordHeader{Key: "h", Value: []byte{0xff}})
	want := "\ufeff" + `partition,offset,timestamp,"value.a.0.n","value.none","headers.h",` +
		"key,value,headers,key_encoding,value_encoding,error\r\n" +
		`0,0,1970-01-01T00:00:00.000Z,-1.50,,"base64:/w==","k","{""a"":[{""n"":-1.50}]}",` +
		`"[{""key"":""h"",""value"":null},{""key"":""h"",""value"":""/w=="",""value_encoding"":""base64""}]",,,` + "\r\n"
	if got != want {
		t.Errorf("\n got %s\nwant %s", got, want)
	}
}

func TestExportNamesARecordThatTheSearchCannotDecode(t *testing.T) {
	for format := range exportFormats {
		s := &recordScan{decoder: newRecordDecoder(t.Context(), nil, "", "int")}
		s.filter.text = search.NewText("7")
		got := exportOne(t, s, format, nil, []byte("unrelated"))
		if !strings.Contains(got, "cannot tell whether") || strings.Contains(got, "unrelated") {
			t.Error(got)
		}
	}
}

func TestExportLeavesOutAnUndecodableRecordThatCannotMatch(t *testing.T) {
	for query, listed := range map[string]bool{
		"where=value>7":                               true,
		"where=NOT+value>7":                           true,
		"where=value>7+OR+offset>0":                   true,
		"where=value>7+AND+offset>0":                  false,
		"where=NOT+(value>7+OR+offset=0)":             false,
		"where=value>7+AND+headers.absent='x'":        false,
		"where=value>7+AND+timestamp>'2026-01-02'":    false,
		"where=value>7&q=absent&in=header":            false,
		"where=offset>0&q=7":                          false,
		"q=7&from=time&time=2026-01-02":               false,
		"q=7&from=time&time=0&until=2026-01-02+15:04": true,
	} {
		s, r := &recordScan{decoder: newRecordDecoder(t.Context(), nil, "", "int")}, requestWith(query)
		if err := s.filter.parse(r.arg, r.arg("from"), time.Now()); err != nil {
			t.Fatal(err)
		}
		if got := exportOne(t, s, "jsonl", nil, []byte("unrelated")); (got != "") != listed {
			t.Errorf("%s: %q", query, got)
		}
	}
}

func TestExportToCSVKeepsTextAsText(t *testing.T) {
	for mark, texts := range map[string][]string{
		"'": {
			"=1+1", "+49 30", "-a", "@SUM(A1)", "\t=1", "\r=1", " =1", "＝1", "007", "12345678901234567890", "1e5",
			"2026-01-02", "1/2", "12:30", "$5", "(5)", "#N/A", "TRUE", "MARCH1", "Jan 5", "Monday, May 4, 2026", "'a",
		},
		"": {"", "Zürich", "東京", "order-17", "a,b\nc", "market", "true story"},
	} {
		for _, text := range texts {
			quoted, _ := json.Marshal(text) // as a schema decodes it
			if want := `"` + mark + text + `"`; csvCell(text) != want || csvCell(json.RawMessage(quoted)) != want {
				t.Errorf("%q became %s", text, csvCell(text))
			}
		}
	}
}

func TestExportHasEveryMatchOnceOrFails(t *testing.T) {
	l := newFakeLog(rand.New(rand.NewPCG(1, 0)), 0)
	for _, failure := range []error{nil, errUnreadable} {
		s := &recordScan{backward: true, filter: recordFilter{text: search.NewText("needle")}}
		s.decoder = &recordDecoder{keyFormat: "text", valueFormat: "text"}
		s.add(l.layout, 0, l.layout.End)
		var offsets []int64
		format := exportFormats["jsonl"]
		format.write = func(_ io.Writer, row *exportedRecord, _ []string) error {
			offsets = append(offsets, row.Offset)
			return nil
		}
		err := s.export(io.Discard, format, func(p *partitionScan) (admin.Fetched, error) {
			if len(offsets) > 0 && failure != nil {
				return admin.Fetched{}, failure
			}
			return l.fetch(p.from, 1000, true), nil
		})
		if !errors.Is(err, failure) || (err == nil && !slices.Equal(offsets, l.needles)) {
			t.Errorf("got %v, %v; want %v, %v", offsets, err, l.needles, failure)
		}
	}
}

func TestExportThatFailsNeverLooksComplete(t *testing.T) {
	for _, size := range []int{10, 2 * heldExportBytes} {
		c := New(Options{Logger: slog.New(slog.DiscardHandler)})
		c.handle("GET /file", func(r *request) error {
			return r.sendFile("file", func(w io.Writer) error {
				_, _ = w.Write(make([]byte, size))
				return errUnreadable
			})
		})
		server := httptest.NewServer(c)
		t.Cleanup(server.Close)
		resp, err := server.Client().Get(server.URL + "/file")
		if err != nil {
			t.Fatal(err)
		}
		_, err = io.Copy(io.Discard, resp.Body)
		resp.Body.Close()
		if late := size > heldExportBytes; late != (err != nil) || late != (resp.StatusCode == http.StatusOK) {
			t.Errorf("after %d bytes: status %d, %v", size, resp.StatusCode, err)
		}
	}
}
