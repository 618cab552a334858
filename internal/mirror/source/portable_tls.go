package source

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"ottla/protocol/listener/certs"
)

const (
	trustFile   = "ssl.truststore.location"
	inlineTrust = "ssl.truststore.certificates"
	inlineChain = "ssl.keystore.certificate.chain"
	inlineKey   = "ssl.keystore.key"
)

func isPortableTLS(name string) bool {
	return name == inlineTrust || name == inlineChain || name == inlineKey || slices.Contains(tlsSettings, name)
}

// inlineTLS opens the stores that from names, and puts their content into to as unencrypted PEM.
func inlineTLS(to, from map[string]string) error {
	from, err := translateLibrdkafka(from)
	if err != nil {
		return err
	}
	store, err := certs.NewClient(certs.Options{Lookup: func(name string) (string, bool) {
		value, set := from[name]
		return value, set
	}})
	if err != nil {
		return err
	}
	copySettings(to, from, tlsSettings)
	for _, cert := range store.Trusted() {
		appendPEM(to, inlineTrust, "CERTIFICATE", cert.Raw)
	}
	return inlineKeys(to, store.ClientConfig("").Certificates)
}

func inlineKeys(to map[string]string, keys []tls.Certificate) error {
	for _, key := range keys {
		der, err := x509.MarshalPKCS8PrivateKey(key.PrivateKey)
		if err != nil {
			return fmt.Errorf("cannot encode the client's private key: %w", err)
		}
		appendPEM(to, inlineKey, "PRIVATE KEY", der)
		for _, cert := range key.Certificate {
			appendPEM(to, inlineChain, "CERTIFICATE", cert)
		}
	}
	return nil
}

func appendPEM(to map[string]string, name, label string, der []byte) {
	if block := string(pem.EncodeToMemory(&pem.Block{Type: label, Bytes: der})); !strings.Contains(to[name], block) {
		to[name] += block
	}
}

// translateLibrdkafka returns a copy that has librdkafka's TLS settings as package certs takes them.
func translateLibrdkafka(from map[string]string) (map[string]string, error) {
	if strings.EqualFold(from["enable.ssl.certificate.verification"], "false") {
		return nil, errors.New("enable.ssl.certificate.verification=false is not supported: name the source's " +
			"certificate or its authority in ssl.ca.location")
	}
	if from["ssl.crl.location"] != "" {
		return nil, errors.New("ssl.crl.location is not supported: a mirror checks no revocation lists")
	}
	to := maps.Clone(from)
	if to[trustFile] == to["ssl.ca.location"] { // package login has taken it for a file
		delete(to, trustFile)
	}
	for _, s := range []struct{ theirs, inline, file string }{
		{"ssl.ca", inlineTrust, trustFile},
		{"ssl.certificate", inlineChain, "ssl.keystore.location"},
		{"ssl.key", inlineKey, "ssl.keystore.location"},
	} {
		if to[s.inline] != "" || to[s.file] != "" {
			continue
		}
		text, err := readPEM(from[s.theirs+".location"])
		if err != nil {
			return nil, fmt.Errorf("%s.location: %w", s.theirs, err)
		}
		to[s.inline] = text + from[s.theirs+".pem"]
	}
	return to, nil
}

// readPEM reads a file, or the certificates in one of OpenSSL's directories, which are named by their hashes.
func readPEM(path string) (string, error) {
	const begin = "-----BEGIN "
	switch {
	case path == "" || path == "probe": // the system's authorities
		return "", nil
	case strings.Contains(path, begin): // the error of reading it could quote a key
		return "", errors.New("expected a path, found PEM text")
	}
	files, err := filepath.Glob(filepath.Join(path, "????????.[0-9]"))
	if err != nil || len(files) == 0 {
		files = []string{path}
	}
	var text strings.Builder
	for _, file := range files {
		data, err := os.ReadFile(file)
		if err != nil {
			return "", err
		}
		text.Write(data)
	}
	if !strings.Contains(text.String(), begin) {
		return "", fmt.Errorf("%s is not a PEM file", path)
	}
	return text.String(), nil
}
