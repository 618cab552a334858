package keystores

import (
	"strings"
	"testing"

	"ottla/log/checkpoint"
	"ottla/log/vfs"
)

func directoryWith(t *testing.T, name, content string) vfs.FS {
	fsys := vfs.NewMem()
	f, err := fsys.Create("/" + name)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if _, err := f.WriteAt([]byte(content), 0); err != nil {
		t.Fatal(err)
	}
	return fsys
}

func reopen(t *testing.T, fsys vfs.FS) *localCopy {
	c, err := openCopy(fsys, "/")
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestAnAcceptedConfigSurvivesACrashBeforeItIsApplied(t *testing.T) {
	fsys := directoryWith(t, checkpoint.MetaName, "")
	if err := reopen(t, fsys).accept(map[string]string{"name": "new"}); err != nil {
		t.Fatal(err)
	}
	c := reopen(t, fsys)
	if !c.applies("name", "new") || c.applies("name", "stale") || len(c.saved) > 0 {
		t.Errorf("accepted %v, and starts with %v", c.accepted, c.saved)
	}
	if err := c.save(nil); err != nil {
		t.Fatal(err)
	}
	if _, err := fsys.Stat("/" + checkpoint.TLSConfigsName); err == nil {
		t.Error("a change that was never committed stays in the file")
	}
}

func TestANodeThatComesBackEmptyAppliesItsConfigs(t *testing.T) {
	if !reopen(t, vfs.NewMem()).applies("name", "value") {
		t.Error("the config is ignored")
	}
}

func TestAnUnreadableCopyIsRefusedWithoutItsContent(t *testing.T) {
	for content, want := range map[string]string{
		`{"version": 2, "configs": ["sesame"]}`: "a later release",
		`{"password": "sesame"}`:                "not JSON with a version",
		`{"version": 1, "configs": {sesame`:     "not JSON with a version",
	} {
		_, err := openCopy(directoryWith(t, checkpoint.TLSConfigsName, content), "/")
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "sesame") {
			t.Errorf("%s: got %v, want %q", content, err, want)
		}
	}
}
