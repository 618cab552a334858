package admin

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
)

func TestAConfigThatNeedsAlterSuggestsThatPermission(t *testing.T) {
	err := ToAlterConfigs.Cannot("change the configs of the cluster", kerr.ClusterAuthorizationFailed,
		"Changing ottla.recovery.incomplete needs the permission Alter on the cluster.")
	if !strings.Contains(err.Error(), "PRINCIPAL alter cluster") {
		t.Error(err)
	}
}
