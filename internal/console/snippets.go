package console

import (
	"strings"
	"text/template"
)

// snippet is a program that writes a record and reads it back. integration/docs runs each with its client.
type snippet struct {
	client string
	file   string // in templates/snippets; its dot is a connection
	run    string
}

var snippets = []snippet{
	{"kcat", "kcat.txt", "Paste this into a shell."},
	{"Java", "java.txt", "With kafka-clients and its dependencies in `libs`, run `java -cp 'libs/*' Hello.java`."},
	{"Python", "python.txt", "Run `pip install confluent-kafka`, then `python3 hello.py`."},
	{"Go", "go.txt", "Save it as `hello.go`, and run `go mod init hello && go mod tidy && go run .`"},
	{"Node", "node.txt", "Run `npm install kafkajs`, then `node hello.mjs`. For IPv6, KafkaJS needs a host name."},
}

func (s *snippet) code(c *connection) (string, error) {
	t, err := template.ParseFS(files, "templates/snippets/"+s.file)
	if err != nil {
		return "", err
	}
	if strings.ContainsAny(c.Address, `'"\`) { // it can come from the Host header, and must stay inside its quotes
		return "", badInput("The node's address is not a host name.")
	}
	var code strings.Builder
	err = t.Execute(&code, c)
	return code.String(), err
}

// ListenerLogin is how clients identify themselves to a listener.
type ListenerLogin struct {
	Mechanisms  []string // of SASL
	Certificate bool
}

// connection is one way for a client to reach this node. It has no secret: snippets read those from the environment.
type connection struct {
	Listener, Address, Protocol string
	Mechanism                   string // empty without SASL
	Certificate                 bool
}

func (c connection) label() string  { return strings.TrimSpace(c.Listener + " " + c.Mechanism) }
func (c connection) Topic() string  { return firstTopic }
func (c connection) TLS() bool      { return strings.HasSuffix(c.Protocol, "SSL") }
func (c connection) OAuth() bool    { return c.Mechanism == "OAUTHBEARER" }
func (c connection) Password() bool { return c.Mechanism != "" && !c.OAuth() }

// clientProperty has a value, or the name of the environment variable that holds it.
type clientProperty struct{ Name, Value, Variable string }

// Librdkafka returns the security settings of kcat and of Python's client.
func (c connection) Librdkafka() (all []clientProperty) {
	add := func(needed bool, name, value, variable string) {
		if needed {
			all = append(all, clientProperty{name, value, variable})
		}
	}
	add(c.Protocol != "PLAINTEXT", "security.protocol", c.Protocol, "")
	add(c.TLS(), "ssl.ca.location", "ca.pem", "")
	add(c.Certificate, "ssl.certificate.location", "client.pem", "")
	add(c.Certificate, "ssl.key.location", "client.pem", "")
	add(c.Mechanism != "", "sasl.mechanism", c.Mechanism, "")
	add(c.Password(), "sasl.username", "", "OTTLA_CLIENT_USER")
	add(c.Password(), "sasl.password", "", "OTTLA_CLIENT_PASSWORD")
	add(c.OAuth(), "sasl.oauthbearer.method", "oidc", "")
	add(c.OAuth(), "sasl.oauthbearer.token.endpoint.url", "", "OAUTH_TOKEN_URL")
	add(c.OAuth(), "sasl.oauthbearer.client.id", "", "OAUTH_CLIENT_ID")
	add(c.OAuth(), "sasl.oauthbearer.client.secret", "", "OAUTH_CLIENT_SECRET")
	return all
}
