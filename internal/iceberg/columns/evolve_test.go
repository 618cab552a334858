package columns

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"ottla/internal/iceberg/datafile"
	"ottla/internal/registry/typed"
	"ottla/protocol/config"
)

// structOf parses fields of the form NAME[|IDENTITY...]:TYPE, with spaces between them. A nested struct is {FIELD}.
func structOf(text string) typed.Type {
	t := typed.Type{Kind: typed.Struct}
	for field := range strings.FieldsSeq(text) {
		head, rest, _ := strings.Cut(field, ":")
		names := strings.Split(head, "|")
		t.Fields = append(t.Fields, typed.Field{Name: names[0], Identities: names[1:], Type: typeOf(rest)})
	}
	return t
}

func typeOf(text string) typed.Type {
	if text[0] == '{' {
		return structOf(text[1 : len(text)-1])
	}
	t := typed.Type{Kind: typed.Decimal}
	if _, err := fmt.Sscanf(text, "decimal(%d,%d)", &t.Precision, &t.Scale); err == nil {
		return t
	}
	kind, parts, nested := strings.Cut(strings.TrimSuffix(text, ">"), "<")
	for t.Kind = typed.Boolean; t.Kind.String() != kind; {
		t.Kind++
	}
	if nested {
		for part := range strings.SplitSeq(parts, ",") {
			t.Fields = append(t.Fields, typed.Field{Type: typeOf(part)})
		}
	}
	return t
}

// layout lists the columns after the base columns.
func layout(table typed.Type) string {
	return strings.Join(leaves("", table.Fields[headersAt+1:]), " ")
}

func leaves(path string, fields []typed.Field) (all []string) {
	for _, f := range fields {
		if all = append(all, leaves(path+f.Name+".", f.Type.Fields)...); !f.Type.Kind.Nested() {
			all = append(all, path+f.Name+":"+describe(f.Type))
		}
	}
	return all
}

func mustEvolve(t *testing.T, table, value typed.Type) evolution {
	t.Helper()
	e, err := evolve(table, value)
	if err != nil {
		t.Fatal(err)
	}
	return e
}

func TestBaseColumnsHaveTheIDsOfDataFiles(t *testing.T) {
	for _, table := range []typed.Type{newTable(config.TableKeyValue), newTable(config.TableSchema), Side()} {
		if f := table.Fields; f[partitionAt].ID != datafile.PartitionID || f[offsetAt].ID != datafile.OffsetID ||
			f[timestampAt].ID != datafile.TimestampID {
			t.Errorf("the table begins with %+v", f[:keyAt])
		}
	}
}

func TestEvolution(t *testing.T) {
	for name, c := range map[string]struct {
		versions, want string
		conflicts      int
	}{
		"added and removed": {"a:int b:int; c:int a:int", "a:int b:int c:int", 0},
		"widened": {"a:int b:float c:decimal(4,2) d:float; a:long b:double c:decimal(20,2) d:int",
			"a:long b:double c:decimal(20,2) d:double", 0},
		"narrower": {"a:long b:double c:binary; a:int b:int c:string", "a:long b:double c:binary", 0},
		"siblings": {"a:long; a:double; a:string; a:binary",
			"a:long a_double:double a_string:string a_binary:binary", 3},
		"scale": {"a:decimal(4,2); a:decimal(5,3)", "a:decimal(4,2) a_decimal:decimal(5,3)", 1},
		"nested": {"l:list<{a:int}>; l:list<{a:long}>; l:list<{a:date}>",
			"l.element.a:long l.element.a_date:date", 1},
		"elements": {"l:list<int>; l:list<date>", "l.element:int l_list.element:date", 1},
		"map keys": {"m:map<int,int>; m:map<int,long>; m:map<long,int>",
			"m.key:int m.value:long m_map.key:long m_map.value:int", 1},
		"aliases":          {"a:int; b|b|a:int; c|c|b:long", "a:long", 0},
		"new before old":   {"b|b|a:int; a:int", "b:int", 0},
		"old name returns": {"a:int; b|b|a:int; a:int b:int", "a:int b:int", 0},
		"swapped names":    {"a|#1|a:int b|#2|b:date; b|#1|b:int a|#2|a:date", "a:int b:date", 0},
		"message types":    {"id|A#1|id:int; id|B#1|id:date; id|C#2|id:date", "id:int id_date:date", 1},
		"case":             {"a:int A:int a_2:int", "a:int A_3:int a_2:int", 0},
		"odd names":        {"a.b:int a_b:int :int 1:int größe:int", "a_b_2:int a_b:int _:int _1:int größe:int", 0},
		"base names": {"Key:int value:int _pos:int s:{key:int}",
			"value_Key:int value_value:int value__pos:int s.key:int", 0},
	} {
		table := newTable(config.TableSchema)
		for version := range strings.SplitSeq(c.versions+";"+c.versions, ";") {
			table = mustEvolve(t, table, structOf(version)).schema
		}
		if got := layout(table); got != c.want || len(Conflicts(table)) != c.conflicts {
			t.Errorf("%s: got %s with %q, want %s", name, got, Conflicts(table), c.want)
		}
	}
}

func TestAConflictNamesBothColumns(t *testing.T) {
	table := mustEvolve(t, newTable(config.TableSchema), structOf("s:{a:int}")).schema
	got := Conflicts(mustEvolve(t, table, structOf("s:{a:list<int>}")).schema)
	if !slices.Equal(got, []string{"Column s.a cannot change from int to list<int>, so such values are in s.a_list."}) {
		t.Errorf("got %q", got)
	}
}

func TestOversizedTypesAreRefused(t *testing.T) {
	immense := typeOf("int")
	for range maxDepth {
		immense = typed.Type{Kind: typed.Struct, Fields: slices.Repeat([]typed.Field{{Type: immense}}, 10)}
	}
	for want, value := range map[string]typed.Type{
		"columns, counting": immense,
		"deep":              typeOf(strings.Repeat("list<", maxDepth) + "int" + strings.Repeat(">", maxDepth)),
		"names and aliases": structOf(strings.Repeat("a", maxNamesBytes) + ":int"),
		"keys of a map":     typeOf("map<{a:int},int>"),
	} {
		if _, err := evolve(newTable(config.TableSchema), value); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}
