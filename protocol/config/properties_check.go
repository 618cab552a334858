package config

import (
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"unicode"

	"ottla/internal/base/lazy"
)

// Normalize copies a node's static properties into the one spelling that the rest of the node reads:
// no blanks around names, values or list items, no repeated list items, and numbers in Go's syntax.
// The values of passwords and of unknown names stay as they are.
func Normalize(properties map[string]string) (map[string]string, error) {
	out := make(map[string]string, len(properties))
	var failed []error
	for _, key := range sortedKeys(properties) {
		name, value := trim(key), properties[key]
		if d := Lookup(Broker, name); d != nil {
			value = d.normalize(value)
		}
		if other, ok := out[name]; ok && other != value {
			failed = append(failed, fmt.Errorf("%s is set twice, with and without blanks around its name", name))
		}
		out[name] = value
	}
	return out, errors.Join(failed...)
}

// trim removes white space, and the control characters that Java's String.trim removes.
func trim(s string) string {
	return strings.TrimFunc(s, func(r rune) bool { return r <= ' ' || unicode.IsSpace(r) })
}

func (d *Definition) normalize(value string) string {
	if d.Type == Password {
		return value
	}
	value = trim(value)
	switch d.Type {
	case List:
		var items []string
		seen := map[string]bool{}
		for _, item := range splitList(value) {
			if item = trim(item); item == "" || !seen[item] { // Validate refuses the empty ones
				items, seen[item] = append(items, item), true
			}
		}
		return strings.Join(items, ",")
	case Double:
		if value == "Infinity" {
			return strconv.FormatFloat(math.MaxFloat64, 'g', -1, 64)
		}
		if last := len(value) - 1; last > 0 && strings.ContainsRune("dDfF", rune(value[last])) {
			if _, err := parseDouble(value[:last]); err == nil {
				return value[:last]
			}
		}
	}
	return value
}

// ValidateProperties checks each broker config among normalized properties on its own, and returns
// every failure. Unknown names pass, as in Kafka. So do internal configs: see Caveats.
func ValidateProperties(properties map[string]string) error {
	var failed []error
	for _, name := range sortedKeys(properties) {
		d := Lookup(Broker, name)
		if d == nil || d.Internal {
			continue
		}
		value := properties[name]
		if err := d.Validate(value); err != nil {
			failed = append(failed, d.refusal(value, err))
		}
	}
	return errors.Join(failed...)
}

// refusal completes an error of Validate, so that it names the setting and the value and no secret.
func (d *Definition) refusal(value string, err error) error {
	if d.Sensitive {
		return err
	}
	if shown := Mask(value); shown != value {
		// The error quotes the value or a part of it: have the check speak of the masked value.
		if err = d.Validate(shown); err == nil {
			err = errors.New("not a valid value")
		}
	}
	invalid, _ := errors.AsType[invalidError](err)
	if value != "" && invalid.value == Mask(value) && strconv.QuoteToASCII(value) == `"`+value+`"` {
		return err
	}
	return Refuse(d.Name, value, "%s", err)
}

// Refuse is the error for a setting that stops the start: NAME="VALUE": CAUSE. It masks the value;
// the caller masks any part of the value that the cause repeats.
func Refuse(name, value, format string, args ...any) error {
	if d := Lookup(Broker, name); d != nil {
		value = d.Print(value)
	}
	return fmt.Errorf("%s=%q: %w", name, Mask(value), fmt.Errorf(format, args...))
}

// secrets finds what may be a secret in the value of a setting that should hold none: credentials in
// a URL, and the next line of the file, which a stray backslash has appended.
var secrets = lazy.Regexp(`(://)[^,]*(@)|(?is)((?:password|secret|passphrase|jaas\.config|\.key)[\s:=]).+`)

// Mask hides the parts of a value that look like a secret.
func Mask(value string) string {
	return secrets().ReplaceAllString(value, "${1}${3}"+Hidden+"${2}")
}
