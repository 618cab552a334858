package format

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"ottla/internal/registry/schema"
)

func liveBytes() int {
	var stats runtime.MemStats
	runtime.GC()
	runtime.GC() // empties the pools
	runtime.ReadMemStats(&stats)
	return int(stats.HeapAlloc)
}

func TestSizeCoversDenseSchemas(t *testing.T) {
	long := strings.Repeat("a", 900)
	for _, c := range []struct {
		typ          schema.Type
		around, item string
	}{
		{schema.Avro, `{"type":"int","x":[%s0]}`, `0,0,0,0,0,0,0,0,#,`},
		{schema.JSON, `{"allOf":[%s{}]}`, `{},{},{},`},
		{schema.JSON, `{"allOf":[%s{}]}`, `{"pattern":"#.{1,99}"},`},
		{schema.JSON, `{"$id":"/` + long + `/","allOf":[%s{}]}`, `{"$id":"#"},`},
		{schema.Protobuf, `package ` + long + `;%s`, `message A#{}`},
		{schema.Protobuf, `message A{%s}`, `map<bool,A>a#=#;`},
	} {
		var items strings.Builder
		for i := range 1000 {
			items.WriteString(strings.ReplaceAll(c.item, "#", fmt.Sprint(i+1)))
		}
		source := schema.Source{Type: c.typ, Text: fmt.Sprintf(c.around, &items)}
		before := liveBytes()
		parsed, err := Parse(source)
		if err != nil {
			t.Fatal(err)
		}
		if used, size := liveBytes()-before, Size(source, parsed); used > size {
			t.Errorf("%s takes %d bytes, but Size says %d", c.item, used, size)
		}
	}
}
