package kerberos

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// Config is what a broker needs of krb5.conf.
type Config struct {
	DefaultRealm string // "" if there is none
	ClockSkew    time.Duration
}

// ReadConfig reads a krb5.conf. An empty path stands for the system's file, which may be missing.
func ReadConfig(path string) (Config, error) {
	file := cmp.Or(path, "/etc/krb5.conf")
	values := libdefaults{}
	if _, err := os.Stat(file); path != "" || !errors.Is(err, fs.ErrNotExist) {
		if err := values.read(file, 0); err != nil {
			return Config{}, fmt.Errorf("cannot read the Kerberos configuration: %w", err)
		}
	}
	text := cmp.Or(values["clockskew"], "300")
	skew, err := time.ParseDuration(text)
	if err != nil {
		skew, err = time.ParseDuration(text + "s")
	}
	if err != nil || skew <= 0 {
		return Config{}, fmt.Errorf("%s: clockskew must be a positive number of seconds, not %q", file, text)
	}
	return Config{DefaultRealm: values["default_realm"], ClockSkew: skew}, nil
}

// libdefaults holds the first value of each name in that section.
type libdefaults map[string]string

func (values libdefaults) read(path string, depth int) error {
	const maxDepth = 8
	if depth > maxDepth {
		return fmt.Errorf("%s includes itself", path)
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	section, braces := "", 0
	for line := range strings.Lines(string(text)) {
		line = strings.TrimSpace(line)
		directive, target, _ := strings.Cut(line, " ")
		name, value, _ := strings.Cut(line, "=")
		name = strings.TrimSpace(name)
		switch {
		case line == "" || line[0] == '#' || line[0] == ';':
		case directive == "include":
			err = values.read(strings.TrimSpace(target), depth+1)
		case directive == "includedir":
			err = values.readDirectory(strings.TrimSpace(target), depth+1)
		case line[0] == '[':
			section, braces = strings.ToLower(strings.Trim(line, "[] ")), 0
		case strings.ContainsAny(line, "{}"):
			braces += strings.Count(line, "{") - strings.Count(line, "}")
		case section == "libdefaults" && braces == 0 && values[name] == "":
			values[name] = strings.Trim(value, " \t\"'")
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// readDirectory skips hidden files, and the backups of editors and package managers.
func (values libdefaults) readDirectory(path string, depth int) error {
	files, err := os.ReadDir(path)
	for _, file := range files {
		name := file.Name()
		counts := !strings.ContainsAny(name, ".~#") || (strings.HasSuffix(name, ".conf") && name[0] != '.')
		if err == nil && counts && !file.IsDir() {
			err = values.read(filepath.Join(path, name), depth)
		}
	}
	return err
}
