package console

import (
	"strings"
)

// Routes returns "METHOD path" for every page and action, so that a suite can check that it drives all.
func Routes() []string {
	var all []string
	for _, r := range routes() {
		all = append(all, r.method+" "+strings.TrimSuffix(r.path, "{$}"))
	}
	return all
}
