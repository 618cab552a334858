package config

import (
	"io/fs"
	"log/slog"
	"maps"
	"strings"
	"testing"
)

var noLog = slog.New(slog.DiscardHandler)

func readFrom(files map[string]string) func(string) ([]byte, error) {
	return func(path string) ([]byte, error) {
		if content, ok := files[path]; ok {
			return []byte(content), nil
		}
		return nil, &fs.PathError{Op: "open", Path: path, Err: fs.ErrNotExist}
	}
}

func fieldsOf(text string) map[string]string {
	out := map[string]string{}
	for _, pair := range strings.Fields(text) {
		name, value, _ := strings.Cut(pair, "=")
		out[name] = value
	}
	return out
}

func TestPropertiesFromTheEnvironment(t *testing.T) {
	read := readFrom(map[string]string{"/etc/kafka/secrets/creds": "hunter2\n"})
	for name, c := range map[string]struct{ file, environ, want string }{
		"separators": {"", "KAFKA_A_B__C___D=1 KAFKA_LOG_DIRS=/a=b PATH=/bin", "a.b_c-d=1 log.dirs=/a=b"},
		"precedence": {"node.id=1 broker.rack=file num.partitions=1 log.dirs=/file",
			"OTTLA_NODE_ID=4 KAFKA_NODE_ID=3 KAFKA_BROKER_RACK=k KAFKA_CFG_BROKER_RACK=b KAFKA_CFG_NUM_PARTITIONS=2",
			"node.id=4 broker.rack=k num.partitions=2 log.dirs=/file"},
		"ottla's own": {"", "OTTLA_DURABILITY=memory KAFKA_OTTLA_PPROF=true CLUSTER_ID=abc",
			"ottla.durability=memory ottla.pprof=true ottla.cluster.id=abc"},
		"no properties": {"", "KAFKA_HEAP_OPTS=-Xmx1g KAFKA_OPTS=-Da KAFKA_JMX_PORT=1 KAFKA_LOG4J_LOGGERS=a=b " +
			"KAFKA_VERSION=4 OTTLA_SECRET=s OTTLA_CLIENT_PASSWORD=p OTTLA_BROKERS=b CLUSTER_ID=arn:aws/x", ""},
		"for clients": {"compression.type=lz4", "KAFKA_COMPRESSION_TYPE=none OTTLA_HTTP=h:1 OTTLA_BINARY=/bin/ottla",
			"compression.type=lz4"},
		"Kubernetes": {"", "KAFKA_PORT=tcp://10.0.0.1:9092 KAFKA_SERVICE_HOST=h KAFKA_SERVICE_PORT=1 OTTLA_PORT=tcp://h:1 " +
			"KAFKA_SERVICE_PORT_TCP_CLIENT=1 KAFKA_PORT_9092_TCP=tcp://h:1 OTTLA_PORT_9092_TCP_ADDR=h KAFKA_UI_PORT=x", ""},
		"listeners from advertised": {"", "KAFKA_ADVERTISED_LISTENERS=A://a:1,B://[::1]:2 KAFKA_LISTENERS=",
			"advertised.listeners=A://a:1,B://[::1]:2 listeners=A://:1,B://:2"},
		"listeners of the file stay": {"listeners=A://h:3", "KAFKA_ADVERTISED_LISTENERS=A://a:1",
			"advertised.listeners=A://a:1 listeners=A://h:3"},
		"an empty value counts": {"ssl.endpoint.identification.algorithm=https",
			"KAFKA_SSL_ENDPOINT_IDENTIFICATION_ALGORITHM=", "ssl.endpoint.identification.algorithm="},
		"key stores": {"", "KAFKA_SSL_KEYSTORE_FILENAME=k.jks KAFKA_SSL_KEYSTORE_CREDENTIALS=creds " +
			"KAFKA_SSL_KEY_CREDENTIALS=creds KAFKA_SSL_TRUSTSTORE_FILENAME=t.jks KAFKA_SSL_TRUSTSTORE_LOCATION=/t",
			"ssl.keystore.location=/etc/kafka/secrets/k.jks ssl.keystore.password=hunter2 ssl.key.password=hunter2 " +
				"ssl.truststore.location=/t"},
		"listener names": {"listeners=SASL://:1,SASL_SSL://:2",
			"KAFKA_LISTENER_NAME_SASL_SSL_SCRAM_SHA_256_SASL_JAAS_CONFIG=a KAFKA_LISTENER_NAME_SASL_SSL_CLIENT_AUTH=b " +
				"KAFKA_LISTENER_NAME_SASL__SSL_SCRAM___SHA___512_SASL_JAAS_CONFIG=c",
			"listeners=SASL://:1,SASL_SSL://:2 listener.name.sasl_ssl.scram-sha-256.sasl.jaas.config=a " +
				"listener.name.sasl.ssl.client.auth=b listener.name.sasl_ssl.scram-sha-512.sasl.jaas.config=c"},
	} {
		if got, err := ApplyEnvironment(fieldsOf(c.file), strings.Fields(c.environ), read, noLog); err != nil ||
			!maps.Equal(got, fieldsOf(c.want)) {
			t.Errorf("%s: got %v, %v", name, got, err)
		}
	}
	_, err := ApplyEnvironment(nil, []string{"KAFKA_SSL_KEY_CREDENTIALS=hunter2", "KAFKA_ADVERTISED_LISTENERS=SSL://h:1"},
		read, noLog)
	if err == nil || !strings.Contains(err.Error(), "KAFKA_SSL_KEY_CREDENTIALS") || strings.Contains(err.Error(), "hunter2") {
		t.Errorf("a missing password file: %v", err)
	}
}

func TestReferencesToConfigProviders(t *testing.T) {
	from := Sources{
		ReadFile:  readFrom(map[string]string{"/s/p": "key=value\nnested=${env:A}\n", "/s/raw": "text"}),
		LookupEnv: func(name string) (string, bool) { return "from-env", name == "A" },
	}
	declare := func(class string) string {
		return "config.providers=p config.providers.p.class=" + providerPackage + class + "ConfigProvider "
	}
	for _, c := range []struct{ declared, written, want, failure string }{
		{written: "${file:/s/p:key}-${env:A}", want: "value-from-env"},
		{written: "${file:/s/p:nested}", want: "${env:A}"},
		{written: "${other:A}${A}", want: "${other:A}${A}"},
		{declared: declare("Directory"), written: "${p:/s:raw}", want: "text"},
		{declared: declare("File") + "config.providers.p.param.allowed.paths=/s", written: "${p:/s/p:key}", want: "value"},
		{declared: declare("File") + "config.providers.p.param.allowed.paths=/t", written: "${p:/t/../s/p:key}",
			failure: "allowed.paths"},
		{declared: declare("EnvVar") + "config.providers.p.param.allowlist.pattern=B.*", written: "${p:A}",
			failure: "allowlist.pattern"},
		{declared: declare("Vault"), written: "${p:A}", failure: "VaultConfigProvider"},
		{written: "${env:B}", failure: "is not set"},
		{written: "${file:/s/p:other}", failure: "no such key"},
		{written: "${file:/s/none:key}", failure: "does not exist"},
	} {
		r := ResolveReferences(fieldsOf(c.declared+" broker.rack="+c.written), from)
		switch err := r.Failed["broker.rack"]; {
		case c.failure == "" && (err != nil || r.Properties["broker.rack"] != c.want),
			c.failure != "" && (err == nil || !strings.Contains(err.Error(), c.failure)):
			t.Errorf("%s: got %q, %v", c.written, r.Properties["broker.rack"], err)
		}
	}
}
