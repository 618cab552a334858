//go:build clients

package docs

import (
	"path/filepath"
	"strings"
	"testing"

	"ottla/integration/kafka"
)

// securedForSnippets is a node of `ottla security init`, with listeners for certificates and for PLAIN.
const securedForSnippets = `
ottla security init --nodes localhost:9092
ottla security issue app
cp security/ca.pem .
cp security/clients/app.pem client.pem
password=$(sed -n 's/.*password="\(.*\)";/\1/p' security/admin.properties)
config=security/node-1/server.properties
sed -E -i.old -e 's#^(advertised\.)?listeners=.*#&,MUTUAL://localhost:9192,CLEAR://localhost:9292#' \
  -e 's#^listener.security.protocol.map=.*#&,MUTUAL:SSL,CLEAR:SASL_PLAINTEXT#' \
  -e 's#^super.users=.*#&;User:CN=app#' $config
cat >> $config <<END
group.initial.rebalance.delay.ms=0
listener.name.mutual.ssl.client.auth=required
listener.name.clear.sasl.enabled.mechanisms=PLAIN
listener.name.clear.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required \
  user_admin="$password";
END
ottla serve --config $config --http 127.0.0.1:9080 > node.log 2>&1 &
ottla cluster health --wait 60s -b localhost:9092 --command-config security/admin.properties
export OTTLA_CLIENT_USER=admin OTTLA_CLIENT_PASSWORD=$password
`

const openForSnippets = `
ottla serve --set group.initial.rebalance.delay.ms=0 > node.log 2>&1 &
ottla cluster health --wait 60s
`

// runSnippets takes each snippet from the console, checks that it is for $address, and runs it. Go builds in this
// module, which has franz-go.
const runSnippets = `
try() {
  curl -fsS ${password:+-u "admin:$password"} "http://127.0.0.1:9080/console/start?client=$1&via=$via" |
    /usr/bin/python3 -c 'import html, re, sys
print(html.unescape(re.search("(?s)<pre id=.snippet.*?>(.*?)</pre>", sys.stdin.read())[1]))' > "$2"
  grep -q "$address" "$2"
  echo "trying $1 at $address"
  "${@:3}" "$PWD/$2" | grep -x hello
}
gorun() { go build -C "$module" -o "$PWD/hello" "$1" && ./hello; }
try kcat hello.sh sh -e
try Java Hello.java java -XX:TieredStopAtLevel=1 -cp "$libs/*"
try Python hello.py /usr/bin/python3
try Go hello.go gorun
try Node hello.mjs node
`

func TestClientExamplesOfTheConsole(t *testing.T) {
	libs, err := kafka.Fetch(t.Context())
	must(t, err)
	module, err := filepath.Abs(root)
	must(t, err)
	for _, c := range []struct {
		name, start string
		listeners   []string
	}{
		{"open", openForSnippets, []string{"address=:9092"}},
		{"secured", securedForSnippets,
			[]string{"address=:9092", "address=:9192 via=MUTUAL", "address=:9292 via=CLEAR+PLAIN"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := newShell(t)
			s.env = append(s.env, "libs="+string(libs), "module="+module)
			s.run(t, "npm install --prefix . --no-audit --no-fund kafkajs@2.2.4")
			s.run(t, c.start+strings.Join(c.listeners, runSnippets)+runSnippets+"kill $!; wait")
		})
	}
}
