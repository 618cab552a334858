package jsonschema

import (
	"errors"
	"fmt"
	"regexp/syntax"
	"slices"
	"strings"

	"ottla/internal/registry/schema"
)

const (
	maxPatternCost      = 200_000 // of all patterns of a schema together, in instructions
	maxPatternBytes     = 12_000  // of one pattern, translated
	bytesPerPatternCost = 100
)

var errUnsupportedPattern = errors.New("cannot evaluate the pattern")

// pattern is a regular expression, or the reason why it cannot be evaluated.
type pattern struct {
	text        string
	err         error
	program     *syntax.Prog
	anchored    bool                  // it can only match at the start
	lookarounds map[uint32]lookaround // by the instruction that opens the group
}

type lookaround struct {
	behind, negated bool
	next            uint32 // the instruction after the group
	width           int    // at least the characters that the group can match
}

// malformed reports whether Java refuses the pattern too.
func (p *pattern) malformed() bool {
	err, ok := errors.AsType[*syntax.Error](p.err)
	if !ok {
		return false
	}
	switch err.Code {
	case syntax.ErrMissingBracket, syntax.ErrMissingParen, syntax.ErrUnexpectedParen, syntax.ErrTrailingBackslash:
		return true
	case syntax.ErrMissingRepeatArgument, syntax.ErrInvalidCharRange:
		return !strings.ContainsAny(err.Expr, `\{`)
	}
	return false
}

// patternSet holds the patterns of one schema.
type patternSet struct {
	byText map[string]*pattern
	cost   int
}

func (s *patternSet) add(text string) *pattern {
	if s.byText[text] == nil {
		p := &pattern{text: text}
		s.byText[text], p.err = p, s.compile(p)
	}
	return s.byText[text]
}

func (s *patternSet) compile(p *pattern) error {
	if err := s.charge(len(p.text)); err != nil {
		return err
	}
	translated, err := translate(p.text)
	if err != nil {
		return err
	}
	if err := s.charge(parsingCost(translated)); err != nil {
		return err
	}
	tree, err := syntax.Parse(translated, syntax.Perl)
	if err != nil {
		return err
	}
	if err := s.charge(instructions(tree)); err != nil {
		return err
	}
	if p.program, err = syntax.Compile(tree.Simplify()); err != nil {
		return err
	}
	p.linkLookarounds(tree)
	return nil
}

func (s *patternSet) charge(cost int) error {
	if s.cost+cost > maxPatternCost {
		return fmt.Errorf("%w: the schema's patterns need more than %d instructions", schema.ErrLimit, maxPatternCost)
	}
	s.cost += cost
	return nil
}

// parsingCost allows for the parser's expanding each Unicode class, and each range if case is ignored. The
// parser also takes quadratic time to factor out what alternatives begin with.
func parsingCost(expression string) int {
	n := len(expression)
	cost := n + n*n/1000 + 200*(strings.Count(expression, `\p`)+strings.Count(expression, `\P`))
	for _, group := range strings.Split(expression, "(?")[1:] {
		if strings.HasPrefix(strings.TrimLeft(group, "msU"), "i") {
			return cost + 1000*strings.Count(expression, "-")
		}
	}
	return cost
}

// instructions estimates the size of the program before it is allocated.
func instructions(tree *syntax.Regexp) int {
	n := 1
	if tree.Op == syntax.OpLiteral {
		n = len(tree.Rune)
	}
	for _, sub := range tree.Sub {
		n += instructions(sub)
	}
	return n * max(1, tree.Min, tree.Max)
}

// measure returns a bound on the characters that tree matches, and notes that of each group in widths.
func measure(tree *syntax.Regexp, widths []int) int {
	const unbounded = schema.MaxDecodedBytes
	n := 0
	for _, sub := range tree.Sub {
		n += measure(sub, widths)
	}
	switch {
	case tree.Op == syntax.OpStar || tree.Op == syntax.OpPlus || tree.Op == syntax.OpRepeat && tree.Max < 0:
		return unbounded
	case tree.Op == syntax.OpLiteral:
		return len(tree.Rune)
	case tree.Op == syntax.OpRepeat:
		n *= tree.Max
	case tree.Op == syntax.OpCapture:
		widths[tree.Cap] = n
	}
	return min(max(1, n), unbounded)
}

// linkLookarounds makes each group that translate has named a program of its own, which ends in a match.
func (p *pattern) linkLookarounds(tree *syntax.Regexp) {
	names := tree.CapNames()
	widths := make([]int, len(names))
	measure(tree, widths)
	p.lookarounds = map[uint32]lookaround{}
	opened := make([]uint32, len(names))
	for pc := range p.program.Inst {
		inst := &p.program.Inst[pc]
		switch group := inst.Arg / 2; {
		case inst.Op != syntax.InstCapture:
		case !slices.Contains([]string{ahead, notAhead, behind, notBehind}, names[group]):
			inst.Op = syntax.InstNop
		case inst.Arg%2 == 0:
			opened[group] = uint32(pc)
		default:
			name := names[group]
			inst.Op = syntax.InstMatch
			p.lookarounds[opened[group]] = lookaround{
				behind:  name == behind || name == notBehind,
				negated: name == notAhead || name == notBehind,
				next:    inst.Out,
				width:   widths[group],
			}
		}
	}
	first := p.program.Inst[p.program.Start]
	p.anchored = first.Op == syntax.InstEmptyWidth && syntax.EmptyOp(first.Arg) == syntax.EmptyBeginText
}
