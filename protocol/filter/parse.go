package filter

import (
	"bytes"
	"slices"
	"strings"
	"unicode/utf8"
)

// Parse compiles a filter. Its error is an *Error.
func Parse(source string) (*Filter, error) { return parse(source, nil) }

func parse(source string, declare func(name string) (Field, error)) (*Filter, error) {
	if len(source) > MaxLength {
		return nil, errorAt(source, MaxLength, "the filter is longer than %d bytes", MaxLength)
	}
	p := &parser{source: source, slots: map[string]int{}, declare: declare}
	p.advance()
	root := p.or()
	if p.next.kind != tokenEnd {
		p.expected("AND, OR or the end of the filter")
	}
	if p.err != nil {
		return nil, p.err
	}
	return &Filter{root, p.slots}, nil
}

// parser descends recursively. After the first error, next is the end token, so every loop stops.
type parser struct {
	source     string
	next       token
	err        error
	slots      map[string]int
	declare    func(name string) (Field, error) // nil if the names are headers
	fields     []Field                          // by slot
	depth      int
	conditions int
}

// advance moves on by one token and returns the one that it has passed.
func (p *parser) advance() token {
	passed := p.next
	if p.err == nil {
		p.next, p.err = readToken(p.source, passed.to)
	}
	return passed
}

func (p *parser) fail(at token, format string, args ...any) {
	if p.err == nil {
		p.err = errorAt(p.source, at.from, format, args...)
	}
	p.next = token{}
}

func (p *parser) expected(what string) {
	found := p.source[p.next.from:p.next.to]
	if p.next.kind == tokenEnd {
		found = "the end of the filter"
	}
	p.fail(p.next, "expected %s, found %s", what, found)
}

func (p *parser) at(syntax string) bool { return p.next.kind == tokenSyntax && p.next.text == syntax }

// accept passes the next token if it is the given keyword or symbol.
func (p *parser) accept(syntax string) bool {
	found := p.at(syntax)
	if found {
		p.advance()
	}
	return found
}

func (p *parser) require(syntax, expected string) {
	if !p.accept(syntax) {
		p.expected(expected)
	}
}

func (p *parser) or() *node  { return p.chain(opOr, "OR", p.and) }
func (p *parser) and() *node { return p.chain(opAnd, "AND", p.not) }

func (p *parser) chain(op operator, keyword string, operand func() *node) *node {
	operands := []*node{operand()}
	for p.accept(keyword) {
		operands = append(operands, operand())
	}
	if len(operands) == 1 {
		return operands[0]
	}
	return &node{op: op, operands: operands}
}

func (p *parser) not() *node {
	if !p.at("NOT") && !p.at("(") {
		return p.condition()
	}
	if p.depth == maxDepth {
		p.fail(p.next, "the filter is nested more than %d levels deep", maxDepth)
		return nil
	}
	p.depth++
	defer func() { p.depth-- }()
	if p.advance().text == "NOT" {
		return negate(p.not(), true)
	}
	inner := p.or()
	p.require(")", "AND, OR or )")
	return inner
}

func negate(n *node, negated bool) *node {
	if !negated {
		return n
	}
	return &node{op: opNot, operands: []*node{n}}
}

// comparisons gives each operator's result for less, equal and greater.
var comparisons = map[string][3]bool{
	"=": {false, true, false}, "<>": {true, false, true}, "!=": {true, false, true},
	"<": {true, false, false}, "<=": {true, true, false},
	">": {false, false, true}, ">=": {false, true, true},
}

func (p *parser) condition() *node {
	n := &node{slot: p.header()}
	if accepts, ok := comparisons[p.next.text]; ok && p.next.kind == tokenSyntax {
		p.advance()
		n.op, n.accepts = opCompare, accepts
		p.literal(n)
		return n
	}
	if p.accept("IS") {
		negated := p.accept("NOT")
		p.require("NULL", "NULL")
		n.op = opIsNull
		return negate(n, negated)
	}
	negated := p.accept("NOT")
	switch {
	case p.accept("IN"):
		p.list(n)
	case p.accept("LIKE"):
		p.like(n)
	case negated:
		p.expected("IN or LIKE")
	default:
		p.expected("=, <>, <, >, <=, >=, IN, LIKE or IS")
	}
	return negate(n, negated)
}

// header reads the name that starts a condition, and returns its slot.
func (p *parser) header() int {
	if p.next.kind != tokenHeader && p.declare != nil {
		p.expected("a field name")
	} else if p.next.kind != tokenHeader {
		p.expected("a header name")
	}
	if p.conditions++; p.conditions > maxConditions {
		p.fail(p.next, "the filter has more than %d conditions", maxConditions)
	}
	if p.declare != nil && strings.HasPrefix(p.source[p.next.to:], "[") {
		p.fail(p.next, "filters have no square brackets; write an index after a dot, as in %s.0", p.next.text)
	}
	name := p.advance()
	if _, known := p.slots[name.text]; !known {
		p.slots[name.text] = len(p.slots)
		p.addField(name)
	}
	return p.slots[name.text]
}

// literal adds the next token to n's literals.
func (p *parser) literal(n *node) {
	field := p.fields[n.slot]
	p.convertLiteral(field)
	if field.OrderOf != nil {
		if order := field.OrderOf(p.next.text); order != nil {
			n.orders = append(n.orders, order)
		}
	}
	switch {
	case p.next.kind == tokenString:
		n.texts = append(n.texts, []byte(p.advance().text))
	case p.next.kind == tokenNumber:
		number, _ := parseDecimal([]byte(p.advance().text)) // readWord has checked it
		n.numbers = append(n.numbers, number)
	case p.at("NULL"):
		p.fail(p.next, "a comparison with NULL is never true; use IS NULL or IS NOT NULL")
	default:
		p.expected("a string in single quotes or a number")
	}
}

func (p *parser) list(n *node) {
	n.op = opIn
	p.require("(", "(")
	for more := true; more; more = p.accept(",") {
		p.literal(n)
	}
	p.require(")", "a comma or )")
	slices.SortFunc(n.texts, bytes.Compare)
	slices.SortFunc(n.numbers, decimal.compare)
}

func (p *parser) like(n *node) {
	if p.fields[n.slot].Number != nil {
		p.fail(p.next, "LIKE does not apply to this field; use =, < or >")
	}
	text, escape := p.quoted("a pattern in single quotes"), noEscape
	if p.accept("ESCAPE") {
		clause := p.quoted("an escape character in single quotes")
		if utf8.RuneCountInString(clause.text) != 1 {
			p.fail(clause, "ESCAPE takes one character")
		}
		escape, _ = utf8.DecodeRuneInString(clause.text)
	}
	compiled, err := compilePattern(text.text, escape)
	if err != nil {
		p.fail(text, "%v", err)
	}
	n.op, n.pattern = opLike, compiled
}

func (p *parser) quoted(expected string) token {
	if p.next.kind != tokenString {
		p.expected(expected)
	}
	return p.advance()
}
