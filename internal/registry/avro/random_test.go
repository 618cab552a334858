package avro

import (
	"encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
)

// model is a random type. It writes its own text and records, without the code under test.
type model struct {
	kind     string // or "self": a nullable reference to an enclosing record
	name     string
	extra    string   // further attributes, each after a comma
	size     int      // of a fixed type, or the number of symbols
	children []*model // the element, the branches, the fields, or the record that "self" names
	field    string   // the name of the field that has this type
	alias    string   // of that field
	optional bool     // that field has a default
}

type generator struct {
	*rand.Rand
	names int
}

func newGenerator(seed uint64) *generator { return &generator{Rand: rand.New(rand.NewPCG(seed, 0))} }

func pick[T any](g *generator, from ...T) T { return from[g.IntN(len(from))] }

func (g *generator) name(prefix string) string {
	g.names++
	return fmt.Sprint(prefix, g.names)
}

func (g *generator) primitive() *model {
	return &model{kind: pick(g, "null", "boolean", "int", "long", "float", "double", "bytes", "string")}
}

func (g *generator) model(depth int) *model {
	if depth == 0 || g.IntN(4) == 0 {
		return g.primitive()
	}
	m := &model{kind: pick(g, "record", "union", "union", "array", "map", "enum", "fixed")}
	switch m.kind {
	case "record":
		return g.record(depth)
	case "union":
		for len(m.children) == 0 || g.IntN(4) > 0 {
			m.addBranch(g.model(depth - 1))
		}
	case "array", "map":
		m.children = []*model{g.model(depth - 1)}
	default:
		m.name, m.size = g.name(pick(g, "a.T", "b.T")), 1+g.IntN(3)
	}
	return m
}

func (g *generator) record(depth int) *model {
	m := &model{kind: "record", name: g.name(pick(g, "a.R", "b.R"))}
	for range 1 + g.IntN(3) {
		g.addField(m, g.model(depth-1))
	}
	if g.IntN(5) == 0 {
		g.addField(m, &model{kind: "self", children: []*model{m}})
	}
	return m
}

func (g *generator) addField(record, m *model) {
	m.field, m.optional = g.name("f"), g.IntN(2) == 0
	record.children = append(record.children, m)
}

func (m *model) addBranch(b *model) {
	same := func(c *model) bool { return c.kind == b.kind && c.name == b.name }
	if b.kind != "union" && !slices.ContainsFunc(m.children, same) {
		m.children = append(m.children, b)
	}
}

// mutate makes one change, which may be compatible or not, somewhere in m.
func (g *generator) mutate(m *model) {
	switch {
	case m.kind == "self":
		m.optional = !m.optional
	case len(m.children) > 0 && g.IntN(2) == 0:
		g.mutate(pick(g, m.children...))
	case m.name != "" && g.IntN(5) == 0:
		m.extra = pick(g, "", fmt.Sprintf(`,"aliases":[%q]`, m.name))
		m.name = pick(g, g.name("a.N"), "c"+m.name[1:])
	case m.kind == "enum":
		m.size, m.extra = 1+g.IntN(4), pick(g, "", `,"default":"S0"`)
	case m.kind == "fixed":
		m.size++
	case len(m.children) > 0:
		g.mutateChild(m, g.IntN(len(m.children)))
	}
}

func (g *generator) mutateChild(m *model, i int) {
	switch child, change := m.children[i], g.IntN(6); {
	case change == 0 && len(m.children) > 1:
		m.children = slices.Delete(m.children, i, i+1)
	case change == 1 && len(m.children) > 1:
		slices.Reverse(m.children)
	case m.kind == "union":
		m.addBranch(g.model(1))
	case change == 2 && m.kind == "record":
		g.addField(m, g.model(2))
	case change == 3 && m.kind == "record":
		child.field, child.alias = g.name("f"), pick(g, "", child.field)
	default:
		replacement := g.primitive()
		if change == 4 && child.kind != "self" {
			replacement = &model{kind: "union", children: []*model{replacement}}
			replacement.addBranch(child)
		}
		replacement.field = child.field
		m.children[i] = replacement
	}
}

func (m *model) join(text func(*model) string) string {
	var texts []string
	for _, child := range m.children {
		texts = append(texts, text(child))
	}
	return strings.Join(texts, ",")
}

