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

func TestOnlyABrokersOwnReasonReplacesTheUsualPermission(t *testing.T) {
	const usual, own = "ottla acl allow PRINCIPAL alter-configs ", "You also need Read on topic jobs"
	for _, c := range []struct {
		code          *kerr.Error
		message, want string
	}{
		{kerr.TopicAuthorizationFailed, own + ".", own},
		{kerr.TopicAuthorizationFailed, "Request Read on topic jobs too.", "Request Read on topic jobs too"},
		{kerr.TopicAuthorizationFailed, "", usual},
		{kerr.ClusterAuthorizationFailed, "Not allowed.", usual},
		{kerr.TopicAuthorizationFailed, "Topic authorization failed.", usual},
		{kerr.TopicAuthorizationFailed, "Authorization failed.", usual},
		{kerr.ClusterAuthorizationFailed, "Cluster authorization failed.", usual},
		{kerr.ClusterAuthorizationFailed, "Request Request(processor=0) is not authorized.", usual},
	} {
		need := ToAlterConfigs.Topic("jobs")
		for _, err := range []error{
			need.Cannot("configure topic", c.code, c.message),
			need.Cannot("configure topic", ConfigError(c.code.Code, &c.message), ""),
		} {
			if !strings.Contains(err.Error(), c.want) {
				t.Errorf("%q: %v", c.message, err)
			}
		}
	}
}

func TestDenialInPartitionNamesItsTopic(t *testing.T) {
	err := ToDelete.CannotInPartition("delete records of partition", "orders", 2, kerr.TopicAuthorizationFailed, "")
	for _, want := range []string{"cannot delete records of partition orders-2: ", "delete topic/orders"} {
		if !strings.Contains(err.Error(), want) {
			t.Errorf("no %q in: %v", want, err)
		}
	}
}
