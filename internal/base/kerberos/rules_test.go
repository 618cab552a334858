package kerberos

import (
	"os"
	"strings"
	"testing"
	"time"
)

func TestRulesNameTheUser(t *testing.T) {
	for _, c := range []struct{ rules, principal, user, cause string }{
		{"DEFAULT", "alice/host@R", "alice", ""},
		{"DEFAULT", "alice@S", "", "no rule"},
		{"DEFAULT", "a/b/c@R", "", "neither"},
		{`RULE:[1:$1@$0](.*@S)s/@.*//,DEFAULT`, "alice@S", "alice", ""},
		{`RULE:[1:$1@$0](x|.*@S)s/@.*//`, "alice@S.OTHER", "", "no rule"},
		{`RULE:[2:$2]/U,RULE:[1:$1]/L`, "Alice@S", "alice", ""},
		{`RULE:[2:$1@$0](nn@R)s/.*/hdfs/`, "nn/host@R", "hdfs", ""},
		{`RULE:[1:$1]s/(a)/$1x/g/U`, "anna@R", "AXNNAX", ""},
		{`RULE:[1:$1]/L`, "ADMİN@R", "", "another user"},
		{`RULE:[1:$1]/L`, "\u212aafka@R", "", "another user"},
		{`RULE:[1:$1]/U`, "admın@R", "", "another user"},
		{`RULE:[1:$1]/U`, "rené@R", "RENÉ", ""},
		{`RULE:[1:$1]/L`, "m\xfcller@R", "", "not UTF-8"},
		{`RULE:[1:$1]`, "$0@R", "$0", ""},
		{`RULE:[1:$1@$0],DEFAULT`, "alice@R", "", "must not"},
		{`RULE:[1:$2]`, "", "", "only $0 to $1"},
		{`RULE:[1:$1]s/.*/x/g`, "", "", "empty string"},
		{`RULE:[1:$1]([a[b]])`, "", "", "nested"},
		{`RULE:[1:$1](?:a)`, "", "", "repetition"},
		{`default`, "", "", "expected DEFAULT"},
	} {
		var user string
		rules, err := ParseRules(strings.Split(c.rules, ","), "R")
		if name, realm, _ := strings.Cut(c.principal, "@"); err == nil {
			user, err = rules.User(Principal{strings.Split(name, "/"), realm})
		}
		expect(t, err, c.cause)
		if user != c.user {
			t.Errorf("%s turns %s into %q, want %q", c.rules, c.principal, user, c.user)
		}
	}
}

func TestTheFirstValueInKrb5ConfCounts(t *testing.T) {
	t.Chdir(t.TempDir())
	expect(t, os.Mkdir("d", 0o700), "")
	for name, text := range map[string]string{
		"main":     "includedir d\n[libdefaults]\n default_realm = LATE\n R = {\n clockskew = 1\n }\n clockskew = 60\n",
		"d/a.old":  "[libdefaults]\ndefault_realm = OLD",
		"d/b.conf": "[other]\ndefault_realm = OTHER\n[libdefaults]\r\n# default_realm = X\r\ndefault_realm=R\r\n",
		"loop":     "include loop",
	} {
		expect(t, os.WriteFile(name, []byte(text), 0o600), "")
	}
	if got := must(ReadConfig("main")); got != (Config{"R", time.Minute}) {
		t.Errorf("got %v", got)
	}
	for name, want := range map[string]string{"loop": "includes itself", "missing": "cannot read"} {
		_, err := ReadConfig(name)
		expect(t, err, want)
	}
}
