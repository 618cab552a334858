package main

import "testing"

func TestPythonVersionIsInNormalForm(t *testing.T) {
	for version, want := range map[string]string{
		"1.0.0":                            "1.0.0",
		"1.0.0+20270104.abcdef0":           "1.0.0+20270104.abcdef0",
		"1.0.0-dev":                        "1.0.0.dev0",
		"1.0.0-dev+20270104.abcdef0.dirty": "1.0.0.dev0+20270104.abcdef0.dirty",
		"1.0.0-dev+20270104.0012345":       "1.0.0.dev0+20270104.12345",
		"1.0.0-dev+20270104.00abcde":       "1.0.0.dev0+20270104.00abcde",
		"1.1.0-rc.2":                       "1.1.0rc2",
		"1.1.0-Acme-3":                     "1.1.0.dev0+acme.3",
	} {
		if got := pythonVersion(version); got != want {
			t.Errorf("%s becomes %s, want %s", version, got, want)
		}
	}
}
