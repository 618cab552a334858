//go:build clients

package clients

import (
	"fmt"
	"maps"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"
)

// securedStep is a step that a user runs. In its arguments and output, {id1} and {hmac1} stand for the
// first delegation token that the script has created, and so on.
type securedStep struct {
	step
	user  string
	shows string // must be in ottla's output, so that two equal failures do not pass
}

func userSteps() []securedStep {
	const (
		carol   = "--entity-type users --entity-name carol "
		add     = carol + "--alter --add-config "
		remove  = carol + "--alter --delete-config "
		refused = "Authentication failed during authentication"
		done    = "Completed updating"
	)
	var steps []securedStep
	for _, s := range []struct{ name, user, args, shows string }{
		{"none", "admin", "--entity-type users --describe", ""},
		{"an unknown user", "admin", carol + "--describe", ""},
		{"add a credential", "admin", add + "SCRAM-SHA-256=[iterations=8192,password=carol-secret]", done},
		{"one credential", "admin", carol + "--describe", "SCRAM-SHA-256=iterations=8192"},
		{"log in with it", "carol", carol + "--describe", "ClusterAuthorizationException"},
		{"add another", "admin", add + "SCRAM-SHA-512=[password=other]", done},
		{"add two at once", "admin", add + "SCRAM-SHA-256=[password=a],SCRAM-SHA-512=[password=b]", "twice"},
		{"add quotas", "admin", add + "producer_byte_rate=1024,consumer_byte_rate=2048,request_percentage=200", done},
		{"credentials and quotas", "admin", carol + "--describe", "producer_byte_rate=1024"},
		{"add both kinds at once", "admin", add + "producer_byte_rate=1,SCRAM-SHA-256=[password=a]", "exit 1"},
		{"add a default quota", "admin", "--user-defaults --alter --add-config controller_mutation_rate=1000", done},
		{"the default", "admin", "--user-defaults --describe", "controller_mutation_rate"},
		{"add a client's quota", "admin", "--user carol --client app --alter --add-config producer_byte_rate=5", done},
		{"a client's quota", "admin", "--user carol --client app --describe", "producer_byte_rate=5"},
		{"add an odd name", "admin", "--user CN=dä,O=x/y* --alter --add-config SCRAM-SHA-512=[password=a]", done},
		{"add its quota", "admin", "--user CN=dä,O=x/y* --alter --add-config producer_byte_rate=7", done},
		{"all users", "admin", "--entity-type users --describe", "O=x/y*"},
		{"too few iterations", "admin", add + "SCRAM-SHA-256=[iterations=100,password=a]", "exit 1"},
		{"too many iterations", "admin", add + "SCRAM-SHA-256=[iterations=20000,password=a]", "exit 1"},
		{"an unknown mechanism", "admin", add + "SCRAM-SHA-1=[password=a]", "exit 1"},
		{"a default credential", "admin", "--user-defaults --alter --add-config SCRAM-SHA-256=[password=a]", "exit 1"},
		{"add without permission", "eve", add + "SCRAM-SHA-256=[password=a]", "ClusterAuthorizationException"},
		{"add a quota without permission", "eve", add + "producer_byte_rate=1", "ClusterAuthorizationException"},
		{"change the password", "admin", add + "SCRAM-SHA-256=[password=changed]", done},
		{"log in with the old one", "carol", carol + "--describe", refused},
		{"delete a credential", "admin", remove + "SCRAM-SHA-256", done},
		{"delete it again", "admin", remove + "SCRAM-SHA-256", "ResourceNotFoundException"},
		{"delete quotas", "admin", remove + "producer_byte_rate,consumer_byte_rate,request_percentage", done},
		{"the rest", "admin", carol + "--describe", "SCRAM-SHA-512=iterations=4096"},
		{"delete the last credential", "admin", remove + "SCRAM-SHA-512", done},
		{"delete the default quota", "admin", "--user-defaults --alter --delete-config controller_mutation_rate", done},
		{"a deleted user", "admin", carol + "--describe", ""},
	} {
		next := securedStep{step{name: "users: " + s.name, tool: configs, args: s.args, unordered: true}, s.user, s.shows}
		if s.shows == refused {
			next.only = "ExecutionException" // the client also logs each attempt
		}
		steps = append(steps, next)
	}
	return steps
}

