package access

import (
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/base/tagged"
	"ottla/internal/meta/trash"
)

func (c *Conn) askTrash(request trash.Request) *kmsg.DescribeClusterResponse {
	body, err := json.Marshal(request)
	if err != nil {
		c.t.Fatal(err)
	}
	req := kmsg.NewPtrDescribeClusterRequest()
	req.UnknownTags.Set(trash.Tag, body)
	return c.Ask(1, req).(*kmsg.DescribeClusterResponse)
}

func (c *Conn) deleteOrders() {
	c.MustSucceed(5, &kmsg.DeleteTopicsRequest{TopicNames: []string{orders}, TimeoutMillis: timeoutMs})
}

func replaceStrings(v reflect.Value, from, to string) {
	switch v.Kind() {
	case reflect.String:
		if v.String() == from {
			v.SetString(to)
		}
	case reflect.Pointer:
		replaceStrings(v.Elem(), from, to)
	case reflect.Slice:
		for i := range v.Len() {
			replaceStrings(v.Index(i), from, to)
		}
	case reflect.Struct:
		for i := range v.NumField() {
			replaceStrings(v.Field(i), from, to)
		}
	}
}

func TestNoAPITellsATopicInTheTrashFromAPurgedOne(t *testing.T) {
	answers := func(purge bool) (all []string) {
		synctest.Test(t, func(t *testing.T) {
			f := newFixture(startCluster(t, 1).login(0, Admin))
			f.admin.MustSucceed(9, produceTo(orders, f.ordersID, nil))
			f.admin.deleteOrders()
			if purge {
				wantCodes(t, "purge", f.admin.askTrash(trash.Request{Action: trash.Purge, ID: f.ordersID}))
			}
			time.Sleep(time.Second)
			hidden := trash.HiddenName(f.ordersID)
			for _, c := range allCases(f) {
				for _, version := range c.versions(f.versions[c.request().Key()]) {
					req := c.request()
					replaceStrings(reflect.ValueOf(req), orders, hidden)
					resp := f.admin.Ask(version, req)
					synctest.Wait()
					shown := strings.Contains(string(resp.AppendTo(nil)), hidden)
					all = append(all, fmt.Sprintln(kmsg.NameForKey(req.Key()), c.name, version, Inspect(resp).Codes, shown))
					if c.restore != nil {
						c.restore()
					}
				}
			}
		})
		return all
	}
	purged := answers(true)
	for i, got := range answers(false) {
		if got != purged[i] {
			t.Errorf("in the trash: %spurged: %s", got, purged[i])
		}
	}
}

func TestTheTrashBelongsToThoseWhoHadTheTopic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1)
		admin, alice, bob := c.login(0, Admin), c.login(0, "alice"), c.login(0, "bob")
		id := CreateTopic(admin, orders, 1)
		admin.add(rule(allow, "alice", read, topic, orders), rule(allow, "alice", create, topic, "copy"),
			rule(allow, "bob", create, topic, "copy"))
		admin.deleteOrders()
		sees := func(user *Conn) bool {
			answer := tagged.Value(&user.askTrash(trash.Request{Action: trash.List}).UnknownTags, trash.Tag)
			return strings.Contains(string(answer), orders)
		}
		restore, denied := trash.Request{Action: trash.Restore, ID: id, As: "copy"}, kerr.TopicAuthorizationFailed
		wantCodes(t, "without Read", bob.askTrash(restore), denied)
		wantCodes(t, "without Create", alice.askTrash(trash.Request{Action: trash.Restore, ID: id}), denied)
		wantCodes(t, "without Delete", alice.askTrash(trash.Request{Action: trash.Purge, ID: id}), denied)
		if !sees(alice) || sees(bob) {
			t.Error("the list does not follow the ACLs")
		}

		newOwner := rule(allow, "bob", read, topic, orders)
		admin.add(newOwner)
		wantCodes(t, "a new owner of the name", bob.askTrash(restore), kerr.ClusterAuthorizationFailed)
		if sees(bob) || !sees(admin) {
			t.Error("the list follows the new ACLs")
		}
		admin.MustSucceed(3, deletionOf(newOwner))
		wantCodes(t, "with both rights", alice.askTrash(restore))
		events := brief(c.audited())
		if !slices.Contains(events, fmt.Sprintf("Trash restore topic %s with id %s as copy -> OK", orders, restore.ID)) {
			t.Errorf("audit events %q", events)
		}
	})
}
