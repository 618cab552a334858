package columns

import (
	"bytes"
	"cmp"
	"fmt"

	"ottla/internal/base/lazy"
)

var (
	formStart = lazy.Regexp(`^[\w.%-]{1,64}=[^=]`)
	// jsonField matches a field of a form whose value begins like a JSON object or array.
	jsonField = lazy.Regexp(`(?:^|&)([\w.-]{1,64})=(?:%[57][Bb]|[{\[])`)
)

// maxFormSearch is how much of a value is searched for such a field.
const maxFormSearch = 4 << 10

// adviseOnWrapped adds the REST API's option to the reason for which an array or a form is rejected.
func adviseOnWrapped(value []byte, reason error) error {
	value = bytes.TrimSpace(value)
	start := value[:min(len(value), maxFormSearch)]
	var advice string
	switch {
	case bytes.HasPrefix(value, []byte("[")) && bytes.HasSuffix(value, []byte("]")):
		advice = "for a record from each element of an array, add split=array"
	case formStart().Match(start) && !bytes.ContainsAny(start, " \n"):
		var field []byte
		if match := jsonField().FindSubmatch(start); match != nil {
			field = match[1]
		}
		advice = "for a record from one field of a form, add form=" + cmp.Or(string(field), "FIELD")
	default:
		return reason
	}
	return fmt.Errorf("%s; %s to the query of the REST API's URL", shorten(reason.Error(), maxReasonBytes/2), advice)
}