func tokenSteps() []securedStep {
	const (
		create     = "--create --max-life-time-period "
		renew      = "--renew --hmac {hmac1} --renew-time-period "
		expire     = "--expire --hmac {hmac1} --expiry-time-period "
		notAllowed = "UnsupportedByAuthenticationException"
		refused    = "Authentication failed during authentication"
	)
	var steps []securedStep
	for _, s := range []struct{ name, user, args, shows string }{
		{"none", "admin", "--describe", "tokens : 0"},
		{"create", "alice", create + "-1 --renewer-principal User:bob", "[User:bob] NOW+0h NOW+24h NOW+168h"},
		{"the owner's", "alice", "--describe --owner-principal User:alice", "{id1} {hmac1} User:alice User:alice"},
		{"the renewer's", "bob", "--describe --owner-principal User:alice", "tokens : 1"},
		{"another user's", "eve", "--describe --owner-principal User:alice", "tokens : 0"},
		{"of the current user", "alice", "--describe", "tokens : 0"},
		{"create for another owner", "admin", create + "7200000 --owner-principal User:eve", "User:eve User:admin"},
		{"create for another without permission", "eve", create + "-1 --owner-principal User:bob", "Authorization"},
		{"create with a long life", "bob", create + "36000000000", "NOW+168h"},
		{"create with a renewer that is no user", "bob", create + "-1 --renewer-principal Group:ops", "PrincipalType"},
		{"create without a login", "anonymous", create + "-1", notAllowed},
		{"create with a certificate", "certified", create + "-1", "User:certified"},
		{"create with a token", "token", create + "-1", notAllowed},
		{"of two owners", "admin", "--describe --owner-principal User:eve --owner-principal User:bob", "tokens : 3"},
		{"describe without a login", "anonymous", "--describe", notAllowed},
		{"describe with a token", "token", "--describe", notAllowed},
		{"renew", "alice", renew + "7200000", "NOW+2h"},
		{"renewed", "alice", "--describe --owner-principal User:alice", "NOW+0h NOW+2h NOW+168h"},
		{"renew as the renewer", "bob", renew + "-1", "NOW+24h"},
		{"renew for long", "bob", renew + "36000000000", "NOW+24h"},
		{"renew beyond its life", "eve", "--renew --hmac {hmac2} --renew-time-period -1", "NOW+2h"},
		{"renew as the requester", "admin", "--renew --hmac {hmac2} --renew-time-period 3600000", "OwnerMismatch"},
		{"renew as another user", "eve", renew + "-1", "OwnerMismatch"},
		{"renew as a super user", "admin", renew + "-1", "OwnerMismatch"},
		{"renew with a token", "token", renew + "-1", notAllowed},
		{"renew an unknown one", "alice", "--renew --hmac AAAA --renew-time-period -1", "NotFound"},
		{"expire as another user", "eve", expire + "-1", "OwnerMismatch"},
		{"expire with a token", "token", expire + "-1", notAllowed},
		{"expire later", "bob", expire + "10800000", "NOW+3h"},
		{"expire beyond its life", "bob", expire + "36000000000", "NOW+168h"},
		{"expire", "alice", expire + "-1", "NOW+0h"},
		{"expire again", "alice", expire + "-1", "NotFound"},
		{"log in with an expired one", "token", "--describe", refused},
		{"the rest", "admin", "--describe --owner-principal User:alice --owner-principal User:eve", "tokens : 1"},
	} {
		next := securedStep{step{
			name: "tokens: " + s.name, tool: "org.apache.kafka.tools.DelegationTokenCommand", args: s.args, unordered: true,
		}, s.user, s.shows}
		if s.shows == refused {
			next.only = "ExecutionException" // the client also logs each attempt
		}
		steps = append(steps, next)
	}
	return steps
}

