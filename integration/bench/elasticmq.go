package main

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"

	"ottla/integration/kafka"
	"ottla/integration/process"
)

const elasticMQVersion = "1.7.1"

// elasticMQConfig opens one port, and raises the limit of 1,024 connections.
const elasticMQConfig = `include classpath("application.conf")
node-address { host = %[1]q, port = %[2]s }
rest-sqs { bind-hostname = %[1]q, bind-port = %[2]s }
rest-stats { enabled = false, bind-hostname = %[1]q }
pekko.http.server { max-connections = 20000, backlog = 4096 }
`

func serveElasticMQ(ctx context.Context, dir string) (broker, error) {
	libs, err := kafka.FetchArtifacts(ctx, "elasticmq-"+elasticMQVersion,
		"org.elasticmq:elasticmq-server_2.13:"+elasticMQVersion)
	if err != nil {
		return broker{}, err
	}
	address, err := process.FreeAddress()
	if err != nil {
		return broker{}, err
	}
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return broker{}, err
	}
	file := filepath.Join(dir, "elasticmq.conf")
	if err := os.WriteFile(file, fmt.Appendf(nil, elasticMQConfig, host, port), 0o644); err != nil {
		return broker{}, err
	}
	jars := filepath.Join(string(libs), "*")
	cmd := exec.Command("java", "-Dconfig.file="+file, "-cp", jars, "org.elasticmq.server.Main")
	started, err := process.Start(ctx, cmd, address)
	return broker{Process: started, address: address, dir: dir, sqs: true}, err
}
