package authz

import (
	"testing"

	"ottla/controller/image"
	"ottla/protocol"
	"ottla/protocol/acl"
)

func TestAQueueFinishesRecordsOnlyWithTheRightsOfThoseWhoConfiguredIt(t *testing.T) {
	rule := func(user string, on protocol.ResourceType, name string, op protocol.Operation) acl.ACL {
		return acl.ACL{
			Pattern: acl.Pattern{Resource: on, Type: acl.Literal, Name: name},
			Entry:   acl.Entry{Principal: "User:" + user, Host: "*", Operation: op, Permission: acl.Allow},
		}
	}
	var (
		alter       = rule("alice", protocol.ResourceGroup, "g", protocol.OpAlterConfigs)
		read        = rule("alice", protocol.ResourceTopic, "t", protocol.OpRead)
		remove      = rule("alice", protocol.ResourceTopic, "t", protocol.OpDelete)
		anyoneReads = rule("*", protocol.ResourceTopic, "t", protocol.OpRead)
	)
	for name, c := range map[string]struct {
		owner         *protocol.Principal
		acls          []acl.ACL
		deleted, want bool
	}{
		"an owner with Read":                      {owner: &alice, acls: []acl.ACL{read}, want: true},
		"an owner with Delete":                    {owner: &alice, acls: []acl.ACL{remove}, want: true},
		"an owner with neither":                   {owner: &alice, acls: []acl.ACL{alter}},
		"a deleted owner":                         {owner: &alice, acls: []acl.ACL{read, anyoneReads}, deleted: true},
		"no owner, and only super users alter":    {acls: []acl.ACL{read}, want: true},
		"no owner, and only readers alter":        {acls: []acl.ACL{alter, read}, want: true},
		"no owner, and another user may have set": {acls: []acl.ACL{alter}},
	} {
		img := apply(image.Empty(), false, c.acls...)
		if c.owner != nil {
			img, _ = img.Apply(img.Offset()+1, 1, img.QueueOwnerRecords("g", c.owner))
		}
		if c.deleted {
			img, _ = img.Apply(img.Offset()+1, 1, img.DeletedOwnerRecords(map[string]bool{"alice": true}))
		}
		if got := New(Settings{}, func() *image.Image { return img }).MayFinish(img, "g", "t"); got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}
