package main

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// showHelp is the RunE of a command that only groups other commands. Cobra does not check the
// arguments of a command without one, so a mistyped subcommand would exit with 0.
func showHelp(c *cobra.Command, _ []string) error { return c.Help() }

// printHelp is cobra's help with the flag descriptions wrapped. A custom template could do the same,
// but text/template keeps the linker from dropping unused methods.
func printHelp(c *cobra.Command, _ []string) {
	const width = 100
	usage, local, inherited := c.UsageString(), c.LocalFlags(), c.InheritedFlags()
	usage = strings.Replace(usage, local.FlagUsages(), flagUsages(local, width), 1)
	usage = strings.Replace(usage, inherited.FlagUsages(), flagUsages(inherited, width), 1)
	fmt.Fprintf(c.OutOrStdout(), "%s\n\n%s", strings.TrimSpace(cmp.Or(c.Long, c.Short)), usage)
}

// flagUsages lists flags, wrapped at width unless that is 0. A switch stands alone, without the values that it may take.
func flagUsages(flags *pflag.FlagSet, width int) string {
	const values = "[=true|false]"
	return strings.ReplaceAll(flags.FlagUsagesWrapped(width), values, strings.Repeat(" ", len(values)))
}

// The help lists commands in the order in which they are added, which begins with the most used.
func init() { cobra.EnableCommandSorting = false }

// addGroup adds commands that the help lists under the title of a task.
func addGroup(root *cobra.Command, title string, commands ...*cobra.Command) {
	root.AddGroup(&cobra.Group{ID: title, Title: title + ":"})
	for _, c := range commands {
		c.GroupID = title
	}
	root.AddCommand(commands...)
}

// usageErrorf reports a wrong command line, and points to the command's help.
func usageErrorf(c *cobra.Command, format string, args ...any) error {
	return fmt.Errorf("%w\nSee \"%s --help\"", fmt.Errorf(format, args...), c.CommandPath())
}

// explainUsageErrors makes c and its subcommands name the wrong argument or flag.
// A command that only groups others takes no arguments, and shows its help.
func explainUsageErrors(c *cobra.Command) {
	if !c.Runnable() {
		c.Args, c.RunE = cobra.NoArgs, showHelp
	}
	c.SuggestionsMinimumDistance = 2
	c.SetFlagErrorFunc(flagError)
	if check := c.Args; check != nil {
		c.Args = func(c *cobra.Command, args []string) error {
			if err := check(c, args); err != nil {
				return argumentError(c, args, err)
			}
			return nil
		}
	}
	for _, sub := range c.Commands() {
		explainUsageErrors(sub)
	}
}

// flagError names a mistyped command in place of a flag after it, which only the intended command knows.
func flagError(c *cobra.Command, err error) error {
	if before := c.Flags().Args(); onlyGroupsCommands(c) && len(before) > 0 {
		return argumentError(c, before, err)
	}
	return usageErrorf(c, "%w", err)
}

// onlyGroupsCommands reports whether c has subcommands and takes no arguments of its own.
func onlyGroupsCommands(c *cobra.Command) bool { return c.HasSubCommands() && c.Use == c.Name() }

// argumentError replaces cobra's count of arguments with the name that the usage line gives them.
func argumentError(c *cobra.Command, args []string, cause error) error {
	names := strings.Fields(c.Use)[1:]
	switch {
	case onlyGroupsCommands(c) && len(args) > 0:
		if similar := c.SuggestionsFor(args[0]); len(similar) > 0 {
			return usageErrorf(c, "unknown command %q; did you mean %q?", args[0], similar[0])
		}
		return usageErrorf(c, "unknown command %q", args[0])
	case len(args) < len(names):
		return usageErrorf(c, "missing argument %s", strings.TrimSuffix(names[len(args)], "..."))
	case len(args) > len(names) && !strings.Contains(c.Use, "..."):
		return usageErrorf(c, "unexpected argument %q", args[len(names)])
	}
	return usageErrorf(c, "%w", cause)
}

// checkBuiltInCommands adds cobra's help and completion commands, and makes them refuse an unknown
// command or shell. The completion scripts go to the output that root has at this point.
func checkBuiltInCommands(root *cobra.Command) {
	root.InitDefaultHelpCmd()
	root.InitDefaultCompletionCmd()
	for _, c := range root.Commands() {
		switch c.Name() {
		case "completion":
			explainUsageErrors(c)
		case "help":
			c.Args = func(_ *cobra.Command, args []string) error {
				found, rest, err := root.Find(args)
				if err == nil && len(rest) > 0 && onlyGroupsCommands(found) {
					return argumentError(found, rest, nil)
				}
				return err
			}
		}
	}
}
