package bucket

import "strings"

// DeletionWarning returns advice if the store's provider keeps deleted objects by default, and otherwise "". It does
// not read the bucket's own rules, which would need further permissions.
func (c Config) DeletionWarning() string {
	switch host := c.endpointHost(); {
	case c.atGoogle():
		return "by default Google Cloud Storage keeps deleted objects for seven days, and charges for them: " +
			"make sure that soft delete is off for the bucket"
	case strings.HasPrefix(strings.ToLower(c.URL), "az:") && strings.Contains(host, ".blob."):
		return "by default an account from Azure's portal keeps deleted blobs for seven days, and charges for them: " +
			"make sure that soft delete and versioning are off for the account"
	case strings.HasSuffix(host, ".backblazeb2.com"):
		return "by default Backblaze B2 keeps deleted and overwritten objects for ever, and charges for them: " +
			"make sure that the bucket's lifecycle keeps only the last version"
	}
	return ""
}
