package handlers

import (
	"testing"

	"ottla/controller/image"
)

func TestAClientIDNamesTheLongestRackThatFits(t *testing.T) {
	brokers := []*image.Broker{{}, {Rack: new("eu-1")}, {Rack: new("eu-1-b")}, {Rack: new("eu-1a")}, {Rack: new("")}}
	for id, want := range map[string]string{
		"eu-1":                   "",
		"diskless_az=":           "",
		"diskless_az=eu-10":      "",
		"diskless_az=eu-1":       "eu-1",
		"diskless_az=eu-1,-b":    "eu-1",
		"app_diskless_az=eu-1-0": "eu-1",
		"diskless_az=eu-1-batch": "eu-1",
		"diskless_az=eu-1-b-0":   "eu-1-b",
		"app,diskless_az=eu-1a-StreamThread-1-consumer": "eu-1a",
	} {
		if got, _ := clientRack(brokers, id); got != want {
			t.Errorf("%s: rack %q, want %q", id, got, want)
		}
	}
}
