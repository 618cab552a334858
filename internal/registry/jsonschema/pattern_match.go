package jsonschema

import (
	"fmt"
	"regexp/syntax"
	"unicode/utf8"
)

// matcher runs patterns by following all their states at once. Unlike package regexp it counts its steps and
// evaluates lookarounds.
type matcher struct {
	budget
	round   uint64   // one for each position of each run
	visited []uint64 // the last round that reached each instruction
}

// span says where a match may lie.
type span struct {
	start    int
	floating bool // it may also start later
	end      int  // or anywhere
}

const anywhere = -1

// matches reports whether a part of text matches. An unsupported pattern aborts the check.
func (m *matcher) matches(p *pattern, text string) bool {
	if m.err != nil {
		return false
	}
	if p.err != nil {
		m.abort(fmt.Errorf("%w %.200q: %.200s", errUnsupportedPattern, p.text, p.err))
		return false
	}
	if missing := len(p.program.Inst) - len(m.visited); missing > 0 {
		m.visited = append(m.visited, make([]uint64, missing)...)
	}
	return m.run(p, uint32(p.program.Start), text, span{floating: !p.anchored, end: anywhere})
}

func (m *matcher) run(p *pattern, entry uint32, text string, where span) bool {
	states, next := append(make([]uint32, 0, 16), entry), make([]uint32, 0, 16)
	for at := where.start; len(states) > 0; states, next = next, states[:0] {
		r, width := utf8.DecodeRuneInString(text[at:])
		m.round++
		for i, round := 0, m.round; i < len(states); i++ {
			pc := states[i]
			if m.visited[pc] == round {
				continue
			}
			m.visited[pc] = round
			switch inst := &p.program.Inst[pc]; inst.Op {
			case syntax.InstMatch:
				if where.end == anywhere || where.end == at {
					return m.spend(len(states))
				}
			case syntax.InstAlt, syntax.InstAltMatch:
				states = append(states, inst.Out, inst.Arg)
			case syntax.InstNop, syntax.InstEmptyWidth, syntax.InstCapture:
				if after, holds := m.assert(p, pc, text, at); holds {
					states = append(states, after)
				}
			default:
				if inst.MatchRune(r) {
					next = append(next, inst.Out)
				}
			}
		}
		if !m.spend(len(states)) || at == len(text) || at == where.end {
			break
		}
		if at += width; where.floating {
			next = append(next, entry)
		}
	}
	return false
}

// assert evaluates an instruction that consumes no text.
func (m *matcher) assert(p *pattern, pc uint32, text string, at int) (next uint32, holds bool) {
	switch inst := &p.program.Inst[pc]; inst.Op {
	case syntax.InstEmptyWidth:
		// Line and word boundaries depend on ASCII only, so bytes do for runes.
		before, after := rune(-1), rune(-1)
		if at > 0 {
			before = rune(text[at-1])
		}
		if at < len(text) {
			after = rune(text[at])
		}
		return inst.Out, inst.MatchEmptyWidth(before, after)
	case syntax.InstCapture:
		look, where := p.lookarounds[pc], span{start: at, end: anywhere}
		if look.behind {
			where = span{start: rewind(text, at, look.width), floating: true, end: at}
		}
		return look.next, m.spend(2) && m.run(p, inst.Out, text, where) != look.negated
	default:
		return inst.Out, true
	}
}

// rewind returns the offset of a character that is at least count characters before at, or 0.
func rewind(text string, at, count int) int {
	at = max(0, at-count*utf8.UTFMax)
	for at > 0 && !utf8.RuneStart(text[at]) {
		at--
	}
	return at
}
