package config

import (
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"
)

// TopicRules is the broker config with the rules for the topics of the whole cluster.
const TopicRules = "ottla.topic.rules"

// The subjects of a Rule besides the topic configs.
const (
	RuleName       = "name"
	RulePartitions = "partitions"
	RuleReplicas   = "replicas"
)

// maxRuleBytes bounds the time that the controller spends on a regular expression.
const maxRuleBytes = 1024

// Rule bounds one property of topics. Its text is one of
//
//	SUBJECT<=NUMBER
//	SUBJECT>=NUMBER
//	SUBJECT=VALUE|VALUE...
//	SUBJECT~PATTERN          a regular expression for the whole value
type Rule struct {
	Subject           string
	operator, operand string
	allows            func(value string) bool
}

func (r Rule) String() string { return r.Subject + r.operator + r.operand }

// Allows reports whether a value of the subject keeps the rule.
func (r Rule) Allows(value string) bool { return r.allows(strings.TrimSpace(value)) }

// Replaces reports whether the rule takes the place of a default one. An upper bound leaves a lower one in force.
func (r Rule) Replaces(other Rule) bool {
	return r.Subject == other.Subject && (r.operator != "<=" || other.operator != ">=")
}

// ParseRules reads rules that are separated by semicolons.
func ParseRules(text string) (rules []Rule, _ error) {
	for one := range strings.SplitSeq(text, ";") {
		if strings.TrimSpace(one) == "" {
			continue
		}
		r, err := ParseRule(one)
		if err != nil {
			return nil, err
		}
		rules = append(rules, r)
	}
	return rules, nil
}

// ParseRule reads one rule.
func ParseRule(text string) (r Rule, err error) {
	if len(text) > maxRuleBytes {
		return r, fmt.Errorf("a rule has at most %d bytes", maxRuleBytes)
	}
	if err := r.parse(text); err != nil {
		return r, fmt.Errorf("invalid rule %q: %w", strings.TrimSpace(text), err)
	}
	return r, nil
}

func (r *Rule) parse(text string) error {
	at := strings.IndexAny(text, "<>=~")
	for _, operator := range []string{"<=", ">=", "=", "~"} {
		if at >= 0 && strings.HasPrefix(text[at:], operator) {
			r.Subject, r.operator = strings.TrimSpace(text[:at]), operator
			r.operand = strings.TrimSpace(text[at+len(operator):])
		}
	}
	d := Lookup(Topic, r.Subject)
	switch r.Subject {
	case RuleName:
		d = &Definition{Name: r.Subject, Type: String}
	case RulePartitions, RuleReplicas:
		d = &Definition{Name: r.Subject, Type: Int}
	}
	switch {
	case r.operand == "":
		return fmt.Errorf("write a subject, one of <= >= = ~, and a value, as in %s>=3", RuleReplicas)
	case d == nil:
		return fmt.Errorf("its subject must be %s, %s, %s or a topic config", RuleName, RulePartitions, RuleReplicas)
	case r.operator == "~":
		return r.parsePattern()
	case r.operator == "=":
		return r.parseChoices(d)
	}
	return r.parseBound(d)
}

func (r *Rule) parsePattern() error {
	pattern, err := regexp.Compile(r.operand)
	if err != nil {
		return err
	}
	pattern.Longest()
	r.allows = func(value string) bool {
		return slices.Equal(pattern.FindStringIndex(value), []int{0, len(value)})
	}
	return nil
}

// parseChoices allows a list if each of its elements is one of the choices.
func (r *Rule) parseChoices(d *Definition) error {
	canonical := func(value string) string {
		value = strings.TrimSpace(value)
		if number, err := parseDouble(value); err == nil && d.isNumber() {
			return fmt.Sprint(number)
		}
		if d.Type == Boolean {
			return strings.ToLower(value)
		}
		return value
	}
	var choices []string
	for choice := range strings.SplitSeq(r.operand, "|") {
		if d.Type == List && strings.Contains(choice, ",") {
			return fmt.Errorf("separate the elements that %s may have with |", d.Name)
		}
		if err := d.Validate(choice); err != nil {
			return err
		}
		choices = append(choices, canonical(choice))
	}
	r.allows = func(value string) bool {
		elements := []string{value}
		if d.Type == List {
			elements = strings.Split(value, ",")
		}
		return !slices.ContainsFunc(elements, func(e string) bool { return !slices.Contains(choices, canonical(e)) })
	}
	return nil
}

// parseBound takes a negative value for "no limit", which is what it means in the configs of retention.
func (r *Rule) parseBound(d *Definition) error {
	if !d.isNumber() {
		return fmt.Errorf("%s is not a number, so use = or ~", d.Name)
	}
	amount := func(value string) (float64, error) {
		number, err := parseDouble(value)
		if number < 0 && strings.Contains(d.Name, "retention") {
			return math.Inf(1), err
		}
		return number, err
	}
	bound, err := amount(r.operand)
	if err != nil {
		return fmt.Errorf("%q is not a number without a unit", r.operand)
	}
	isUpper := r.operator == "<="
	r.allows = func(value string) bool {
		number, err := amount(value)
		return err == nil && (number == bound || (number < bound) == isUpper)
	}
	return nil
}

func (d *Definition) isNumber() bool {
	return slices.Contains([]Type{Short, Int, Long, Double}, d.Type)
}

// checkRules is the check of TopicRules. ParseRules reads the table of definitions, so the table cannot name it.
func checkRules(value string) error {
	_, err := parseRules(value)
	return err
}

var parseRules func(string) ([]Rule, error)

func init() { parseRules = ParseRules }
