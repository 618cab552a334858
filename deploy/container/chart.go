package main

import (
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"
)

// The Helm chart's pod template pastes these variables into settings that have a syntax of their own. Helm never
// sees the secrets behind them, so the entry point makes them safe to paste.
const (
	nodePasswordVariable    = "CHART_NODE_PASSWORD"    // OTTLA_SECRET, inside a JAAS string
	adminCredentialVariable = "CHART_ADMIN_CREDENTIAL" // OTTLA_CLIENT_PASSWORD, as fields of an initial SCRAM user
)

func quoteChartSecrets() error {
	if _, set := os.LookupEnv(nodePasswordVariable); !set {
		return nil
	}
	password := os.Getenv("OTTLA_CLIENT_PASSWORD")
	if strings.HasSuffix(password, "\n") {
		fmt.Fprintln(os.Stderr, "warning: the password in sasl.secret ends with a newline, which is part of the password")
	}
	credential, err := scramFields(password, []byte(rand.Text()))
	if err != nil {
		return fmt.Errorf("cannot use the password in sasl.secret: %w", err)
	}
	return errors.Join(
		os.Setenv(nodePasswordVariable, nodePassword(os.Getenv("OTTLA_SECRET"))),
		os.Setenv(adminCredentialVariable, credential))
}

// jaasString matches what may stand between the double quotes of a JAAS value.
var jaasString = regexp.MustCompile(`^([^"\\\r\n]|\\[^\r\n])*$`)

// nodePassword derives the password with which the nodes log in to each other. A secret that can be pasted stays as it
// is, because the pods of an earlier release use it that way during a rolling update.
func nodePassword(secret string) string {
	if secret = strings.TrimRight(secret, "\r\n"); jaasString.MatchString(secret) {
		return secret
	}
	return fmt.Sprintf("%x", sha256.Sum256([]byte(secret)))
}

// scramFields describes a SCRAM-SHA-512 password in base64 only, whatever characters it has.
func scramFields(password string, salt []byte) (string, error) {
	if password == "" {
		return "", errors.New("it is empty")
	}
	const iterations = 4096
	salted, err := pbkdf2.Key(sha512.New, password, salt, iterations, sha512.Size)
	encode := base64.StdEncoding.EncodeToString
	return fmt.Sprintf("iterations=%d,salt=%q,saltedpassword=%q", iterations, encode(salt), encode(salted)), err
}
