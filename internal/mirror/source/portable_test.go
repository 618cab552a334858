package source

import (
	"bytes"
	"encoding/pem"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"

	"ottla/internal/base/login"
	"ottla/internal/meta/mirror/state"
	"ottla/protocol/config"
	"ottla/protocol/memnet"
)

const (
	address   = "10.0.0.1:9092" // in a network in memory
	stores    = "../../../protocol/listener/certs/testdata/"
	withTLS   = "security.protocol=ssl|"
	withSASL  = "security.protocol=SASL_PLAINTEXT|"
	withOAuth = withSASL + "sasl.mechanism=OAUTHBEARER|"
	// endpoint is only parsed.
	endpoint = withOAuth + tokenEndpoint + "=https://idp.invalid|" + clientID + "=id|" + clientSecret + "=hunter2|"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// parse reads properties in which | ends a line, and @ is the directory of the stores.
func parse(text string) map[string]string {
	return must(config.ParseProperties(strings.NewReader(strings.NewReplacer("|", "\n", "@", stores).Replace(text))))
}

func writeFile(t *testing.T, name string, data []byte) string {
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, data, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestEveryFormOfTheStoresGivesTheSamePEM(t *testing.T) {
	ca := bytes.ReplaceAll(must(os.ReadFile(stores+"ca.pem")), []byte("\r"), nil)
	want := must(Portable(parse(withTLS + "ssl.keystore.location=@plain.pem|ssl.truststore.location=@ca.pem")))
	if len(want) != 4 || !strings.Contains(string(ca), want[inlineTrust]) {
		t.Fatalf("got %v", want)
	}
	for _, text := range []string{
		"ssl.keystore.location=@key-password.jks|ssl.keystore.password=store-secret|ssl.key.password=key-secret|" +
			"ssl.truststore.location=@trust.jks|acks=all|sasl.password=unused|other=${env:OTTLA_TEST_UNSET}",
		"ssl.keystore.location=@openssl.p12|ssl.keystore.password=store-secret|ssl.ca.location=@ca.pem",
		"ssl.certificate.location=@chain.pem|ssl.key.location=@key-aes.pem|ssl.key.password=key-secret|" +
			"ssl.ca.location=" + filepath.Dir(writeFile(t, "0123abcd.0", ca)),
		"ssl.certificate.location=@plain.pem|ssl.key.location=@plain.pem|" +
			"ssl.ca.pem=" + strings.ReplaceAll(string(ca), "\n", " "),
	} {
		if got, err := Portable(parse(withTLS + text)); err != nil || !maps.Equal(got, want) {
			t.Errorf("%s: got %v, %v", text, got, err)
		}
	}
}

func TestAnEmptySettingStillTurnsOffTheHostNameCheck(t *testing.T) {
	got := must(Portable(parse(withTLS + "ssl.endpoint.identification.algorithm=|ssl.ca.location=probe")))
	if want := parse("security.protocol=SSL|ssl.endpoint.identification.algorithm="); !maps.Equal(got, want) {
		t.Errorf("got %v", got)
	}
}

func TestPasswordsAndDelegationTokensAreKept(t *testing.T) {
	t.Setenv("OTTLA_TEST_PASSWORD", "hunter2")
	for text, delegated := range map[string]bool{
		"sasl.mechanisms=plain|sasl.username=u|sasl.password=${env:OTTLA_TEST_PASSWORD}":                         false,
		`sasl.mechanism=SCRAM-SHA-512|sasl.jaas.config=M required username=u password="hunter2" tokenauth=true;`: true,
	} {
		s := must(login.FromProperties(must(Portable(parse(withSASL + text)))))
		if s.User != "u" || s.Password != "hunter2" || s.Delegated != delegated {
			t.Errorf("%s: got %+v", text, s)
		}
	}
}

func TestOAuthNeedsNoFileOnTheBroker(t *testing.T) {
	provider := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if id, secret, _ := r.BasicAuth(); id == "id" && secret == `a"b` && r.FormValue("scope") == "kafka" {
			fmt.Fprint(w, `{"access_token": "granted", "expires_in": 3600}`)
		}
	}))
	defer provider.Close()
	for _, format := range []string{
		`sasl.jaas.config=M required clientId=id clientSecret='a"b' scope=kafka extension_pool=p1 ` +
			`ssl.truststore.location="%s";`,
		`sasl.oauthbearer.client.id=id|sasl.oauthbearer.client.secret=a"b|sasl.oauthbearer.scope=kafka|` +
			`sasl.oauthbearer.extensions=pool=p1|https.ca.location=%s`,
	} {
		ca := writeFile(t, "ca", pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: provider.Certificate().Raw}))
		portable := must(Portable(parse(withOAuth + tokenEndpoint + "=" + provider.URL + "|" + fmt.Sprintf(format, ca))))
		if err := os.Remove(ca); err != nil {
			t.Fatal(err)
		}
		cl := must(NewClient(state.Source{Brokers: []string{address}, Properties: portable}, memnet.New().Dial))
		_, first, err := cl.OptValue(kgo.SASL).([]sasl.Mechanism)[0].Authenticate(t.Context(), address)
		cl.Close()
		if !strings.Contains(string(first), "Bearer granted\x01pool=p1") {
			t.Errorf("%s: sent %q, %v", format, first, err)
		}
	}
}

