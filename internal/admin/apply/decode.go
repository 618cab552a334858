package apply

// The YAML library's own decoder forgets lines, reads 010 as 8, and takes a missing value for zero. This one fills
// the same structs from the text of the scalars.

import (
	"fmt"
	"math"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"ottla/internal/base/lazy"
)

// Anchors can make a small file stand for a huge or an endless one.
const maxNodes, maxMergeDepth = 2_000_000, 16

// Position is where an entry and its keys stand in the file.
type Position struct {
	line int
	keys map[string]int
}

// lineOf returns the line of a key, or that of the entry if it lacks the key.
func (p *Position) lineOf(key string) int {
	if line, ok := p.keys[key]; ok {
		return line
	}
	return p.line
}

// words is a list that may be written as its only element.
type words []string

func (w words) MarshalYAML() (any, error) {
	if len(w) == 1 {
		return w[0], nil
	}
	var list yaml.Node
	err := list.Encode([]string(w))
	list.Style = yaml.FlowStyle
	return &list, err
}

func (p *parser) decodeDocument(root *yaml.Node, f *File) {
	if isResource(root) {
		p.decodeResource(root, f)
		return
	}
	p.applicable++
	p.decode(root, "the file", reflect.ValueOf(f).Elem())
}

// visit follows an alias. It returns nil once the file is too large.
func (p *parser) visit(n *yaml.Node) *yaml.Node {
	p.nodes++
	if p.nodes == maxNodes {
		p.failf(n.Line, "the file has more than %d values, counting each use of an anchor", maxNodes)
	}
	if p.nodes >= maxNodes || len(p.mistakes) > 1000 {
		return nil
	}
	if n.Kind == yaml.AliasNode {
		return n.Alias
	}
	return n
}

// decode adds to lists and maps, so that several documents make one file.
func (p *parser) decode(n *yaml.Node, key string, into reflect.Value) {
	n = p.visit(n)
	switch {
	case n == nil:
	case n.Tag == "!!null":
		p.failf(n.Line, "%s has no value", key)
	case !strings.HasPrefix(n.Tag, "!!") || n.Tag == "!!binary":
		p.failf(n.Line, "the tag %s is not supported", n.Tag)
	case into.Type() == reflect.TypeFor[setting]():
		if first := into.Interface().(setting).line; first != 0 {
			p.failf(n.Line, "%s is already on %s", key, p.mention(first, n.Line))
		}
		var parts words
		p.decodeList(n, key, reflect.ValueOf(&parts).Elem())
		into.Set(reflect.ValueOf(setting{strings.Join(parts, ","), n.Line}))
	case into.Kind() == reflect.Pointer:
		into.Set(reflect.New(into.Type().Elem()))
		p.decodeStruct(n, "an entry of "+key, into.Elem())
	case into.Kind() == reflect.Struct:
		p.decodeStruct(n, key, into)
	case into.Kind() == reflect.Slice:
		p.decodeList(n, key, into)
	case into.Kind() == reflect.Map:
		p.decodeSettings(n, key, into.Addr().Interface().(*settings))
	case n.Kind != yaml.ScalarNode:
		p.failf(n.Line, "%s must be a single value", key)
	default:
		p.check(n.Line, decodeScalar(n.Value, key, into))
	}
}

func decodeScalar(text, key string, into reflect.Value) error {
	switch into.Kind() {
	case reflect.String:
		if text == "" && !strings.Contains(key, ".") { // only a config may be empty
			return fmt.Errorf("%s is empty", key)
		}
		into.SetString(text)
	case reflect.Bool:
		value, err := strconv.ParseBool(text)
		if err != nil {
			return fmt.Errorf("%s must be true or false, not %q", key, text)
		}
		into.SetBool(value)
	default:
		digits, err := plainNumber(key, text)
		if err != nil {
			return err
		}
		value, err := strconv.ParseInt(digits, 10, into.Type().Bits())
		if err != nil || value < 1 {
			return fmt.Errorf("%s must be a whole number from 1 to %d, not %q", key, 1<<(into.Type().Bits()-1)-1, text)
		}
		into.SetInt(value)
	}
	return nil
}

var leadingZero = lazy.Regexp(`^[-+]?0\d+$`)

