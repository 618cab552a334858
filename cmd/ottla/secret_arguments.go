package main

// This file keeps secrets out of the process list, which every user of a host can read.

import (
	"cmp"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"ottla/protocol/config"
)

// refuseSecretArguments makes c and its subcommands refuse a secret in a KEY=VALUE or a URL, and take a reference to
// it instead. The placeholder in a flag's help tells which flags have those.
func refuseSecretArguments(c *cobra.Command) {
	if run := c.RunE; run != nil {
		c.RunE = func(c *cobra.Command, args []string) (err error) {
			c.Flags().Visit(func(f *pflag.Flag) { err = cmp.Or(err, screenFlag(c, f)) })
			if err == nil && strings.Contains(c.Use, "KEY=VALUE") {
				err = screenPairs(c, args)
			}
			if err != nil {
				return err
			}
			return run(c, args)
		}
	}
	for _, sub := range c.Commands() {
		refuseSecretArguments(sub)
	}
}

func screenFlag(c *cobra.Command, f *pflag.Flag) error {
	placeholder, _ := pflag.UnquoteUsage(f)
	if list, ok := f.Value.(pflag.SliceValue); ok && placeholder == "KEY=VALUE" && f.Name != "header" {
		pairs := list.GetSlice()
		return cmp.Or(screenPairs(c, pairs), list.Replace(pairs))
	}
	if single, ok := f.Value.(*singleValue); ok && placeholder == "URL" {
		value, err := screenValue(c, "--"+f.Name, "", single.String())
		return cmp.Or(err, single.Value.Set(value))
	}
	return nil
}

// screenPairs replaces the references in pairs. It leaves a malformed pair to the command.
func screenPairs(c *cobra.Command, pairs []string) error {
	for i, pair := range pairs {
		if name, value, ok := strings.Cut(pair, "="); ok && name != "" {
			value, err := screenValue(c, name, name, value)
			if err != nil {
				return err
			}
			pairs[i] = name + "=" + value
		}
	}
	return nil
}

// definesThrowawayUsers reports whether a setting lists the PLAIN users of a broker for tests. A test makes those
// passwords up, and they end with the broker.
func definesThrowawayUsers(c *cobra.Command, name string) bool {
	throwaway := c.Flags().Lookup("throwaway")
	return throwaway != nil && throwaway.Value.String() == "true" &&
		strings.HasPrefix(name, "listener.name.") && strings.HasSuffix(name, ".plain.sasl.jaas.config")
}

// screenValue returns the value of the config name, or of a URL if name is empty. Errors call it label.
func screenValue(c *cobra.Command, label, name, value string) (string, error) {
	if config.HoldsSecret(name, value) && !definesThrowawayUsers(c, name) {
		return "", fmt.Errorf("%s has a secret, which every user of this host can read in the process list: write "+
			"'${env:VARIABLE}' or '${file:PATH:KEY}' in its place, with the single quotes", cell(label))
	}
	if c.Name() == "serve" { // the node resolves references itself, and keeps their values out of its log
		return value, nil
	}
	resolved := config.ResolveReferences(map[string]string{label: value},
		config.Sources{ReadFile: os.ReadFile, LookupEnv: os.LookupEnv})
	return resolved.Properties[label], resolved.Failed[strings.TrimSpace(label)]
}
