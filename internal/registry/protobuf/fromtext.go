package protobuf

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"strings"

	"github.com/bufbuild/protocompile/ast"
	"github.com/bufbuild/protocompile/parser"
	"github.com/bufbuild/protocompile/reporter"
	"google.golang.org/protobuf/encoding/protowire"
)

const maxFieldNumber = int64(protowire.MaxValidNumber)

func parseText(text []byte) (tree *ast.FileNode, err error) {
	// The parser's error recovery panics on some malformed input, usually after it has reported the mistake.
	handler := reporter.NewHandler(nil)
	defer func() {
		if cause := recover(); cause != nil {
			if err = handler.Error(); err == nil {
				err = fmt.Errorf("syntax error: the parser failed: %v", cause)
			}
		}
		if located, ok := errors.AsType[reporter.ErrorWithPos](err); ok {
			err = errorAt(located.GetPosition(), fmt.Errorf("%.300v", located.Unwrap()))
		}
	}()
	return parser.Parse("", bytes.NewReader(text), handler)
}

func errorAt(at ast.SourcePos, err error) error {
	return fmt.Errorf("line %d, column %d: %w", at.Line, at.Col, err)
}

// mistakes keeps the first mistake in a file, so that a walk of the tree need not stop.
type mistakes struct {
	tree *ast.FileNode // nil for a descriptor
	err  error
}

func (m *mistakes) fail(at ast.Token, format string, args ...any) {
	if m.err != nil {
		return
	}
	if m.err = fmt.Errorf(format, args...); m.tree != nil {
		m.err = errorAt(m.tree.TokenInfo(at).Start(), m.err)
	}
}

type textReader struct {
	mistakes
	file *file
}

func fromText(tree *ast.FileNode) (*file, error) {
	f := &file{}
	r := textReader{mistakes{tree: tree}, f}
	r.syntax()
	for _, node := range tree.Decls {
		switch n := node.(type) {
		case *ast.PackageNode:
			if f.top.name != "" {
				r.fail(n.Start(), "the file has a second package statement")
			}
			f.top.name, f.top.at = string(n.Name.AsIdentifier()), n.Start()
		case *ast.ImportNode:
			if n.Public != nil {
				f.public = append(f.public, n.Name.AsString())
			} else {
				f.imports = append(f.imports, n.Name.AsString())
			}
		case *ast.ServiceNode:
			f.services = append(f.services, r.service(n))
		default:
			r.member(&f.top, node)
		}
	}
	return f, r.err
}

func (r *textReader) syntax() {
	f := r.file
	if n := r.tree.Syntax; n != nil {
		if f.syntax = n.Syntax.AsString(); f.syntax != "proto2" && f.syntax != "proto3" {
			r.fail(n.Syntax.Start(), "the syntax %.40q is neither proto2 nor proto3", f.syntax)
		}
	}
	if n := r.tree.Edition; n != nil {
		if f.edition = n.Edition.AsString(); f.edition != "2023" && f.edition != "2024" {
			r.fail(n.Edition.Start(), "the edition %.40q is neither 2023 nor 2024", f.edition)
		}
	}
}

func declared(name *ast.IdentNode) declaration { return declaration{name: name.Val, at: name.Start()} }

func typeNamed(name ast.IdentValueNode) typeRef {
	return typeRef{typeName: string(name.AsIdentifier())}
}

// readBody reads what stands between braces. The grammar has decided which kinds of member may occur.
func readBody[N ast.Node](r *textReader, d declaration, nodes []N) *message {
	m := &message{declaration: d}
	for _, n := range nodes {
		r.member(m, n)
	}
	return m
}

func (r *textReader) member(m *message, node ast.Node) {
	switch n := node.(type) {
	case *ast.OptionNode:
		m.options = append(m.options, r.option(n))
	case *ast.MessageNode:
		m.messages = append(m.messages, readBody(r, declared(n.Name), n.Decls))
	case *ast.EnumNode:
		m.enums = append(m.enums, r.enum(n))
	case *ast.FieldNode:
		f := r.field(n.Label, n.Name, n.Tag, n.Options)
		f.typeRef = typeNamed(n.FldType)
		m.fields = append(m.fields, f)
	case *ast.GroupNode:
		f := r.field(n.Label, n.Name, n.Tag, n.Options)
		f.name, f.body = strings.ToLower(f.name), readBody(r, declared(n.Name), n.Decls)
		m.fields = append(m.fields, f)
	case *ast.MapFieldNode:
		m.fields = append(m.fields, r.mapField(n))
	case *ast.OneofNode:
		body := readBody(r, declared(n.Name), n.Decls)
		o := &oneof{body.declaration, body.fields}
		for _, f := range o.fields {
			f.oneof = o
		}
		m.oneofs = append(m.oneofs, o)
	case *ast.ExtendNode:
		body := readBody(r, declaration{}, n.Decls)
		m.extends = append(m.extends, &extend{typeRef: typeNamed(n.Extendee), at: n.Start(), fields: body.fields})
	case *ast.ReservedNode:
		m.reserved = append(m.reserved, r.reserved(n, maxFieldNumber))
	case *ast.ExtensionRangeNode:
		d := declaration{at: n.Start(), options: r.options(n.Options)}
		m.extensions = append(m.extensions, &ranges{d, r.spans(n.Ranges, maxFieldNumber)})
	}
}

