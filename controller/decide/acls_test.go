package decide

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/protocol"
	"ottla/protocol/config"
)

type aclCreation = kmsg.CreateACLsRequestCreation

func readACLs(from, to int) (list []aclCreation) {
	for i := from; i < to; i++ {
		list = append(list, aclCreation{ResourceType: 2, ResourcePatternType: 3, ResourceName: fmt.Sprint("t", i),
			Principal: "User:a", Host: "*", Operation: 3, PermissionType: 3})
	}
	return list
}

func imageAtLevel(level int16) *image.Image {
	img, _ := image.Empty().Apply(0, 1,
		[]*record.Record{record.Of(&record.FeatureLevel{Name: record.Feature, Level: int32(level)})})
	return img
}

// decideACLs decides req with a limit of 15,000 ACLs, and applies the outcome.
func decideACLs(img *image.Image, req kmsg.Request) (*image.Image, kmsg.Response, error) {
	env := Env{Static: map[string]string{config.MaxACLs: "15000"}}
	outcome, err := Decide(env, img, time.Time{}, protocol.Itself, req)
	next, _ := img.Apply(img.Offset()+1, 1, outcome.Records)
	return next, outcome.Reply, err
}

func TestCreatingACLsNeedsTheFinalizedLevel(t *testing.T) {
	_, _, err := decideACLs(imageAtLevel(record.LevelOfSecurity-1), &kmsg.CreateACLsRequest{Creations: readACLs(0, 1)})
	if !errors.Is(err, kerr.UnsupportedVersion) || !strings.Contains(err.Error(), "ottla cluster finalize") {
		t.Errorf("got %v", err)
	}
}

func TestAnInvalidACLFailsAlone(t *testing.T) {
	for want, spoil := range map[string]func(*aclCreation){
		"The only valid name for the CLUSTER": func(c *aclCreation) { c.ResourceType = 4 },
		"Invalid empty resource name":         func(c *aclCreation) { c.ResourceName = "" },
		"Invalid resourceType ANY":            func(c *aclCreation) { c.ResourceType = 1 },
		"Invalid resourceType UNKNOWN":        func(c *aclCreation) { c.ResourceType = 8 },
		"Invalid patternType MATCH":           func(c *aclCreation) { c.ResourcePatternType = 2 },
		"Invalid operation UNKNOWN":           func(c *aclCreation) { c.Operation = 16 },
		"Invalid permissionType ANY":          func(c *aclCreation) { c.PermissionType = 1 },
		"no colon is present":                 func(c *aclCreation) { c.Principal = "alice" },
		"cannot be null or empty":             func(c *aclCreation) { c.Host = "" },
		"Value [33] not in range [0,32]":      func(c *aclCreation) { c.Host = "10.0.0.0/33" },
		"must be between 0 and 128":           func(c *aclCreation) { c.Host = "::/129" },
		"Could not parse [host/8]":            func(c *aclCreation) { c.Host = "host/8" },
		"valid UTF-8":                         func(c *aclCreation) { c.ResourceName = "\xff" },
		"at most 4096 bytes":                  func(c *aclCreation) { c.ResourceName = strings.Repeat("a", 4096) },
	} {
		creations := readACLs(0, 2)
		spoil(&creations[0])
		img, resp, err := decideACLs(imageAtLevel(record.MaxLevel), &kmsg.CreateACLsRequest{Creations: creations})
		if err != nil {
			t.Fatal(err)
		}
		results := resp.(*kmsg.CreateACLsResponse).Results
		if results[0].ErrorCode != kerr.InvalidRequest.Code || !strings.Contains(*results[0].ErrorMessage, want) ||
			results[1].ErrorCode != 0 || img.ACLs().Len() != 1 {
			t.Errorf("%s: got %q, %+v and %d ACLs", want, *results[0].ErrorMessage, results, img.ACLs().Len())
		}
	}
}

func TestACLRequestsBeyondALimitChangeNothing(t *testing.T) {
	img := imageAtLevel(record.MaxLevel)
	everything := kmsg.DeleteACLsRequestFilter{ResourceType: 1, ResourcePatternType: 1, Operation: 1, PermissionType: 1}
	nothing := everything
	nothing.ResourceType = 3
	for _, step := range []struct {
		req   kmsg.Request
		err   string
		count int
	}{
		{&kmsg.CreateACLsRequest{Creations: readACLs(0, 10_001)}, "excessively large", 0},
		{&kmsg.CreateACLsRequest{Creations: readACLs(0, 10_000)}, "", 10_000},
		{&kmsg.CreateACLsRequest{Creations: readACLs(9_999, 15_001)}, "ottla.acls.max is 15000", 10_000},
		{&kmsg.CreateACLsRequest{Creations: readACLs(9_999, 15_000)}, "", 15_000},
		{&kmsg.DeleteACLsRequest{Filters: []kmsg.DeleteACLsRequestFilter{everything}}, "more than 10000 acls", 15_000},
		{&kmsg.DeleteACLsRequest{Filters: slices.Repeat([]kmsg.DeleteACLsRequestFilter{nothing}, 1000)}, "too many filters", 15_000},
	} {
		next, _, err := decideACLs(img, step.req)
		if img = next; (err == nil) != (step.err == "") || !strings.Contains(fmt.Sprint(err), step.err) ||
			img.ACLs().Len() != step.count {
			t.Fatalf("got %v and %d ACLs, want %q and %d", err, img.ACLs().Len(), step.err, step.count)
		}
	}
}

func TestTheACLLimitAppliesWithoutARestart(t *testing.T) {
	alter := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeBroker,
		Configs:      []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: config.MaxACLs, Value: new("2")}},
	}}}
	img, _, err := decideACLs(imageAtLevel(record.LevelOfSecurity), alter)
	if err != nil {
		t.Fatal(err)
	}
	_, _, err = decideACLs(img, &kmsg.CreateACLsRequest{Creations: readACLs(0, 3)})
	if !strings.Contains(fmt.Sprint(err), "ottla.acls.max is 2") {
		t.Errorf("got %v", err)
	}
}
