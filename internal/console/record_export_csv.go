package console

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"strings"

	"ottla/internal/base/lazy"
)

// spreadsheetDigits is the precision of a spreadsheet's numbers.
const spreadsheetDigits = 15

// convertibleText matches text that a spreadsheet may take for something else. Formulas, numbers, amounts and
// most dates begin with a character that is not a letter; the rest are truth values and dates such as MAR1.
var convertibleText = lazy.Regexp(`(?i)^(?:[^\pL{\[]|(?:true|false)\s*$|` +
	`(?:(?:mon|tue|wed|thu|fri|sat|sun)\pL*[ ,]+)?` +
	`(?:jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)\pL{0,6}[-/., ]*\d)`)

// beginCSV starts with a byte order mark, without which Excel does not read UTF-8.
func beginCSV(w io.Writer, columns []string) error {
	head := "\ufeffpartition,offset,timestamp,"
	for _, name := range columns {
		head += csvText(name) + ","
	}
	_, err := io.WriteString(w, head+"key,value,headers,key_encoding,value_encoding,error\r\n")
	return err
}

func writeCSV(w io.Writer, row *exportedRecord, columns []string) error {
	c := cmp.Or(row.exportedContent, &exportedContent{})
	cells := []string{fmt.Sprint(row.Partition), csvNumber(fmt.Sprint(row.Offset)), row.Timestamp}
	for _, name := range columns {
		cells = append(cells, csvCell(c.Fields[name]))
	}
	var headers, failure string
	if len(c.Headers) > 0 {
		var line strings.Builder
		_ = writeJSONLine(&line, c.Headers) // strings always encode
		headers = csvText(strings.TrimSpace(line.String()))
	}
	if row.Error != "" {
		failure = csvText(row.Error)
	}
	cells = append(cells, csvCell(c.Key), csvCell(c.Value), headers, c.KeyEncoding, c.ValueEncoding, failure)
	_, err := io.WriteString(w, strings.Join(cells, ",")+"\r\n")
	return err
}

// csvCell writes nothing for null, and two quotes for empty text.
func csvCell(value any) string {
	if text, ok := value.(string); ok {
		return csvText(text)
	}
	document, _ := value.(json.RawMessage)
	switch text := strings.TrimSpace(string(document)); {
	case text == "" || text == "null":
		return ""
	case text == "true" || text == "false":
		return text
	case text[0] == '"':
		_ = json.Unmarshal(document, &text) // the document is valid
		return csvText(text)
	case text[0] == '{' || text[0] == '[':
		return csvText(text)
	default:
		return csvNumber(text)
	}
}

// csvNumber writes a JSON number as text if a spreadsheet would round it, or its exponent may be out of range.
func csvNumber(number string) string {
	mantissa, exponent, _ := strings.Cut(strings.ToLower(number), "e")
	digits := strings.TrimLeft(strings.Replace(mantissa, ".", "", 1), "-0")
	if len(digits) > spreadsheetDigits || len(strings.TrimLeft(exponent, "+-")) > 2 {
		return csvText(number)
	}
	return number
}

// csvText puts an apostrophe before convertible text. Text that begins with an apostrophe gets one too,
// so a program restores any cell by removing one.
func csvText(text string) string {
	if convertibleText().MatchString(text) {
		text = "'" + text
	}
	return `"` + strings.ReplaceAll(text, `"`, `""`) + `"`
}