// plainNumber spells out an exponent, with which Helm writes large numbers. It returns other text unchanged.
func plainNumber(key, text string) (string, error) {
	if leadingZero().MatchString(text) {
		return "", fmt.Errorf("%s: %s can be octal or decimal; write it without the leading zero", key, text)
	}
	if number, err := strconv.ParseFloat(text, 64); err == nil && strings.ContainsAny(text, "eE") {
		text = strconv.FormatFloat(number, 'f', -1, 64)
	}
	if text == "9223372036854776000" { // the largest long, after it has been a float
		text = strconv.FormatInt(math.MaxInt64, 10)
	}
	return text, nil
}

func (p *parser) decodeList(n *yaml.Node, key string, into reflect.Value) {
	elements := n.Content
	if n.Kind != yaml.SequenceNode {
		if into.Type() != reflect.TypeFor[words]() {
			p.failf(n.Line, `%s must be a list, whose entries begin with "- "`, key)
			return
		}
		elements = []*yaml.Node{n}
	}
	if into.IsNil() {
		into.Set(reflect.MakeSlice(into.Type(), 0, len(elements)))
	}
	for _, element := range elements {
		value := reflect.New(into.Type().Elem()).Elem()
		p.decode(element, key, value)
		into.Set(reflect.Append(into, value))
	}
}

func (p *parser) decodeSettings(n *yaml.Node, key string, into *settings) {
	if *into == nil {
		*into = settings{}
	}
	for _, pair := range p.pairs(n, key, 0) {
		value := (*into)[pair.key]
		p.decode(pair.value, pair.key, reflect.ValueOf(&value).Elem())
		(*into)[pair.key] = value
	}
}

func (p *parser) decodeStruct(n *yaml.Node, what string, into reflect.Value) {
	var known []string
	fields := map[string]reflect.Value{}
	for field, value := range into.Fields() {
		if name, _, _ := strings.Cut(field.Tag.Get("yaml"), ","); name != "" && name != "-" {
			known = append(known, name)
			fields[name] = value
		}
	}
	located := into.FieldByName("Position")
	isEntry := located.IsValid()
	at := Position{n.Line, map[string]int{}}
	for _, pair := range p.pairs(n, what, 0) {
		at.keys[pair.key] = pair.line
		if field, ok := fields[pair.key]; ok {
			p.decode(pair.value, pair.key, field)
		} else if isEntry || !strings.HasPrefix(pair.key, "x-") {
			p.failf(pair.line, "unknown key %q: %s takes %s", pair.key, what, strings.Join(known, ", "))
		}
	}
	if isEntry {
		located.Set(reflect.ValueOf(at))
	}
}

type pair struct {
	key   string
	line  int
	value *yaml.Node
}

// pairs returns the keys of a mapping, followed by those that it merges with "<<" and does not have itself.
func (p *parser) pairs(n *yaml.Node, what string, depth int) (pairs []pair) {
	n = p.visit(n)
	switch {
	case n == nil:
		return nil
	case depth > maxMergeDepth:
		p.failf(n.Line, "an anchor merges itself, or merges are nested more than %d deep", maxMergeDepth)
		return nil
	case n.Kind != yaml.MappingNode:
		p.failf(n.Line, `%s must have the form "key: value"`, what)
		return nil
	}
	lines := map[string]int{}
	var merged []*yaml.Node
	for both := range slices.Chunk(n.Content, 2) {
		key, value := p.visit(both[0]), both[1]
		switch {
		case key == nil:
			return nil
		case lines[key.Value] != 0:
			p.failf(key.Line, "the key %q is already on %s", key.Value, p.mention(lines[key.Value], key.Line))
		case key.Tag == "!!merge" && value.Kind == yaml.SequenceNode:
			merged = value.Content
		case key.Tag == "!!merge":
			merged = both[1:]
		default:
			pairs = append(pairs, pair{key.Value, key.Line, value})
		}
		lines[key.Value] = key.Line
	}
	for _, source := range merged {
		for _, inherited := range p.pairs(source, what, depth+1) {
			if lines[inherited.key] == 0 {
				lines[inherited.key] = inherited.line
				pairs = append(pairs, inherited)
			}
		}
	}
	return pairs
}
