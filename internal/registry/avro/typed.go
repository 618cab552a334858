package avro

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"ottla/internal/registry/typed"
)

// maxIdentityBytes bounds the aliases that identify a field, since each use of a shared record repeats them.
const maxIdentityBytes = 2048

// form says how the values of a node become those of a column.
type form uint8

const (
	formPlain    form = iota // as the node's kind suggests
	formJSON                 // what Decode writes
	formText                 // what Decode writes for a logical type, without quotes
	formMillis               // a timestamp that needs scaling
	formDecimal              // bytes that need a range check
	formDuration             // a struct
	formBranches             // a union as a struct
)

// plan is one use of a node in a table's type.
type plan struct {
	node    *node
	form    form
	column  typed.Type
	note    string   // for the column's doc
	parts   []*plan  // fields, branches, or the element
	slot    int      // of a branch in its union's struct
	symbols [][]byte // of an enum

	lowest, highest []byte // of a decimal, in as few bytes as possible
}

// Typed returns a reader of the schema's records as the values of a table.
func (s *parsed) Typed([]int) (typed.Reader, error) {
	symbols := map[*node][][]byte{}
	return typed.Expand(func(e *typed.Expansion) typed.Reader {
		b := planner{expansion: e, symbols: symbols}
		root := b.plan(s.root, 0)
		return &typedReader{s, root, b.hasJSON}
	})
}

type planner struct {
	expansion *typed.Expansion
	hasJSON   bool
	open      []*node // the records around the current node
	symbols   map[*node][][]byte
}

func (b *planner) plan(n *node, depth int) *plan {
	p := &plan{node: n, column: typed.Type{Kind: columnKinds[n.kind]}}
	switch fields := n.columnFields(); {
	case slices.Contains(b.open, n), fields > 0 && !b.expansion.Admit(depth, fields):
		p.form, p.column, p.note = formJSON, typed.JSONText(), "JSON"
		b.hasJSON = true
	case n.kind == kindRecord:
		b.record(p, depth+1)
	case n.kind == kindArray, n.kind == kindMap:
		b.collection(p, depth+1)
	case n.kind == kindUnion && fields > 0:
		b.branches(p, depth+1)
	case n.kind == kindUnion:
		b.nullable(p, depth)
	case n.kind == kindEnum:
		p.symbols = b.symbolsOf(n)
	case n.logical != nil && n.logical.clock != nil:
		p.setClock(n.logical.clock)
	case n.logical != nil && n.kind != kindString:
		p.setBinaryForm(n.logical.binary)
		b.expansion.Count(len(p.column.Fields))
	case n.kind == kindInt, n.kind == kindLong:
		p.column.Unit = typed.ConnectUnit(textOf(n.properties, "connect.name"))
		p.note = string(p.column.Unit)
	}
	if name := textOf(n.properties, "connect.name"); name != "" && p.form != formJSON {
		p.column.Connect = &typed.ConnectType{Name: name}
		if parameters := (&value{items: n.properties}).member("connect.parameters"); parameters != nil {
			p.column.Connect.Precision = textOf(parameters.items, "connect.decimal.precision")
			p.column.Connect.Scale = textOf(parameters.items, "scale")
		}
	}
	return p
}

// textOf returns the member with a key if it is a string, or "".
func textOf(members []*value, key string) string {
	if m := (&value{items: members}).stringMember(key); m != nil {
		return m.text
	}
	return ""
}

// columnKinds has the kinds of types without a logical type. What can only be null is a string.
var columnKinds = [...]typed.Kind{kindNull: typed.String, kindBoolean: typed.Boolean, kindInt: typed.Int,
	kindLong: typed.Long, kindFloat: typed.Float, kindDouble: typed.Double, kindBytes: typed.Binary,
	kindString: typed.String, kindArray: typed.List, kindMap: typed.Map, kindUnion: typed.String,
	kindRecord: typed.Struct, kindEnum: typed.String, kindFixed: typed.Binary}

// columnFields returns how many fields the column of a record, array, map or union has of its own.
func (n *node) columnFields() int {
	switch n.kind {
	case kindRecord:
		return max(1, len(n.fields))
	case kindArray:
		return 1
	case kindMap:
		return 2
	case kindUnion:
		choices := len(n.branches)
		if _, ok := n.find(kindNull); ok {
			choices--
		}
		if choices > 1 {
			return choices
		}
	}
	return 0
}

func (b *planner) symbolsOf(n *node) [][]byte {
	if b.symbols[n] == nil {
		for _, symbol := range n.symbols {
			b.symbols[n] = append(b.symbols[n], []byte(symbol))
		}
	}
	return b.symbols[n]
}

