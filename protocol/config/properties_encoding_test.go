package config

import (
	"errors"
	"maps"
	"strings"
	"testing"
)

func TestParsePropertiesDecodesUTF8AndLatin1(t *testing.T) {
	want := map[string]string{"a": "é", "b": "c"}
	for _, text := range []string{
		"\ufeffa=é\r\nb=c\r\n",
		"\ufeff# comment\na=é\n\ufeffb=c",
		"a=\xe9\nb=c",
		"a=\\\n  \xe9\nb=c",
		"# caf\xe9\na=é\nb=c",
		"a=é\n\\\n# a comment, since the continued line is still empty\nb=c",
		"a=é\n\\\n\nb=c",
	} {
		if got, err := ParseProperties(strings.NewReader(text)); err != nil || !maps.Equal(got, want) {
			t.Errorf("%q: got %q, %v", text, got, err)
		}
	}
}

func TestParsePropertiesRefusesUTF16(t *testing.T) {
	for _, text := range []string{"\xff\xfea\x00=\x00", "\xfe\xff\x00a\x00=", "a\x00=\x00", "\x00a\x00=", "b=c\na\x00=\x00"} {
		if _, err := ParseProperties(strings.NewReader(text)); !errors.Is(err, errProperties) {
			t.Errorf("%q: got %v", text, err)
		}
	}
}