// securityVersionSteps compare the advertised versions of the APIs of logins and client metrics.
func securityVersionSteps() (steps []securedStep) {
	for _, api := range []string{"Sasl", "ScramCredentials", "DelegationToken", "Telemetry"} {
		shows := "usable"
		if api == "Telemetry" { // Kafka has no metrics receiver, and ottla no subscription yet
			shows = "UNSUPPORTED"
		}
		steps = append(steps, securedStep{step{name: "versions: " + api, tool: versions, only: api}, "eve", shows})
	}
	return steps
}

func (p *securedPair) toolsSayTheSame(t *testing.T, steps []securedStep) {
	theirs, ours := p.transcript(t, p.peer, steps), p.transcript(t, p.own, steps)
	var names []string
	var all []step
	for _, s := range steps {
		names, all = append(names, s.name), append(all, s.step)
		if !strings.Contains(ours[s.name], s.shows) {
			t.Errorf("%q lacks %q:\n%s", s.name, s.shows, ours[s.name])
		}
	}
	judge(t, names, theirs, ours, readDifferences(t, "testdata/secured_differences.txt"))
	if *rawMinutes != "" {
		writeTranscript(t, filepath.Join(*rawMinutes, path.Base(t.Name())+".txt"), all, theirs)
	}
}

var (
	createdToken = regexp.MustCompile(`(?s)Created delegation token.*MAXDATE\s+(\S+) +(\S+)`)
	tokenDate    = regexp.MustCompile(`\d{4}-\d\d-\d\dT\d\d:\d\d`)

	// Apache Kafka lists a user's credentials in the order of a hash table.
	swappedMechanisms = regexp.MustCompile(`(SCRAM-SHA-512=iterations=\d+), (SCRAM-SHA-256=iterations=\d+)`)
)

// transcript is the function of that name for steps that use tokens which earlier steps have printed.
func (p *securedPair) transcript(t *testing.T, b *securedBroker, steps []securedStep) map[string]string {
	p.jvm.t, p.jvm.nodes = t, nodes{b.broker}
	out, tokens := map[string]string{}, map[string]string{}
	for _, s := range steps {
		c := toolLogin(s.user, tokens)
		file := writeClientFile(t, p.jvm.dir, s.user, p.java(b, c))
		s.args = fmt.Sprintf("--bootstrap-server %s --command-config %s %s", b.listeners[c.listener], file, s.args)
		for name, value := range tokens {
			s.args = strings.ReplaceAll(s.args, name, value)
		}
		said := p.jvm.read(s.step)
		b.catchUp(t)
		if m := createdToken.FindStringSubmatch(said); m != nil {
			n := len(tokens)/2 + 1
			maps.Copy(tokens, map[string]string{fmt.Sprintf("{id%d}", n): m[1], fmt.Sprintf("{hmac%d}", n): m[2]})
		}
		for name, value := range tokens {
			said = strings.ReplaceAll(said, value, name)
		}
		said = tokenDate.ReplaceAllStringFunc(said, func(date string) string {
			at, err := time.ParseInLocation("2006-01-02T15:04", date, time.Local)
			need(t, err)
			return fmt.Sprintf("NOW+%dh", (at.Unix()-time.Now().Unix()+1800)/3600)
		})
		said = swappedMechanisms.ReplaceAllString(said, "$2, $1")
		out[s.name] = s.arrange(p.jvm.nodes.normalise(said))
	}
	return out
}

func toolLogin(user string, tokens map[string]string) credentials {
	switch user {
	case "anonymous":
		return credentials{listener: "PLAINTEXT"}
	case "certified":
		return credentials{listener: "SSL"}
	case "carol":
		return passwordLogin("SASL_PLAINTEXT", "SCRAM-SHA-256", user)
	case "token":
		return credentials{
			listener: "SASL_PLAINTEXT", mechanism: "SCRAM-SHA-512", delegated: true,
			user: tokens["{id1}"], password: tokens["{hmac1}"],
		}
	}
	return passwordLogin("SASL_PLAINTEXT", "PLAIN", user)
}
