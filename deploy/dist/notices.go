package main

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

const noticesName = "THIRD-PARTY-LICENSES"

var licenceFile = regexp.MustCompile(`(?i)^(LICEN[CS]E|COPYING|NOTICE)`)

// notices returns the licences of Go and of every module that the programs link. Most of them require that.
func notices(p platform, programs []string) ([]byte, error) {
	const format = `{{with .Module}}{{if not .Main}}{{.Path}} {{.Version}}={{.Dir}}{{end}}{{end}}`
	listed, err := p.goCommand(slices.Concat([]string{"list", "-deps", "-f", format}, programs)...).Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w", err)
	}
	modules := strings.FieldsFunc(string(listed), func(r rune) bool { return r == '\n' })
	slices.Sort(modules)
	var out []byte
	for _, module := range slices.Compact(modules) {
		name, dir, _ := strings.Cut(module, "=")
		if strings.HasPrefix(name, "golang.org/x/sys ") { // the same text, and some distributions move Go's own copy
			name += " and the Go standard library"
		}
		files, err := os.ReadDir(dir)
		if err != nil {
			return nil, err
		}
		before := len(out)
		for _, f := range files {
			if f.IsDir() || !licenceFile.MatchString(f.Name()) {
				continue
			}
			text, err := os.ReadFile(filepath.Join(dir, f.Name()))
			if err != nil {
				return nil, err
			}
			out = fmt.Appendf(out, "==== %s: %s\n\n%s\n", name, f.Name(), text)
		}
		if len(out) == before {
			return nil, fmt.Errorf("the module %s has no licence file", name)
		}
	}
	return out, nil
}
