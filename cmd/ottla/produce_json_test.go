package main

import (
	"slices"
	"strings"
	"testing"
)

func TestProduceReadsWhatConsumeWrites(t *testing.T) {
	b := startBroker(t)
	b.ottla(t, "", "topic", "create", "from", "to", "-p", "2")
	b.produce(t, "from", oddRecords())
	lines := b.ottla(t, "", "consume", "from", "-e", "-o", "json")
	b.ottla(t, "\ufeff"+strings.ReplaceAll(lines, "\n", "\r\n")+"\r\n", "produce", "to", "--input", "json")
	if got, want := b.dump(t, "to"), b.dump(t, "from"); !slices.Equal(got, want) {
		t.Errorf("got %q\nwant %q", got, want)
	}

	for line, want := range map[string]string{
		`plain text`:                        "invalid character",
		`{"value":"a"`:                      "unexpected EOF",
		`{"key":"a"}`:                       `no field "value"`,
		`{"value":"a","vlaue":1}`:           `"vlaue" is unknown`,
		`{"value":{"n":1}}`:                 "must be null, a string",
		`{"value":{"base64":"!"}}`:          "valid base64",
		`{"value":"a","value_schema":{}}`:   "without --decode",
		`{"value":"a","timestamp":"today"}`: "timestamp",
		`{"value":"a","headers":[{}]}`:      "header has no key",
		`{"offset":0,"value":"a"}`:          "download from the console",
		`{"value":"a","partition":2}`:       "--partition -1",
	} {
		_, err := run(t.Context(), strings.NewReader(`{"value":"good"}`+"\n"+line), "produce", "to", "--input", "json",
			"-b", b.address)
		if err == nil || !strings.Contains(err.Error(), "line 2 ") || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", line, err, want)
		}
	}
	b.ottla(t, `{"value":"a","partition":2}`, "produce", "to", "--input", "json", "--partition", "-1")
	b.refuses(t, "produce to --input json -K :", "does not go with --input json")
}

func TestProduceDoesNotKeepAKeysPartitionInAWiderTopic(t *testing.T) {
	b := startBroker(t)
	b.ottla(t, "", "topic", "create", "from", "-p", "1")
	b.ottla(t, "", "topic", "create", "wide", "-p", "2")
	const line = `{"topic":"from","partition":0,"key":"k","value":"refused"}`
	_, err := run(t.Context(), strings.NewReader(line), "produce", "wide", "--input", "json", "-b", b.address)
	if err == nil || !strings.Contains(err.Error(), "line 1 comes from a topic with fewer partitions") {
		t.Errorf("got %v", err)
	}
	b.ottla(t, `{"topic":"from","partition":0,"value":"no key"}
		{"topic":"elsewhere","partition":0,"key":"k","value":"unknown source"}`, "produce", "wide", "--input", "json")
	if got := b.ottla(t, "", "consume", "wide", "-e"); got != "no key\nunknown source\n" {
		t.Errorf("the topic has %q", got)
	}
	b.ottla(t, line, "produce", "wide", "--input", "json", "--partition", "-1")
}