func (b *planner) record(p *plan, depth int) {
	b.open = append(b.open, p.node)
	for _, f := range p.node.fields {
		part := b.plan(f.node, depth)
		p.parts = append(p.parts, part)
		p.addField(f.name, part.column, part.doc(f.doc), identities(f.name, f.aliases...))
	}
	if len(p.parts) == 0 { // a struct needs a field, and only a struct can gain the fields of later versions
		p.addField("_empty", typed.Type{Kind: typed.Boolean}, "True for a record without fields",
			[]string{"avro:_empty"})
	}
	b.open = b.open[:len(b.open)-1]
}

func (b *planner) collection(p *plan, depth int) {
	element := b.plan(p.node.element, depth)
	p.parts, p.note = []*plan{element}, element.note // Iceberg has no doc for an element
	if p.node.kind == kindMap {
		p.column = typed.MapOf(typed.Type{Kind: typed.String}, element.column)
	} else {
		p.column = typed.ListOf(element.column)
	}
}

// nullable plans a union with at most one branch besides null.
func (b *planner) nullable(p *plan, depth int) {
	for _, branch := range p.node.branches {
		part := b.plan(branch, depth)
		if p.parts = append(p.parts, part); branch.kind != kindNull {
			p.column, p.note = part.column, part.note
		}
	}
}

func (b *planner) branches(p *plan, depth int) {
	p.form, p.column.Kind = formBranches, typed.Struct
	uses := map[string]int{}
	for _, branch := range p.node.branches {
		uses[branch.branchName().simple]++
	}
	for _, branch := range p.node.branches {
		part := b.plan(branch, depth)
		if p.parts = append(p.parts, part); branch.kind != kindNull {
			p.addBranch(part, uses[branch.branchName().simple] > 1)
		}
	}
}

func (p *plan) addBranch(branch *plan, needsNamespace bool) {
	full := branch.node.branchName()
	title := full.simple
	if needsNamespace {
		title = full.String()
	}
	var aliases []name
	if branch.node.isNamed() {
		aliases = branch.node.aliases
	}
	branch.slot = len(p.column.Fields)
	p.addField(title, branch.column, branch.note, identities(full, aliases...))
}

func (p *plan) addField(name string, t typed.Type, doc string, identities []string) {
	p.column.Fields = append(p.column.Fields, typed.Field{Name: name, Type: t, Doc: doc, Identities: identities})
}

func identities[T string | name](own T, aliases ...T) []string {
	all := []string{fmt.Sprint("name:", own)}
	for i, size := 0, 0; i < len(aliases) && size < maxIdentityBytes; i++ {
		identity := fmt.Sprint("name:", aliases[i])
		all, size = append(all, identity), size+len(identity)
	}
	return all
}

// doc returns the doc of a field with the plan's type.
func (p *plan) doc(given *value) string {
	switch {
	case given == nil || given.text == "":
		return p.note
	case p.note == "":
		return given.text
	}
	return fmt.Sprintf("%.200s (%s)", given.text, p.note)
}

func (p *plan) setClock(c *clock) {
	isLocal := c.input == dateAndTime
	switch {
	case c.unit == day:
		p.column.Kind = typed.Date
	case c.input == time.TimeOnly:
		p.column.Kind, p.column.Unit, p.note = typed.Long, typed.Micros, "microseconds since midnight"
		if c.unit == time.Millisecond {
			p.column.Unit, p.note = typed.Millis, "milliseconds since midnight"
		}
	case c.unit == time.Nanosecond && isLocal:
		p.column.Unit, p.note = typed.Nanos, "nanoseconds since 1970, without a time zone"
	case c.unit == time.Nanosecond:
		p.column.Unit, p.note = typed.Nanos, "nanoseconds since 1970 in UTC"
	default:
		if p.column.Kind = typed.TimestampTZ; isLocal {
			p.column.Kind = typed.Timestamp
		}
		if c.unit == time.Millisecond {
			p.form = formMillis
		}
	}
}

func (p *plan) setBinaryForm(f binaryForm) {
	p.form, p.column.Kind = formText, typed.String
	switch f := f.(type) {
	case duration:
		p.form, p.column.Kind = formDuration, typed.Struct
		for _, name := range []string{"months", "days", "milliseconds"} {
			p.addField(name, typed.Type{Kind: typed.Long}, "", identities(name))
		}
	case decimal:
		if f.precision <= typed.MaxPrecision {
			p.form, p.column = formDecimal, typed.Type{Kind: typed.Decimal, Precision: f.precision, Scale: f.scale}
			nines := strings.Repeat("9", f.precision)
			p.lowest = (&scaled{negative: true, digits: nines}).twosComplement(0)
			p.highest = (&scaled{digits: nines}).twosComplement(0)
		}
	}
}
