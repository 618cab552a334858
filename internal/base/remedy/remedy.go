// Package remedy has the next steps that errors and findings suggest, as data. A message shows a remedy
// as a command, and carries it too, so that the console can put a link to its own page in that place.
package remedy

import (
	"fmt"
	"strings"

	"ottla/internal/base/lazy"
	"ottla/internal/base/phrase"
)

// Action is what to do, in the words of the command line. {name} and {node} stand for the subject,
// {1} to {3} for the arguments, and {rest} for all arguments but the first.
type Action string

const (
	Allow          Action = `allow it with "ottla acl allow {name} {1} {rest}"`
	Decommission   Action = "run `ottla cluster decommission {node}`"
	FinishOrCancel Action = "Finish with `ottla cluster decommission {node}`, or cancel with " +
		"`ottla cluster drain --end {node}`"
	Drain          Action = "`ottla cluster drain {node}`"
	EndDrain       Action = "with `ottla cluster drain --end {node}`"
	SetConfig      Action = "`ottla config set cluster {name}={1}`"
	SetTopicConfig Action = "`ottla config set topic/{name} {1}={2}`"
	AlterTopic     Action = `run "ottla topic alter {name} --set {1}={2}"`
	SetGroupConfig Action = `run "ottla config set group/{name} {1}={2}"`
	Trim           Action = "`ottla topic trim {name} --partition {1} --before-offset OFFSET`"
	ExplainQueue   Action = "`ottla queue explain {name}`"
	ExplainRecord  Action = `run "ottla queue explain {name} --topic {1} --partition {2} --offset {3}"`
	Unblock        Action = `run "ottla queue unblock {name} --topic {1} --partition {2} --offset {3}"` +
		" with --retry or --skip"
	GiveUp  Action = `"ottla queue create {name} --on-failure continue"`
	Redrive Action = `See why with "ottla consume {1} -e -o json", ` +
		`and send them back with "ottla queue redrive {name}"`
	AddDeadLetters Action = `"ottla queue create {name} --dead-letter-topic {1}" adds one`
	MirrorStatus   Action = "`ottla mirror status {name}`"
)

// Remedy is an action on a subject. Its JSON form travels between releases.
type Remedy struct {
	Action  Action   `json:"action"`
	Subject string   `json:"subject"`
	Args    []string `json:"args,omitempty"`
}

// On applies the action to a subject.
func (a Action) On(subject any, args ...any) Remedy {
	r := Remedy{Action: a, Subject: fmt.Sprint(subject)}
	for _, arg := range args {
		r.Args = append(r.Args, fmt.Sprint(arg))
	}
	return r
}

// operands matches a command of an Action from its first word with a placeholder.
var operands = lazy.Regexp("\\S*\\{[^`\"]*")

// String renders the remedy for a terminal.
func (r Remedy) String() string {
	return operands().ReplaceAllStringFunc(string(r.Action), func(template string) string {
		words := strings.SplitN(template, " ", 2)
		if len(words) == 2 {
			words[1] = r.Expand(words[1], phrase.ShellQuote)
		}
		return phrase.ShellName(r.Expand(words[0], strings.Clone), words[1:]...)
	})
}

// Expand puts the remedy's escaped values into the placeholders of a template.
func (r Remedy) Expand(template string, escape func(string) string) string {
	pairs, rest := []string{"{name}", escape(r.Subject), "{node}", escape(r.Subject)}, []string{}
	for i, arg := range r.Args {
		pairs, rest = append(pairs, fmt.Sprintf("{%d}", i+1), escape(arg)), append(rest, escape(arg))
	}
	pairs = append(pairs, "{rest}", strings.Join(rest[min(1, len(rest)):], " "))
	return strings.NewReplacer(pairs...).Replace(template)
}

// Message is a text with the remedies that it shows. It may serve as an error.
type Message struct {
	Text     string
	Remedies []Remedy
}

func (m *Message) Error() string { return m.Text }

// Sprintf formats a message, and keeps the remedies among its arguments.
func Sprintf(format string, args ...any) *Message {
	m := &Message{Text: fmt.Sprintf(format, args...)}
	for _, arg := range args {
		switch arg := arg.(type) {
		case Remedy:
			m.Remedies = append(m.Remedies, arg)
		case *Message:
			m.Remedies = append(m.Remedies, arg.Remedies...)
		}
	}
	return m
}
