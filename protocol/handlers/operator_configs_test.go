package handlers

import (
	"reflect"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol"
	"ottla/protocol/config"
)

func errorCodeOf(resp kmsg.Response) int16 { return firstErrorCode(reflect.ValueOf(resp).Elem()) }

func TestConfigsThatOperateNodesNeedAlterOnTheCluster(t *testing.T) {
	const broker = kmsg.ConfigResourceTypeBroker
	change := func(op kmsg.IncrementalAlterConfigOp, name, value string) kmsg.Request {
		return &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: broker, Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: name, Op: op, Value: &value}},
		}}}
	}
	replace := func(pairs ...string) kmsg.Request {
		resource := kmsg.AlterConfigsRequestResource{ResourceType: broker}
		for i := 0; i < len(pairs); i += 2 {
			resource.Configs = append(resource.Configs, kmsg.AlterConfigsRequestResourceConfig{Name: pairs[i], Value: &pairs[i+1]})
		}
		return &kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{resource}}
	}
	for name, tc := range map[string]struct {
		req        kmsg.Request
		needsAlter bool
	}{
		"another config":     {change(kmsg.IncrementalAlterConfigOpSet, "log.retention.ms", "5"), false},
		"decommission":       {change(kmsg.IncrementalAlterConfigOpAppend, "ottla.decommissioned", "2"), true},
		"end a drain":        {change(kmsg.IncrementalAlterConfigOpSubtract, "ottla.drained", "2"), true},
		"shrink the quorum":  {change(kmsg.IncrementalAlterConfigOpSet, "ottla.quorum.voters", "1"), true},
		"name an address":    {change(kmsg.IncrementalAlterConfigOpSet, config.LostNodes, "9@other.invalid:1"), true},
		"allow a push":       {change(kmsg.IncrementalAlterConfigOpAppend, config.PushAllow, "other.invalid"), true},
		"dismiss a recovery": {change(kmsg.IncrementalAlterConfigOpDelete, config.RecoveryIncomplete, ""), true},
		"shorten the backup": {change(kmsg.IncrementalAlterConfigOpSet, "ottla.backup.retention.ms", "1000"), true},
		"extend the backup":  {change(kmsg.IncrementalAlterConfigOpSet, "ottla.backup.retention.ms", "999999999"), false},
		"replace, repeating": {replace("ottla.drained", "2", "log.retention.ms", "5"), false},
		"replace, omitting":  {replace("log.retention.ms", "5"), true},
		"replace, adding":    {replace("ottla.drained", "2", "ottla.finalize.after.ms", "0"), true},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBroker(t, configRecord(int32(broker), "", "ottla.drained", "2"))
			b.controller.decide = func(req kmsg.Request) (kmsg.Response, error) { return req.ResponseKind(), nil }
			c := b.dial(t)
			if code := errorCodeOf(ask[kmsg.Response](c, 1, tc.req)); code != 0 || len(b.controller.requests()) != 1 {
				t.Fatalf("with Alter: error code %d", code)
			}
			b.authorizer.deny(protocol.OpAlter, protocol.ResourceCluster, protocol.Cluster.Name)
			code := errorCodeOf(ask[kmsg.Response](c, 1, tc.req))
			denied, forwarded := code == kerr.ClusterAuthorizationFailed.Code, len(b.controller.requests()) == 2
			if denied != tc.needsAlter || forwarded == tc.needsAlter {
				t.Errorf("without Alter: error code %d, forwarded: %t", code, forwarded)
			}
		})
	}
}
