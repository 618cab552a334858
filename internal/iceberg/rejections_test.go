package iceberg

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"unicode/utf8"

	"ottla/internal/meta/private"
	"ottla/internal/registry/typed"
	"ottla/internal/storage/status"
	"ottla/log/batch"
	"ottla/protocol"
	"ottla/protocol/config"
)

func TestReasonsThatDifferInAValueOrPositionFormOneGroup(t *testing.T) {
	for _, c := range []struct {
		a, b string
		same bool
	}{
		{`line 1, column 7: expected a value, found "x"`, `line 2, column 31: expected a value, found "\""`, true},
		{`#/items/0/n: a column of type long cannot hold 9.5`, `#/items/12/n: a column of type long cannot hold -1e+30`, true},
		{`#/line1: expected number, found string`, `#/line2: expected number, found string`, false},
		{`#/n: expected number, found string`, `#/n: expected number, found array`, false},
		{`the field "a" is missing`, `the field "b" is missing`, false},
	} {
		if a, b := reasonPattern(c.a), reasonPattern(c.b); (a == b) != c.same {
			t.Errorf("got the patterns %q and %q", a, b)
		}
	}
}

func TestASummaryOfManyReasonsIsBoundedAndAddsUp(t *testing.T) {
	var g grouping
	value := typed.OfBytes([]byte("x" + strings.Repeat("ä", 500)))
	const rows = 3 * maxCountedGroups
	for i := range rows {
		g.add(0, int64(i), value, fmt.Appendf(nil, "#/f%d: not allowed", i))
	}
	r := g.result(rows)
	if len(g.groups) != maxCountedGroups || len(r.Groups) != maxReportedGroups || r.Other != rows-maxReportedGroups {
		t.Errorf("%d groups are counted and %d reported, with %d other records", len(g.groups), len(r.Groups), r.Other)
	}
	if e := r.Groups[0]; len(e.Value) > maxExampleBytes || !utf8.Valid(e.Value) || !e.Shortened() {
		t.Errorf("the example is %q", e.Value)
	}
}

func TestASummarySaysHowMuchOfTheSideTableItHasRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		w.setMode(config.TableSchema)
		for i := range worldSize {
			w.inform(i)
		}
		for partition := range worldSize { // each leader writes a file
			var b batch.Builder
			b.Add(0, nil, []byte("no schema"))
			w.append(partition, 0, &b, true, nil)
		}
		s := w.service(0)
		_, err := s.Flush(w.Context(), "t")
		w.check(err)
		side := s.committersOf("t")[0].loaded.Load().side
		var g grouping
		if err := g.read(w.Context(), side, 1); err != errSummaryFull || g.rows != 1 {
			t.Errorf("with room for one file: %d rows, %v", g.rows, err)
		}

		answers := make(chan status.TableAnswer, 1)
		rights := private.TableRights{Permits: func(protocol.Operation, protocol.Resource) bool { return true }}
		s.View(rights, []byte(`{"name":"t","rejections":true}`), func(encoded []byte, err error) {
			var a status.TableAnswer
			if err != nil || json.Unmarshal(encoded, &a) != nil {
				t.Errorf("got %q, %v", encoded, err)
			}
			answers <- a
		})
		if r := (<-answers).Content.Rejections; r.Total != worldSize || r.Read != worldSize || len(r.Groups) != 1 {
			t.Errorf("got %+v", r)
		}
	})
}
