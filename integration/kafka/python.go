package kafka

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
)

const confluentKafkaVersion = "2.16.2"

// Python returns a Python whose librdkafka knows KIP-848 and share groups, which Debian's does not. It
// installs confluent-kafka from PyPI into a cached virtual environment.
func Python(ctx context.Context) (string, error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	dir := filepath.Join(cache, "ottla", "confluent-kafka-"+confluentKafkaVersion)
	python := filepath.Join(dir, "bin", "python")
	if exec.CommandContext(ctx, python, "-c", "import confluent_kafka").Run() == nil {
		return python, nil
	}
	for _, command := range [][]string{
		{"python3", "-m", "venv", "--clear", dir},
		{python, "-m", "pip", "install", "--quiet", "--only-binary", ":all:", "confluent-kafka==" + confluentKafkaVersion},
	} {
		if out, err := exec.CommandContext(ctx, command[0], command[1:]...).CombinedOutput(); err != nil {
			return "", fmt.Errorf("%s: %w\n%s", command, err, out)
		}
	}
	return python, nil
}
