package bucket

import "strings"

// DeletionWarning returns advice if the store's provider keeps deleted objects by default, and otherwise "". It does
// not read the bucket's own rules, which would need further permissions.
func (c Config) DeletionWarning() string {
	var host string
	if endpoint, err := parseEndpoint(c.Endpoint); err == nil {
		host = strings.ToLower(endpoint.Hostname())
	}
	switch {
	case strings.HasPrefix(strings.ToLower(c.URL), "gs:"), strings.HasSuffix(host, ".googleapis.com"):
		return "by default Google Cloud Storage keeps deleted objects for seven days, and charges for them: " +
			"make sure that soft delete is off for the bucket"
	case strings.HasSuffix(host, ".backblazeb2.com"):
		return "by default Backblaze B2 keeps deleted and overwritten objects for ever, and charges for them: " +
			"make sure that the bucket's lifecycle keeps only the last version"
	}
	return ""
}