func (r *textReader) field(
	label ast.FieldLabel, name *ast.IdentNode, number *ast.UintLiteralNode, options *ast.CompactOptionsNode,
) *field {
	f := &field{declaration: declared(name)}
	if label.IsPresent() {
		f.label = label.Val
	}
	if number == nil {
		r.fail(f.at, "the field %.100s has no number", f.name)
		return f
	}
	f.number = r.number(number)
	for _, o := range r.options(options) {
		switch o.name() {
		case "default":
			f.defaultValue = &o.value
		case "json_name":
			f.jsonName = &o.value
		default:
			f.options = append(f.options, o)
		}
	}
	return f
}

func (r *textReader) mapField(n *ast.MapFieldNode) *field {
	f := r.field(ast.FieldLabel{}, n.Name, n.Tag, n.Options)
	f.body = &message{declaration: declaration{name: camelCase("_"+f.name) + "Entry", at: f.at}, mapEntry: true}
	f.body.options = []option{{[]string{"map_entry"}, value{text: "true"}}}
	f.body.fields = []*field{
		{declaration: declaration{name: "key", at: f.at}, number: 1, typeRef: typeNamed(n.MapType.KeyType)},
		{declaration: declaration{name: "value", at: f.at}, number: 2, typeRef: typeNamed(n.MapType.ValueType)},
	}
	return f
}

func (r *textReader) number(n ast.IntValueNode) int64 {
	number, ok := ast.AsInt32(n, math.MinInt32, math.MaxInt32)
	if !ok {
		r.fail(n.Start(), "the number %v does not fit 32 bits", n.Value())
	}
	return int64(number)
}

func (r *textReader) spans(nodes []*ast.RangeNode, highest int64) (spans []span) {
	for _, n := range nodes {
		s := span{first: r.number(n.StartVal), written: n.To != nil}
		switch s.last = s.first; {
		case n.Max != nil:
			s.last = highest
		case n.EndVal != nil:
			s.last = r.number(n.EndVal)
		}
		spans = append(spans, s)
	}
	return spans
}

func (r *textReader) reserved(n *ast.ReservedNode, highest int64) *ranges {
	spans := r.spans(n.Ranges, highest)
	for _, name := range n.Names {
		if name.AsString() == "" {
			r.fail(name.Start(), "a reserved name is empty")
		}
		spans = append(spans, span{name: name.AsString()})
	}
	for _, name := range n.Identifiers {
		spans = append(spans, span{name: name.Val})
	}
	return &ranges{spans: spans}
}

func (r *textReader) enum(n *ast.EnumNode) *enum {
	e := &enum{declaration: declared(n.Name)}
	for _, node := range n.Decls {
		switch n := node.(type) {
		case *ast.OptionNode:
			e.options = append(e.options, r.option(n))
		case *ast.ReservedNode:
			e.reserved = append(e.reserved, r.reserved(n, math.MaxInt32))
		case *ast.EnumValueNode:
			c := &constant{declared(n.Name), r.number(n.Number)}
			c.options = r.options(n.Options)
			e.constants = append(e.constants, c)
		}
	}
	return e
}

func (r *textReader) service(n *ast.ServiceNode) *service {
	s := &service{declaration: readBody(r, declared(n.Name), n.Decls).declaration}
	for _, node := range n.Decls {
		if n, ok := node.(*ast.RPCNode); ok {
			s.methods = append(s.methods, &method{
				declaration:   readBody(r, declared(n.Name), n.Decls).declaration,
				input:         typeNamed(n.Input.MessageType),
				output:        typeNamed(n.Output.MessageType),
				streamsInput:  n.Input.Stream != nil,
				streamsOutput: n.Output.Stream != nil,
			})
		}
	}
	return s
}

func (r *textReader) options(list *ast.CompactOptionsNode) (options []option) {
	for _, n := range list.GetElements() {
		options = append(options, r.option(n))
	}
	return options
}

func (r *textReader) option(n *ast.OptionNode) option {
	o := option{value: r.value(n.Val)}
	for _, part := range n.Name.Parts {
		o.path = append(o.path, part.Value())
	}
	return o
}

func (r *textReader) value(node ast.ValueNode) (v value) {
	switch n := node.(type) {
	case ast.StringValueNode:
		return value{shape: stringShape, text: n.AsString()}
	case ast.IdentValueNode:
		return value{text: string(n.AsIdentifier())}
	case *ast.ArrayLiteralNode:
		v.shape = listShape
		for _, element := range n.Elements {
			v.items = append(v.items, r.value(element))
		}
	case *ast.MessageLiteralNode:
		v.shape = objectShape
		var members []value
		for _, element := range n.Elements {
			members = append(members, r.value(element.Val).withKey(element.Name.Value()))
		}
		for _, same := range groupBy(members, keyOf) {
			v.items = append(v.items, concatenate(same))
		}
		return unwrap(v)
	default:
		v.shape, v.text = numberShape, r.tree.TokenInfo(n.End()).RawText()
		if n.Start() != n.End() {
			v.text = r.tree.TokenInfo(n.Start()).RawText() + v.text
		}
	}
	return v
}