func expectError(t *testing.T, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
		t.Errorf("got %v, want an error with %q and no secret", err, want)
	}
}

func TestUnusablePropertiesNameTheCause(t *testing.T) {
	for want, text := range map[string]string{
		"Kerberos":                       withSASL,
		"MSK cluster's":                  withSASL + "sasl.mechanism=AWS_MSK_IAM",
		"needs a user name":              withSASL + "sasl.mechanism=PLAIN|sasl.password=hunter2",
		"closing quote":                  withSASL + `sasl.mechanism=PLAIN|sasl.jaas.config=M required password="hunter2;`,
		"cannot resolve":                 withSASL + "sasl.password=${env:OTTLA_TEST_UNSET}",
		"Java classes":                   withOAuth + "sasl.login.callback.handler.class=com.example.Handler",
		"IAM login":                      withOAuth + "sasl.login.callback.handler.class=software.amazon.msk.Handler",
		"assertion":                      endpoint + "sasl.oauthbearer.assertion.file=@ca.pem",
		"ssl.keystore.password is wrong": withTLS + "ssl.keystore.location=@java8.p12|ssl.keystore.password=hunter2",
		"ssl.ca.location: open":          withTLS + "ssl.ca.location=@absent",
		"found PEM text":                 withTLS + "ssl.key.location=-----BEGIN hunter2",
		"verification=false":             withTLS + "enable.ssl.certificate.verification=false",
	} {
		_, err := Portable(parse(text))
		expectError(t, err, want)
	}
}

func TestABrokerReadsNothingThatARequestNames(t *testing.T) {
	for _, c := range [][2]string{
		{withTLS + "ssl.truststore.location=@ca.pem", "does not accept"},
		{withTLS + "ottla.ssl.key.location=@plain.pem", "does not accept"},
		{endpoint + "sasl.oauthbearer.assertion.file=@ca.pem", "does not accept"},
		{endpoint + `sasl.jaas.config=M required ssl.keystore.location="@plain.pem";`, "does not accept"},
		{endpoint + tokenEndpoint + "=file:@ca.pem", "https"},
		{endpoint + tokenEndpoint + "=http://idp.invalid", "https"},
		{withSASL, "the login is missing"},
	} {
		_, err := NewClient(state.Source{Brokers: []string{address}, Properties: parse(c[0])}, memnet.New().Dial)
		expectError(t, err, c[1])
	}
	t.Setenv("OTTLA_TEST_PASSWORD", "hunter2")
	const reference = "${env:OTTLA_TEST_PASSWORD}"
	s, _, err := load(parse(withSASL+"sasl.mechanism=PLAIN|sasl.username=u|sasl.password="+reference), "")
	if err != nil || s.Password != reference {
		t.Errorf("password %q, %v", s.Password, err)
	}
}

func TestTheNodeRestrictsTheTokenEndpoint(t *testing.T) {
	const allow = "-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls="
	s := state.Source{Brokers: []string{address}, Properties: parse(endpoint)}
	t.Setenv("KAFKA_OPTS", allow+"https://other.invalid")
	_, err := NewClient(s, memnet.New().Dial)
	expectError(t, err, "is not among the URLs")
	t.Setenv("KAFKA_OPTS", allow+"https://idp.invalid")
	must(NewClient(s, memnet.New().Dial)).Close()
}

func TestTheFilesOfManagedServicesParse(t *testing.T) {
	const secured, module = "security.protocol=SASL_SSL|", "|sasl.jaas.config=org.apache.kafka.common.security."
	for service, text := range map[string]string{
		"Confluent Cloud, Java": secured + "sasl.mechanism=PLAIN|client.dns.lookup=use_all_dns_ips|acks=all|" +
			"basic.auth.credentials.source=USER_INFO|basic.auth.user.info=k:s|ssl.endpoint.identification.algorithm=https" +
			module + "plain.PlainLoginModule required username='KEY' password='a+b//c=';",
		"Confluent Cloud, librdkafka": secured + "sasl.mechanisms=PLAIN|sasl.username=KEY|sasl.password=a+b/c|" +
			"session.timeout.ms=45000",
		"MSK": secured + "sasl.mechanism=SCRAM-SHA-512|ssl.truststore.location=@trust.jks" +
			module + `scram.ScramLoginModule required \|  username="u" \|  password="p";`,
		"Aiven": withTLS + "ssl.protocol=TLS|ssl.keystore.type=PKCS12|ssl.keystore.location=@openssl.p12|" +
			"ssl.keystore.password=store-secret|ssl.key.password=store-secret|ssl.truststore.type=JKS|" +
			"ssl.truststore.location=@trust.jks",
	} {
		if _, err := Portable(parse(text)); err != nil {
			t.Errorf("%s: %v", service, err)
		}
	}
}

func TestAnAddressHasNoDefault(t *testing.T) {
	for _, brokers := range [][]string{nil, {":9092"}, {"kafka"}, {"kafka:0"}, {address, "kafka:http"}} {
		_, err := NewClient(state.Source{Brokers: brokers}, memnet.New().Dial)
		expectError(t, err, "address")
	}
}
