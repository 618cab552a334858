package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"ottla/internal/admin/apply"
	"ottla/internal/base/charset"
	"ottla/internal/base/lazy"
)

// maxApplyBytes bounds all files of one run together.
const maxApplyBytes = 32 << 20

var strimziInJSON = lazy.Regexp(`"apiVersion"\s*:\s*"kafka\.strimzi\.io`)

// readApplyFiles takes files, directories, and "-" for standard input.
func readApplyFiles(c *cobra.Command, names ...string) (*apply.File, error) {
	inputs, err := interruptibly(c.Context(), func() ([]apply.Input, error) { return readInputs(names, c.InOrStdin()) })
	if err != nil {
		return nil, err
	}
	return apply.Parse(inputs, apply.Sources{
		Variable:   os.Getenv,
		Password:   func(path string) (string, error) { return readSecret(path, nil) },
		Schema:     func(path string) (string, error) { return readSchemaText(path, nil) },
		SchemaType: guessSchemaType,
	})
}

func readInputs(names []string, stdin io.Reader) (inputs []apply.Input, _ error) {
	size, seen := 0, map[string]bool{}
	for _, name := range names {
		paths := []string{name}
		if info, err := os.Stat(name); name != "-" && err == nil && info.IsDir() { // reading reports the error
			paths, err = yamlFilesIn(name)
			if err != nil {
				return nil, fmt.Errorf("cannot read %s: %w", cell(name), err)
			}
			if len(paths) == 0 {
				return nil, fmt.Errorf("the directory %s has no .yaml or .yml file", cell(name))
			}
		}
		for _, path := range paths {
			if seen[filepath.Clean(path)] {
				continue
			}
			seen[filepath.Clean(path)] = true
			shown := path
			if path == "-" {
				shown = "stdin"
			}
			text, err := readTextFile(path, stdin, maxApplyBytes)
			if err != nil {
				return nil, fmt.Errorf("cannot read %s: %w", cell(shown), err)
			}
			size += len(text)
			if size > maxApplyBytes {
				return nil, fmt.Errorf("the files have more than %d bytes together", maxApplyBytes)
			}
			inputs = append(inputs, apply.Input{Name: shown, Text: text, Found: path != name})
		}
	}
	return inputs, nil
}

// yamlFilesIn includes subdirectories and follows links, because --prune would delete what it missed. It skips
// hidden names, under which a mounted ConfigMap has each file a second time.
func yamlFilesIn(dir string) (paths []string, _ error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	for _, entry := range entries {
		if strings.HasPrefix(entry.Name(), ".") {
			continue
		}
		path := filepath.Join(dir, entry.Name())
		info, err := os.Stat(path) // also ends a loop of links
		if err != nil {
			return nil, err
		}
		switch extension := strings.ToLower(filepath.Ext(path)); {
		case info.IsDir():
			below, err := yamlFilesIn(path)
			if err != nil {
				return nil, err
			}
			paths = append(paths, below...)
		case extension == ".yaml", extension == ".yml":
			paths = append(paths, path)
		case extension == ".json": // kubectl reads these too, but most are schemas
			isResource, err := isStrimziJSON(path)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", cell(path), err)
			}
			if isResource {
				paths = append(paths, path)
			}
		}
	}
	return paths, nil
}

// isStrimziJSON takes a file of any size or content, because it may have nothing to do with Kafka.
func isStrimziJSON(path string) (bool, error) {
	file, err := os.Open(path)
	if err != nil {
		return false, err
	}
	defer file.Close()
	text, err := io.ReadAll(io.LimitReader(charset.NewReader(file), maxApplyBytes))
	if errors.Is(err, charset.ErrInvalid) { // if it is a resource, reading it as one reports that
		err = nil
	}
	return strimziInJSON().Match(text), err
}
