package config

import (
	"cmp"
	"fmt"
	"strings"

	"ottla/internal/base/lazy"
)

// Kafka's images write NAME=VALUE into a properties file without quoting the value, so Kafka reads
// the file's escapes in it.

// assign records the property that a variable sets. The value is literal if no image of Kafka's knows
// the variable or the setting.
func (e *environment) assign(variable, property, value string) {
	if strings.HasPrefix(variable, "OTTLA_") || strings.HasPrefix(property, "ottla.") || !isKafkaSetting(property) {
		e.assignments = append(e.assignments, assignment{variable, property, value})
		return
	}
	written := value
	if strings.HasPrefix(variable, bitnamiPrefix) {
		value = undoSedEscapes(property, value)
	}
	text, rest := cutValue(property, value)
	value, err := unescape(text)
	if err != nil {
		e.failed = append(e.failed, fmt.Errorf("%s: %w", variable, err))
		return
	}
	e.logEscapes(variable, property, written, text, value)
	// Compose keeps the quotes of NAME="". Kafka starts with them, but they turn no check off.
	if strings.HasSuffix(property, "ssl.endpoint.identification.algorithm") && trim(value) != "" &&
		strings.Trim(value, `"' `) == "" {
		e.logger.Warn("a variable holds only quotes, so host names are still checked; to turn that off, leave it empty",
			"variable", variable)
		value = "https"
	}
	e.assignments = append(e.assignments, assignment{variable, property, value})
	if rest != "" {
		e.assignFurtherLines(variable, rest)
	}
}

// logEscapes reports a value that reading has changed, since releases up to ottla.metadata 6 took it
// literally. text is the written value with its lines joined, and value is text without the escapes.
func (e *environment) logEscapes(variable, property, written, text, value string) {
	const literal = "for a literal value, use the prefix OTTLA_"
	logger := e.logger.With("variable", variable, "setting", property)
	d := cmp.Or(Lookup(Broker, property), ListenerSetting(property))
	hasSingle := strings.Contains(strings.ReplaceAll(text, `\\`, ""), `\`)
	switch {
	case value == text && strings.HasSuffix(written, `\`):
		logger.Warn(`the backslash at the end of a variable is dropped, as in Kafka's images; write it as \\`)
	case value == text, isPEM(property): // those releases refused such PEM text
	case hasSingle && grantsAccess(property):
		logger.Warn(`single backslashes in a variable are dropped, as in Kafka's images, so clients may get the rights ` +
			`of another principal: \s matches the letter s; write each backslash as \\, or, ` + literal)
	case hasSingle || d != nil && d.Type == Password || strings.HasSuffix(property, "sasl.jaas.config"):
		logger.Warn(`backslashes in a variable are read as the escapes of a properties file, as in Kafka's images: ` +
			`\\ is one backslash, and a single one is dropped; ` + literal)
	default: // written for the images
		logger.Info(`doubled backslashes in a variable are read as one, as in Kafka's images; ` + literal)
	}
}

// assignFurtherLines reads the lines after a variable's value, which are properties of their own.
func (e *environment) assignFurtherLines(variable, lines string) {
	further, err := ParseProperties(strings.NewReader(lines))
	if err != nil {
		e.failed = append(e.failed, fmt.Errorf("%s, after its first line: %w", variable, err))
	}
	if len(further) > 0 {
		e.logger.Warn("the value of a variable ends at its first line break, as in Kafka's images; to continue it, "+
			"end the line with a backslash, or use the prefix OTTLA_", "variable", variable)
	}
	for _, name := range sortedKeys(further) {
		if isKafkaSetting(name) { // any other name may be a part of a password
			e.assignments = append(e.assignments, assignment{variable, name, further[name]})
		}
	}
}

func isKafkaSetting(name string) bool {
	return Lookup(Broker, name) != nil || name == SuperUsers || name == AllowIfNoACL ||
		strings.HasPrefix(name, listenerPrefix) || strings.HasPrefix(name, providersName)
}

// grantsAccess reports whether a property decides which rights a client gets.
func grantsAccess(property string) bool {
	return property == SuperUsers || strings.HasSuffix(property, "ssl.principal.mapping.rules") ||
		strings.HasSuffix(property, "sasl.kerberos.principal.to.local.rules")
}

func isPEM(property string) bool {
	return strings.HasSuffix(property, "ssl.keystore.key") ||
		strings.HasSuffix(property, "ssl.keystore.certificate.chain") ||
		strings.HasSuffix(property, "ssl.truststore.certificates")
}

// undoSedEscapes halves the backslashes that are doubled for Bitnami's image, which passes a value
// through sed before Kafka reads it. A lone pair stays: the image would drop it altogether.
func undoSedEscapes(property, value string) string {
	if isPEM(property) {
		return strings.ReplaceAll(value, `\\n`, `\n`)
	}
	return strings.ReplaceAll(value, `\\\\`, `\\`)
}

var lineBreak = lazy.Regexp(`\r\n|\r|\n`)

// cutValue joins the continued lines of a value, and returns the lines after it. An unescaped line
// break ends the value, except where Kafka would refuse the part before it: in JAAS and PEM text, and
// at a comma of a list. Lists that grant privileges never get more entries than they have in Kafka.
func cutValue(property, value string) (text, rest string) {
	isBlock := isPEM(property) || strings.HasSuffix(property, "sasl.jaas.config")
	grants := grantsAccess(property)
	lines := lineBreak().Split(strings.TrimLeft(value, blanks+"\r\n"), -1)
	for i, line := range lines {
		line = trimBlank(line)
		if continued(line) {
			text += line[:len(line)-1]
			continue
		}
		text, rest = text+line, strings.TrimSpace(strings.Join(lines[i+1:], "\n"))
		atComma := strings.HasSuffix(trim(text), ",") || strings.HasPrefix(rest, ",")
		if rest == "" || !isBlock && (grants || !atComma) {
			return text, rest
		}
		text += "\n"
	}
	return text, ""
}
