package setup

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestInitRefusesBadInputAndWritesNothing(t *testing.T) {
	for want, c := range map[string]Cluster{
		"overlap":          {Nodes: []string{"a:9092", "A:9093"}, Admin: "admin"},
		"clients reach it": {Nodes: []string{"0.0.0.0"}, Admin: "admin"},
		`"a b"`:            {Nodes: []string{"a b"}, Admin: "admin"},
		"1 to 65534":       {Nodes: []string{"a:65535"}, Admin: "admin"},
		"--nodes is empty": {Admin: "admin"},
		"invalid name":     {Nodes: []string{"a"}, Admin: "x;User:*"},
		"absolute path":    {Nodes: []string{"a"}, Admin: "admin", InstallDir: "etc"},
		"same --install":   {Nodes: []string{"a:1", "a:5"}, Admin: "admin", InstallDir: "/etc/ottla"},
	} {
		d := Directory{Path: filepath.Join(t.TempDir(), "s"), Days: 1}
		if _, err := d.Init(c); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: %v, want %q", c, err, want)
		}
		if _, err := os.Stat(d.Path); err == nil {
			t.Errorf("%+v: the directory was created", c)
		}
	}
}

func TestFilesArePrivateAndNeverOverwritten(t *testing.T) {
	d, c := Directory{Path: filepath.Join(t.TempDir(), "s"), Days: 1}, Cluster{Nodes: []string{"a", "::1"}, Admin: "admin"}
	if _, err := d.Init(c); err != nil {
		t.Fatal(err)
	}
	if _, err := d.Init(c); err == nil {
		t.Error("a second init replaced the authority")
	}
	if _, err := d.IssueClient("billing"); err != nil {
		t.Fatal(err)
	}
	if _, err := d.IssueClient("billing"); err == nil {
		t.Error("a client's key was replaced")
	}
	if _, err := d.AddNode("a", ""); err == nil {
		t.Error("a node was added at another's address")
	}
	if n, err := d.AddNode("c", "/etc/ottla"); err != nil || n.ID != 3 || n.Config != "/etc/ottla/server.properties" {
		t.Errorf("added %+v: %v", n, err)
	}
	store := filepath.Join(d.nodeDir(2), storeFile)
	before, _ := os.ReadFile(store)
	if files, err := d.Renew(); err != nil || len(files) != 3 {
		t.Fatalf("renewed %q: %v", files, err)
	}
	if after, err := os.ReadFile(store); err != nil || bytes.Equal(before, after) {
		t.Errorf("the key store is as before: %v", err)
	}
	err := filepath.Walk(d.Path, func(name string, info fs.FileInfo, err error) error {
		if err == nil && info.Mode().Perm()&0o077 != 0 {
			t.Errorf("%s has the mode %v", name, info.Mode())
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}
