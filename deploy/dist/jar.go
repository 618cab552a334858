package main

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
)

const (
	pomSource = "deploy/java/pom.xml"
	// dependencyPlugin fetches JUnit's API, which the extension is compiled against.
	dependencyPlugin = "org.apache.maven.plugins:maven-dependency-plugin:3.11.0"
)

// findJavaTools returns an error if the jars cannot be built on this machine.
func findJavaTools() error {
	_, javacErr := exec.LookPath("javac")
	_, mavenErr := exec.LookPath("mvn")
	return errors.Join(javacErr, mavenErr)
}

// compileJava returns the jar's class files. It compiles them once for all platforms.
func (r release) compileJava() ([]entry, error) {
	classes, libs := filepath.Join(r.stage, "classes"), filepath.Join(r.stage, "libs")
	if _, err := os.Stat(classes); err != nil {
		sources, err := filepath.Glob("deploy/java/ottla/*.java")
		if err != nil {
			return nil, err
		}
		for _, command := range [][]string{
			{"mvn", "-q", "-B", "-f", pomSource, dependencyPlugin + ":copy-dependencies", "-DoutputDirectory=" + libs},
			append([]string{"javac", "--release", "25", "-g", "-parameters", "-cp", libs + "/*", "-d", classes}, sources...),
		} {
			if output, err := exec.Command(command[0], command[1:]...).CombinedOutput(); err != nil {
				return nil, fmt.Errorf("%s, for the jar: %w\n%s", command[0], err, output)
			}
		}
	}
	files, err := filepath.Glob(classes + "/ottla/*.class")
	var entries []entry
	for _, file := range files {
		entries = append(entries, entry{name: "ottla/" + filepath.Base(file), source: file})
	}
	return entries, err
}

func (r release) writeJar(p platform) error {
	classes, err := r.compileJava()
	if err != nil {
		return err
	}
	pom, err := os.ReadFile(pomSource)
	if err != nil {
		return err
	}
	pom = bytes.Replace(pom, []byte("<version>0</version>"), []byte("<version>"+r.version+"</version>"), 1)
	entries := []entry{
		{name: "META-INF/MANIFEST.MF", data: []byte("Manifest-Version: 1.0\nAutomatic-Module-Name: ottla\n")},
		{name: "META-INF/maven/ottla/ottla/pom.xml", data: pom},
		r.binary("ottla/ottla-" + p.os + "-" + p.arch),
	}
	entries = append(entries, r.documents("META-INF")...)
	archive, err := zipFile(append(entries, classes...), r.time)
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(r.out, r.name(p)+".jar"), archive, 0o644)
}
