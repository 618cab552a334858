package config

import (
	"log/slog"
	"strings"
	"testing"
)

// applyLogged returns the properties and the log of an environment. Secrets contain "hunter2".
func applyLogged(t *testing.T, file string, files map[string]string, environ ...string) (map[string]string, string) {
	t.Helper()
	var log strings.Builder
	got, err := ApplyEnvironment(fieldsOf(file), environ, readFrom(files), slog.New(slog.NewTextHandler(&log, nil)))
	if err != nil || strings.Contains(log.String(), "hunter2") {
		t.Errorf("%q: %v\n%s", environ, err, &log)
	}
	return got, log.String()
}

func TestVariablesHaveTheEscapesOfTheirImage(t *testing.T) {
	const rules, jaas, key = "ssl.principal.mapping.rules", "sasl.jaas.config", "ssl.keystore.key"
	for _, c := range []struct{ variable, property, want, warning string }{
		{`KAFKA_SSL_PRINCIPAL_MAPPING_RULES=[\\s]`, rules, `[\s]`, `INFO msg="doubled backslashes`},
		{`KAFKA_SSL_PRINCIPAL_MAPPING_RULES=[\s]`, rules, `[s]`, "rights of another principal"},
		{`KAFKA_SSL_KEY_PASSWORD=hunter2\\a`, "ssl.key.password", `hunter2\a`, `WARN msg="backslashes`},
		{`KAFKA_CFG_SSL_PRINCIPAL_MAPPING_RULES=[\\s]`, rules, `[\s]`, "backslashes"},
		{`KAFKA_CFG_SSL_PRINCIPAL_MAPPING_RULES=[\\\\s]`, rules, `[\s]`, "backslashes"},
		{`OTTLA_SSL_PRINCIPAL_MAPPING_RULES=[\\s]`, rules, `[\\s]`, ""},
		{`KAFKA_OTTLA_CLUSTER_SECRET=hunter2\n`, "ottla.cluster.secret", `hunter2\n`, ""},
		{`KAFKA_OF_AN_APPLICATION=C:\users`, "of.an.application", `C:\users`, ""},
		{`KAFKA_SUPER_USERS=User:CN=a\\, \u00e9`, SuperUsers, `User:CN=a\, é`, "backslashes"},
		{"KAFKA_SUPER_USERS=User:a;\\\r\n  User:b\n", SuperUsers, "User:a;User:b", ""},
		{"KAFKA_SUPER_USERS=User:a;\nUser:b", SuperUsers, "User:a;", "first line break"},
		{"KAFKA_SSL_PRINCIPAL_MAPPING_RULES=RULE:a/b/,\nDEFAULT", rules, "RULE:a/b/,", "first line break"},
		{"KAFKA_NUM_PARTITIONS=3\n# three", "num.partitions", "3", ""},
		{"KAFKA_NUM_PARTITIONS=3\nssl.client.auth=required", "ssl.client.auth", "required", "first line break"},
		{`KAFKA_SSL_ENDPOINT_IDENTIFICATION_ALGORITHM=""`, "ssl.endpoint.identification.algorithm", "https", "only quotes"},
		{"KAFKA_AUTHORIZER_CLASS_NAME=\n a", AuthorizerClass, "a", ""},
		{"KAFKA_LISTENERS=A://:1,\nB://:2\n,C://:3", "listeners", "A://:1,\nB://:2\n,C://:3", ""},
		{"KAFKA_SASL_JAAS_CONFIG=M required \\\n  a=\"b\";\n", jaas, `M required a="b";`, ""},
		{"KAFKA_SASL_JAAS_CONFIG=M required\n  a=\"b\";\n", jaas, "M required\na=\"b\";", ""},
		{`KAFKA_SASL_JAAS_CONFIG=M required a=\"b\";`, jaas, `M required a="b";`, "backslashes"},
		{"KAFKA_SSL_KEYSTORE_KEY=a\\n\\\nb\nc", key, "a\nb\nc", ""},
		{`KAFKA_CFG_SSL_KEYSTORE_KEY=a\\nb\nc`, key, "a\nb\nc", ""},
		{"KAFKA_SSL_KEY_PASSWORD= hunter2 \n", "ssl.key.password", "hunter2 ", ""},
		{`KAFKA_SSL_KEY_PASSWORD=hunter2\`, "ssl.key.password", "hunter2", "at the end"},
		{"KAFKA_SSL_KEY_CREDENTIALS=creds", "ssl.key.password", `hunter2\`, "backslashes"},
	} {
		got, log := applyLogged(t, "", map[string]string{secretsDir + "/creds": `hunter2\\` + "\n"}, c.variable)
		if got[c.property] != c.want || !strings.Contains(log, c.warning) || (log == "") != (c.warning == "") {
			t.Errorf("%q: got %q, want %q\n%s", c.variable, got[c.property], c.want, log)
		}
	}
	_, err := ApplyEnvironment(nil, []string{`KAFKA_SSL_KEY_PASSWORD=hunter2\user`}, readFrom(nil), noLog)
	if err == nil || !strings.Contains(err.Error(), "KAFKA_SSL_KEY_PASSWORD") || strings.Contains(err.Error(), "hunter2") {
		t.Errorf("a malformed escape: %v", err)
	}
}

func TestVariableThatOverridesASettingSaysSo(t *testing.T) {
	const warning = `WARN msg="a variable overrides a security setting" variable=`
	for _, c := range []struct{ file, environ, want string }{
		{"ottla.cluster.secret=hunter2a", "OTTLA_CLUSTER_SECRET=hunter2b", warning + "OTTLA_CLUSTER_SECRET"},
		{"authorizer.class.name=a", "KAFKA_AUTHORIZER_CLASS_NAME=", warning + "KAFKA_AUTHORIZER_CLASS_NAME"},
		{"super.users=a", "KAFKA_CFG_SUPER_USERS=b", warning + "KAFKA_CFG_SUPER_USERS"},
		{"allow.everyone.if.no.acl.found=false", "KAFKA_ALLOW_EVERYONE_IF_NO_ACL_FOUND=true", warning},
		{"listeners=SSL://:1", "KAFKA_LISTENERS=PLAINTEXT://:1", warning},
		{"ssl.client.auth=required", "KAFKA_LISTENER_NAME_A_SSL_CLIENT_AUTH=none", "setting=ssl.client.auth"},
		{"", "KAFKA_CFG_SSL_CLIENT_AUTH=required KAFKA_SSL_CLIENT_AUTH=none", "from=KAFKA_CFG_SSL_CLIENT_AUTH"},
		{"num.partitions=1", "KAFKA_NUM_PARTITIONS=2", `INFO msg="a variable overrides a setting"`},
		{"ssl.client.auth=none", "KAFKA_SSL_CLIENT_AUTH=none", ""},
	} {
		_, log := applyLogged(t, c.file, nil, strings.Fields(c.environ)...)
		if !strings.Contains(log, c.want) || (log == "") != (c.want == "") {
			t.Errorf("%s: got %s", c.environ, log)
		}
	}
}

func TestSettingsFromTheImagesOwnVariables(t *testing.T) {
	const (
		plain  = "org.apache.kafka.common.security.plain.PlainLoginModule required"
		logins = "KAFKA_CFG_LISTENERS=INTERNAL://:1,OUT://:2,C://:3 KAFKA_CFG_CONTROLLER_LISTENER_NAMES=C " +
			"KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP=INTERNAL:SASL_PLAINTEXT,OUT:SASL_PLAINTEXT,C:SASL_PLAINTEXT " +
			"KAFKA_CFG_SASL_MECHANISM_CONTROLLER_PROTOCOL=PLAIN KAFKA_CFG_SASL_MECHANISM_INTER_BROKER_PROTOCOL=SCRAM-SHA-512 "
		users   = logins + "KAFKA_CLIENT_USERS=a;b KAFKA_CLIENT_PASSWORDS_FILE=/passwords "
		nodes   = users + "KAFKA_INTER_BROKER_PASSWORD=hunter2i KAFKA_CONTROLLER_PASSWORD=hunter2c "
		withTLS = "KAFKA_CFG_LISTENERS=SSL://:1 "
		out     = "listener.name.out.plain.sasl.jaas.config"
		certs   = bitnamiOwnDir + "/certs/kafka."
	)
	files := map[string]string{
		"/passwords": "hunter2a,hunter\"2\n", certs + "keystore.jks": "", certs + "keystore.pem": "",
		certs + "keystore.key": "", secretsDir + "/k.jks": "", "/mounted/kafka_jaas.conf": "",
		"/options": "-Djava.security.auth.login.config=/mounted/kafka_jaas.conf\n",
	}
	for _, c := range []struct{ environ, property, want, logged string }{
		{nodes, out, plain + ` "user_a"="hunter2a" "user_b"="hunter\"2";`, out},
		{nodes, "listener.name.c.plain.sasl.jaas.config",
			plain + ` username="controller_user" password="hunter2c" "user_controller_user"="hunter2c";`, ""},
		{nodes, "listener.name.c.sasl.enabled.mechanisms", "PLAIN", ""},
		{nodes + "KAFKA_CFG_SASL_ENABLED_MECHANISMS=SCRAM-SHA-512 KAFKA_INTER_BROKER_USER=a", "ottla.scram.initial.users",
			`SCRAM-SHA-512=[name="a",password="hunter2i"];SCRAM-SHA-512=[name="b",password=hunter"2]`, ""},
		{users, "listener.name.c.plain.sasl.jaas.config", plain + ";", "set KAFKA_CONTROLLER_PASSWORD"},
		{logins, out, "", "set KAFKA_CLIENT_PASSWORDS"},
		{logins + "KAFKA_CFG_LISTENER_NAME_OUT_PLAIN_SASL_JAAS_CONFIG=own", "sasl.enabled.mechanisms",
			"PLAIN,SCRAM-SHA-256,SCRAM-SHA-512", ""},
		{users + "KAFKA_CFG_LISTENER_NAME_OUT_PLAIN_SASL_JAAS_CONFIG=own", out, "own", "sasl.jaas.config decides"},
		{users + "KAFKA_OPTS=-Djava.security.auth.login.config=/mounted/kafka_jaas.conf", out, "", "config decides"},
		{users + "KAFKA_OPTS=-Djava.security.auth.login.config=/missing", out,
			plain + ` "user_a"="hunter2a" "user_b"="hunter\"2";`, ""},
		{users + "KAFKA_MOUNTED_CONF_DIR=/mounted", "ottla.jaas.file", "/mounted/kafka_jaas.conf", ""},
		{"KAFKA_CLIENT_USERS=a KAFKA_CLIENT_PASSWORDS=hunter2", "ottla.scram.initial.users", "", "no listener uses SASL"},
		{nodes, "sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512", `listener=OUT users="[a b]"`},
		{nodes, "sasl.jaas.config", "", "SCRAM users only in a new cluster"},
		{nodes + "KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP=INTERNAL:SASL_PLAINTEXT,OUT:SASL_PLAINTEXT,C:PLAINTEXT",
			"listener.name.c.plain.sasl.jaas.config", "", "names=[KAFKA_CONTROLLER_PASSWORD]"},
		{logins + "KAFKA_BROKER_USER=a KAFKA_BROKER_PASSWORD=hunter2", "broker.password", "", "listener=OUT users=[a]"},
		{users + "KAFKA_BROKER_USER=c", "broker.user", "", "names=[KAFKA_BROKER_USER]"},
		{users + "KAFKA_OPTS_FILE=/options", out, "", "config decides"},
		{"ALLOW_PLAINTEXT_LISTENER=no", "listeners", "", "plaintext listeners are opened"},
		{"KAFKA_CFG_LISTENERS=PLAINTEXT://:1,CONTROLLER://:2", "controller.listener.names", "CONTROLLER", ""},
		{withTLS + "KAFKA_TLS_OUT_CLIENT_AUTH=required", "listener.name.out.ssl.client.auth", "", "is called OUT"},
		{withTLS, "ssl.client.auth", "required", "ssl.client.auth"},
		{withTLS, "ssl.truststore.location", certs + "truststore.jks", ""},
		{withTLS + "KAFKA_TLS_CLIENT_AUTH=none", "ssl.client.auth", "none", ""},
		{withTLS + "KAFKA_TLS_SSL_CLIENT_AUTH=requested", "listener.name.ssl.ssl.client.auth", "requested", ""},
		{withTLS + "KAFKA_CERTIFICATE_PASSWORD=hunter2", "ssl.keystore.password", "hunter2", ""},
		{withTLS + "KAFKA_TLS_TYPE=PEM", "ottla.ssl.key.location", certs + "keystore.key", ""},
		{withTLS + "KAFKA_TLS_CLIENT_AUTH=required KAFKA_CFG_SSL_CLIENT_AUTH=none", "ssl.client.auth", "none", "overridden"},
		{"KAFKA_LISTENERS=SSL://:1", "ssl.client.auth", "", ""},
		{"KAFKA_SSL_KEY_CREDENTIALS=hunter2", "ssl.key.password", "", "KAFKA_SSL_KEY_CREDENTIALS must name a file"},
		{"KAFKA_ADVERTISED_LISTENERS=SSL://h:1 KAFKA_SSL_KEYSTORE_FILENAME=k.jks KAFKA_SSL_KEYSTORE_LOCATION=/stale",
			"ssl.keystore.location", secretsDir + "/k.jks", "from=KAFKA_SSL_KEYSTORE_LOCATION"},
	} {
		got, log := applyLogged(t, "", files, strings.Fields(c.environ)...)
		if got[c.property] != c.want || !strings.Contains(log, c.logged) {
			t.Errorf("%s: %s is %q, want %q\n%s", c.environ, c.property, got[c.property], c.want, log)
		}
	}
	_, err := ApplyEnvironment(nil, strings.Fields(users+"KAFKA_CLIENT_USERS=a"), readFrom(files), noLog)
	if err == nil || !strings.Contains(err.Error(), "one password for each user") {
		t.Errorf("more passwords than users: %v", err)
	}
}