func (m *model) text() string {
	var body string
	switch m.kind {
	case "self":
		return fmt.Sprintf(`["null",%q]`, m.children[0].name)
	case "union":
		return "[" + m.join((*model).text) + "]"
	case "array":
		body = `,"items":` + m.children[0].text()
	case "map":
		body = `,"values":` + m.children[0].text()
	case "record":
		body = `,"fields":[` + m.join((*model).fieldText) + "]"
	case "enum":
		body = `,"symbols":["` + strings.Join([]string{"S0", "S1", "S2", "S3"}[:m.size], `","`) + `"]`
	case "fixed":
		body = fmt.Sprint(`,"size":`, m.size)
	}
	if m.name != "" {
		body += fmt.Sprintf(`,"name":%q`, m.name)
	}
	return fmt.Sprintf(`{"type":%q%s%s}`, m.kind, m.extra, body)
}

func (m *model) fieldText() string {
	text := fmt.Sprintf(`{"name":%q,"type":%s`, m.field, m.text())
	if m.alias != "" {
		text += fmt.Sprintf(`,"aliases":[%q]`, m.alias)
	}
	if m.optional {
		text += `,"default":` + m.defaultText()
	}
	return text + "}"
}

func (m *model) defaultText() string {
	switch m.kind {
	case "null", "self":
		return "null"
	case "boolean":
		return "true"
	case "bytes", "string", "enum":
		return `"S0"`
	case "fixed":
		return `"` + strings.Repeat("x", m.size) + `"`
	case "union":
		return m.children[0].defaultText()
	case "array":
		return "[" + m.children[0].defaultText() + "]"
	case "map":
		return `{"k":` + m.children[0].defaultText() + "}"
	case "record":
		return "{" + m.join(func(f *model) string { return fmt.Sprintf("%q:%s", f.field, f.defaultText()) }) + "}"
	}
	return "7"
}

// appendValue appends a random value. Its strings are apt to be taken for symbols, numbers and wrappers.
func (g *generator) appendValue(b []byte, m *model) []byte {
	switch m.kind {
	case "boolean":
		return append(b, byte(g.IntN(2)))
	case "int":
		return binary.AppendVarint(b, int64(int32(g.Uint32())>>g.IntN(32)))
	case "long":
		return binary.AppendVarint(b, int64(g.Uint64())>>g.IntN(64))
	case "float":
		return binary.LittleEndian.AppendUint32(b, math.Float32bits(pick(g, 0, 3, -1e30, g.Float32())))
	case "double":
		return binary.LittleEndian.AppendUint64(b, math.Float64bits(pick(g, 3, 0.1, math.Inf(1), g.Float64())))
	case "bytes", "string":
		s := pick(g, "", "S0", "NaN", "map", "int", "null", "f1", "é\"\n", "日本")
		return append(binary.AppendVarint(b, int64(len(s))), s...)
	case "fixed":
		return append(b, slices.Repeat([]byte{byte(g.Uint32())}, m.size)...)
	case "enum":
		return binary.AppendVarint(b, int64(g.IntN(m.size)))
	case "self":
		return g.appendValue(b, &model{kind: "union", children: []*model{{kind: "null"}, m.children[0]}})
	case "union":
		i := g.IntN(len(m.children))
		return g.appendValue(binary.AppendVarint(b, int64(i)), m.children[i])
	case "array", "map":
		return g.appendCollection(b, m)
	}
	for _, f := range m.children {
		b = g.appendValue(b, f)
	}
	return b
}

func (g *generator) appendCollection(b []byte, m *model) []byte {
	count := g.Int64N(3)
	if count > 0 {
		b = binary.AppendVarint(b, count)
	}
	for range count {
		if m.kind == "map" {
			b = g.appendValue(b, &model{kind: "string"})
		}
		b = g.appendValue(b, m.children[0])
	}
	return append(b, 0)
}

// randomPair returns a random record type and a mutation of it, in either order.
func randomPair(seed uint64) (g *generator, reader, writer *model) {
	g = newGenerator(seed)
	reader, writer = g.record(4), newGenerator(seed).record(4)
	for original := writer.text(); reader.text() == original || g.IntN(2) == 0; {
		g.mutate(reader)
	}
	if g.IntN(3) == 0 {
		return g, writer, reader
	}
	return g, reader, writer
}
