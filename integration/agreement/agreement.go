// Package agreement checks that health and ottla_health_findings report the same.
package agreement

import (
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"

	"ottla/internal/base/local"
	"ottla/internal/meta/finding"
)

// Scrape returns the metrics of an *ottla.Node, which needs no HTTP address.
func Scrape(node any) string {
	response := httptest.NewRecorder()
	local.MetricsOf(node).ServeHTTP(response, httptest.NewRequest(http.MethodGet, "/metrics", nil))
	return response.Body.String()
}

var raisedSeries = regexp.MustCompile(`(?m)^ottla_health_findings\{kind="(\w+)",severity="(\w+)"\} [1-9]`)

// Check returns an error unless the scrapes of all running nodes together have the kinds and severities of the
// findings. The quorum must work, because health reports nothing else without it.
func Check(findings []finding.Finding, scrapes []string) error {
	inHealth, inMetric := map[string]bool{}, map[string]bool{}
	for _, f := range findings {
		if f.Kind != finding.Unreachable { // only a client sees it
			inHealth[fmt.Sprint(f.Kind, " ", f.Severity)] = true
		}
	}
	for _, scrape := range scrapes {
		for _, m := range raisedSeries.FindAllStringSubmatch(scrape, -1) {
			inMetric[m[1]+" "+m[2]] = true
		}
	}
	if !maps.Equal(inHealth, inMetric) {
		return fmt.Errorf("health has %q, but the metric has %q",
			slices.Sorted(maps.Keys(inHealth)), slices.Sorted(maps.Keys(inMetric)))
	}
	return nil
}
