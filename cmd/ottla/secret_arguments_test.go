package main

import (
	"strings"
	"testing"
)

func TestNoCommandTakesASecretAsAnArgument(t *testing.T) {
	t.Parallel()
	for _, command := range []string{
		"serve --check --set ssl.keystore.password=hush",
		"serve --check --set listener.name.a.plain.sasl.jaas.config=password=hush",
		"serve --throwaway --nodes=9 --set ssl.keystore.password=hush",
		"serve --check --storage s3://key:hush@bucket",
		"config set broker/1 listener.name.a.ssl.key.password=hush",
		"queue create q --config ottla.push.secret=hush",
		"queue create q --push http://a:hush@127.0.0.1:1",
		"schema list --registry http://a:hush@127.0.0.1:1",
		"schema import --from http://127.0.0.1:1/?token=hush",
	} {
		_, err := run(t.Context(), nil, strings.Fields(command)...)
		if err == nil || !strings.Contains(err.Error(), "${env:VARIABLE}") || strings.Contains(err.Error(), "hush") {
			t.Errorf("%s: %v", command, err)
		}
	}
}

func TestAReferenceStandsForASecretArgument(t *testing.T) {
	t.Setenv("SIGNING", "whsec_"+strings.Repeat("A", 32))
	b := startBroker(t)
	b.says(t, "", "config set group/q ottla.push.secret=${env:SIGNING}") // the broker checks the value's form
	b.refuses(t, "config set group/q ottla.push.secret=${env:NO_SUCH_VARIABLE}", "the environment variable is not set")
	out, err := run(t.Context(), nil, "serve", "--check", "--set", "ottla.cluster.secret=${env:SIGNING}")
	if err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
