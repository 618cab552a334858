package main

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"ottla/internal/admin/storageadmin"
)

func TestOperatorsSeeDisklessTopicsAndTheCostsOfThoseTheyMayDescribe(t *testing.T) {
	t.Parallel()
	b, n := startSecuredNode(t, nil, "127.0.0.1:0")
	b.admin("topic create clicks --diskless")
	b.admin("topic create payroll")
	writer := newQueueUser(b, "writer", "write topic/clicks", "write topic/payroll")
	for _, topic := range []string{"clicks", "payroll"} {
		args := b.as(writer.name, writer.password, "produce "+topic)
		if _, err := run(t.Context(), strings.NewReader("a\n"), args...); err != nil {
			t.Fatal(err)
		}
	}
	b.admin("storage flush")
	writer.sees(n, "storage", "", 403, "")

	u := newQueueUser(b, "operator", "describe cluster", "describe,describe-configs topic/clicks")
	u.says("topic describe clicks -o json", `"diskless": true`)
	u.says("storage status", "LAG includes diskless records")
	for _, page := range []string{"topics", "topic?name=clicks"} {
		u.sees(n, page, "", 200, ">Diskless</span>")
	}
	if strings.Contains(b.must(b.as(u.name, u.password, "storage status -o json")...), "payroll") {
		t.Error("the costs name a topic that the user may not describe")
	}
	u.allow("describe,describe-configs topic/payroll")
	u.says("storage status -o json", "payroll")
}

func TestCostsAreEstimatedBeforeAStoreIsUsed(t *testing.T) {
	t.Parallel()
	b := startBroker(t)
	b.prints(t, "topic create plain")
	b.prints(t, "storage status", "uses no object store", "once producers write")
	b.ottla(t, "a\n", "produce", "plain")
	b.prints(t, "storage status", "--storage URL", "WITH DISKLESS", "plain", "set broker.rack")
	b.prints(t, "storage status plain", "topic plain is not tiered", "--storage URL", "WITH DISKLESS")
	b.prints(t, "storage status -o json", "uses no object store", `"diskless_usd"`)
	b.failsWith(t, "storage status absent", "the topic does not exist")
	if _, err := os.Stat(filepath.Join(b.data, "ottla.objects")); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the estimate has touched the default store: %v", err)
	}

	b.prints(t, "storage check")
	b.prints(t, "storage status plain", "topic plain is not tiered")
	b.prints(t, "storage status -o json", `"unused": []`)
}

func TestCostsWithoutAStoreNeedTheSameRights(t *testing.T) {
	t.Parallel()
	b, n := startSecuredNode(t, nil, "127.0.0.1:0")
	b.admin("topic create payroll")
	writer := newQueueUser(b, "writer", "write,describe-configs topic/payroll")
	operator := newQueueUser(b, "operator", "describe cluster")
	if _, err := run(t.Context(), strings.NewReader("a\n"),
		b.as(writer.name, writer.password, "produce payroll")...); err != nil {
		t.Fatal(err)
	}
	for name, password := range map[string]string{writer.name: writer.password, operator.name: operator.password} {
		_, err := run(t.Context(), nil, b.as(name, password, "storage status payroll")...)
		if err == nil || !strings.Contains(err.Error(), "allow "+name) {
			t.Errorf("%s is not denied: %v", name, err)
		}
	}
	writer.sees(n, "storage", "", 403, "")
	writer.sees(n, "topic/table?name=payroll", "", 200, "No table")
	if strings.Contains(b.must(b.as(operator.name, operator.password, "storage status")...), "payroll") {
		t.Error("the costs name a topic that the user may not describe")
	}
	operator.allow("describe,describe-configs topic/payroll")
	operator.says("storage status", "WITH DISKLESS")
	if strings.Contains(operator.sees(n, "storage", "", 200, "No object store in use"), "With diskless") {
		t.Error("the console has prices for a directory")
	}
	operator.sees(n, "topic/config?name=payroll", "", 200, "edit=diskless.enable")
}

func TestOnlyABucketHasAPrice(t *testing.T) {
	for url, priced := range map[string]bool{"s3://bucket": true, "file:///objects": false} {
		s := &storageadmin.StorageStatus{Brokers: make([]storageadmin.StorageBroker, 1)}
		s.Brokers[0].URL = url
		var text strings.Builder
		c := new(cobra.Command)
		c.SetOut(&text)
		if err := printStorageStatus(c, new(output), s); err != nil || strings.Contains(text.String(), "$") != priced {
			t.Errorf("%s: %v\n%s", url, err, &text)
		}
	}
}
