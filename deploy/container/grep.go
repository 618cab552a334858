package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"strings"

	"github.com/spf13/pflag"
	"mvdan.cc/sh/v3/interp"
)

// grep exits with 0 if a line was selected, 1 if none was, and 2 after an error.
func grep(args []string) error {
	selected, err := search(args, os.Stdin, os.Stdout)
	switch {
	case err != nil:
		fmt.Fprintln(os.Stderr, "grep:", err)
		return interp.ExitStatus(2)
	case selected == 0:
		return interp.ExitStatus(1)
	}
	return nil
}

// search returns the number of selected lines of one file, or of in.
func search(args []string, in io.Reader, out io.Writer) (selected int, err error) {
	flags := pflag.NewFlagSet("grep", pflag.ContinueOnError)
	flags.SetOutput(io.Discard)
	option := func(long, short string) *bool { return flags.BoolP(long, short, false, "") }
	quiet, count, invert := option("quiet", "q"), option("count", "c"), option("invert-match", "v")
	extended, fixed, anyCase := option("extended-regexp", "E"), option("fixed-strings", "F"), option("ignore-case", "i")
	words, lines := option("word-regexp", "w"), option("line-regexp", "x")
	if err := flags.Parse(args); err != nil || flags.NArg() < 1 || flags.NArg() > 2 {
		return 0, errors.New("this image has only grep [-cEFiqvwx] PATTERN [FILE]")
	}
	pattern := flags.Arg(0)
	if *fixed {
		pattern = regexp.QuoteMeta(pattern)
	} else if !*extended {
		pattern = extendedPattern(pattern)
	}
	if *lines {
		pattern = `^(?:` + pattern + `)$`
	} else if *words {
		pattern = `(?:^|\W)(?:` + pattern + `)(?:\W|$)`
	}
	if *anyCase {
		pattern = "(?i)" + pattern
	}
	re, err := regexp.Compile(pattern)
	if err != nil {
		return 0, err
	}
	if flags.NArg() == 2 {
		file, err := os.Open(flags.Arg(1))
		if err != nil {
			return 0, err
		}
		defer file.Close()
		in = file
	}
	scanner := bufio.NewScanner(in)
	for scanner.Scan() {
		if re.Match(scanner.Bytes()) == *invert {
			continue
		}
		if selected++; !*quiet && !*count {
			fmt.Fprintln(out, scanner.Text())
		}
	}
	if *count && !*quiet {
		fmt.Fprintln(out, selected)
	}
	return selected, scanner.Err()
}

// basicToken matches a bracket expression, an escaped character, or an operator of extended regular expressions.
var basicToken = regexp.MustCompile(`\[\^?\]?(?:\[:\w+:\]|[^]])*\]|\\.|[(){}|+?]`)

// extendedPattern translates a basic regular expression, in which ( ) { } | + and ? are operators only when escaped.
func extendedPattern(basic string) string {
	return basicToken.ReplaceAllStringFunc(basic, func(token string) string {
		switch {
		case len(token) == 1:
			return `\` + token
		case token[0] == '\\' && strings.Contains("(){}|+?", token[1:]):
			return token[1:]
		}
		return token
	})
}
