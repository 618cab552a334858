package storageadmin

import (
	"strings"
	"testing"
)

func TestADropIsNotAdvisedForS3Tables(t *testing.T) {
	for location, want := range map[string]bool{"s3://x--table-s3": false, "s3://lake/t": true} {
		if got := adviceOnLocation(location); strings.Contains(got, "drop") != want {
			t.Errorf("the advice for %s is %q", location, got)
		}
	}
}
