package main

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"ottla/internal/admin"
)

// warnf prints a warning. A command warns of every argument that it accepts without effect.
func warnf(c *cobra.Command, format string, args ...any) {
	fmt.Fprintf(c.ErrOrStderr(), "warning: "+format+"\n", args...)
}

func warnEach(c *cobra.Command, warnings []string) {
	for _, warning := range warnings {
		warnf(c, "%s", warning)
	}
}

// singleValue is the value of a flag that holds one string, number or duration. It adds days to the
// syntax of durations, and remembers if a later occurrence of the flag has replaced an earlier one.
type singleValue struct {
	pflag.Value
	given, replaced bool
}

func (v *singleValue) Set(text string) error {
	if v.Type() == "duration" {
		d, err := admin.ParseDuration(text)
		if err != nil {
			return err
		}
		if d < 0 {
			return errors.New("it must not be negative")
		}
		text = d.String()
	}
	before := v.String()
	err := v.Value.Set(text)
	v.given, v.replaced = true, v.replaced || v.given && v.String() != before
	return err
}

// checkFlags makes every duration flag of c and its subcommands take days, and makes the commands refuse
// flags that they would ignore.
func checkFlags(c *cobra.Command) {
	wrap := func(f *pflag.Flag) {
		if _, list := f.Value.(pflag.SliceValue); list || f.Value.Type() == "bool" {
			return
		}
		f.Value = &singleValue{Value: f.Value}
		if f.DefValue == "0s" {
			f.DefValue = "0" // or the help shows it
		}
	}
	c.Flags().VisitAll(wrap)
	c.PersistentFlags().VisitAll(wrap)
	if run := c.RunE; run != nil {
		c.RunE = func(c *cobra.Command, args []string) error {
			var refusal error
			c.Flags().Visit(func(f *pflag.Flag) { refusal = cmp.Or(refusal, refuseIfIgnored(c, f)) })
			if refusal != nil {
				return refusal
			}
			return run(c, args)
		}
	}
	for _, sub := range c.Commands() {
		checkFlags(sub)
	}
}

// emptyIsChecked lists the flags whose command gives an empty value a meaning, or refuses it.
var emptyIsChecked = []string{"create --filter", "explain --key", "unblock --key", "import --config",
	"reset-offsets --to", "consume --exec", "create --retention", "create --topics", "create --groups",
	"alter --topics", "alter --exclude-topics", "alter --groups", "purge --id", "restore --at"}

func refuseIfIgnored(c *cobra.Command, f *pflag.Flag) error {
	single, _ := f.Value.(*singleValue)
	list, _ := f.Value.(pflag.SliceValue)
	empty := f.Value.String() == "" && f.DefValue == "" || list != nil && len(list.GetSlice()) == 0 && f.DefValue == "[]"
	switch {
	case empty && c.Name() != "serve" && !slices.Contains(emptyIsChecked, c.Name()+" --"+f.Name):
		return usageErrorf(c, "--%s is empty: give it a value, or leave it out", f.Name)
	case f.Name == "sasl-token-file" && c.Flags().Changed("sasl-user") && !c.Flags().Changed("sasl-mechanism"):
		return usageErrorf(c, "--sasl-token-file does not go with --sasl-user, which logs in with a password")
	case c.Name() == "recover" && c.InheritedFlags().Lookup(f.Name) != nil:
		return usageErrorf(c, "--%s does not apply: this command works on the directories of --data", f.Name)
	case single != nil && single.replaced: // an alias or a unit file may have given the first
		warnf(c, "--%s takes one value, so only the last one counts", f.Name)
	}
	return nil
}

// chooseFrom returns the values of a list flag in the spelling of known. It refuses other values.
func chooseFrom(c *cobra.Command, flag string, values []string, known ...string) ([]string, error) {
	var chosen []string
	for _, value := range values {
		plain := strings.ReplaceAll(strings.TrimSpace(value), "_", "")
		at := slices.IndexFunc(known, func(k string) bool { return strings.EqualFold(k, plain) })
		if at < 0 {
			return nil, usageErrorf(c, "invalid --%s %q: use one of %s", flag, value, strings.Join(known, ", "))
		}
		chosen = append(chosen, known[at])
	}
	return chosen, nil
}

// dayCount is a flag's number of days, written as 30 or as a duration such as 30d.
type dayCount int

func (n *dayCount) String() string { return strconv.Itoa(int(*n)) }
func (n *dayCount) Type() string   { return "int" }

func (n *dayCount) Set(text string) error {
	const day = 24 * time.Hour
	if days, err := strconv.Atoi(text); err == nil {
		*n = dayCount(days)
		return nil
	}
	d, err := admin.ParseDuration(text)
	if err != nil || d%day != 0 {
		return errors.New("use a whole number of days, such as 30 or 30d")
	}
	*n = dayCount(d / day)
	return nil
}
