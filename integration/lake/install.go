// Package lake installs and runs real readers of Iceberg tables: pyiceberg, DuckDB, ClickHouse and Spark. They stay
// in the user's cache directory. Python 3.14 must be installed, and for Spark also Maven and
// Debian's Java 17.
package lake

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"

	"ottla/integration/kafka"
)

// The versions of Spark and of its Iceberg library.
const (
	SparkVersion   = "4.1.4" // the newest for which Iceberg has a runtime
	IcebergVersion = "1.12.0"
)

// sparkJava matches the Java that runs Spark. The Hadoop library in SparkVersion fails on Java 25.
const sparkJava = "/usr/lib/jvm/java-17-openjdk-*"

// interpreter is the newest Python for which pyiceberg has a build. .python-version and .ci/install name it too.
const interpreter = "python3.14"

// Python returns a Python with pyiceberg, pyarrow, DuckDB, fastavro and Protobuf. DuckDB's extensions come in a
// third party's packages, and DuckDB checks their signatures.
func Python(ctx context.Context) (string, error) {
	const duckDB = "==2.0.0" // the newest for which the extensions have packages
	return install(ctx, "lake", "--only-binary=:all:", "pyiceberg[pyarrow]==0.12.0", "pyarrow==27.0.0", "pytz==2026.6",
		"duckdb"+duckDB, "duckdb-extension-iceberg"+duckDB, "duckdb-extension-avro"+duckDB,
		"duckdb-extension-httpfs"+duckDB, "fastavro==1.16.0", "protobuf==7.37.1", "grpcio-tools==1.86.1")
}

// ClickHouse returns a Python with chdb, which is ClickHouse as a library.
func ClickHouse(ctx context.Context) (string, error) {
	return install(ctx, "chdb", "--only-binary=:all:", "chdb==4.6.0", "chdb-core==26.12.0", "pyarrow==27.0.0")
}

// Spark returns a command that runs Python with args. A Spark session in it runs locally, listens only on loopback,
// and has the libraries for Iceberg, S3, Kafka and Avro. Its scratch files go into dir.
func Spark(ctx context.Context, dir string, args ...string) (*exec.Cmd, error) {
	javaHomes, _ := filepath.Glob(sparkJava) // the pattern is valid
	if len(javaHomes) == 0 {
		return nil, fmt.Errorf("no Java for Spark in %s: install openjdk-17-jre-headless", sparkJava)
	}
	python, err := install(ctx, "pyspark", "pyspark=="+SparkVersion, "pyarrow==27.0.0")
	if err != nil {
		return nil, err
	}
	libs, err := kafka.FetchArtifacts(ctx, "iceberg-"+IcebergVersion+"-spark-"+SparkVersion,
		"org.apache.iceberg:iceberg-spark-runtime-4.1_2.13:"+IcebergVersion,
		"org.apache.iceberg:iceberg-aws-bundle:"+IcebergVersion,
		"org.apache.spark:spark-sql-kafka-0-10_2.13:"+SparkVersion, "org.apache.spark:spark-avro_2.13:"+SparkVersion)
	if err != nil {
		return nil, err
	}
	cmd := Command(ctx, dir, python, args...)
	cmd.Env = append(cmd.Env, "SPARK_LOCAL_IP=127.0.0.1", "SPARK_LOCAL_HOSTNAME=127.0.0.1", "SPARK_LOCAL_DIRS="+dir,
		"PYSPARK_PYTHON="+python, "SPARK_DIST_CLASSPATH="+filepath.Join(string(libs), "*"),
		"JAVA_HOME="+javaHomes[0], "PYSPARK_SUBMIT_ARGS=--conf spark.ui.enabled=false pyspark-shell")
	return cmd, nil
}

// Command returns a command that runs in dir. It sees none of the user's credentials and settings, and its AWS
// libraries ask no metadata service.
func Command(ctx context.Context, dir, program string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir = dir
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + dir, "TMPDIR=" + dir, "TZ=UTC", "LANG=C.UTF-8",
		"AWS_EC2_METADATA_DISABLED=true", "AWS_REGION=us-east-1"}
	return cmd
}

// installing keeps parallel tests from clearing each other's environment.
var installing sync.Mutex

// install returns the Python of a virtual environment in which `pip install` has run with args.
func install(ctx context.Context, name string, args ...string) (string, error) {
	installing.Lock()
	defer installing.Unlock()
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	dir := filepath.Join(cache, "ottla-clients", name)
	python, done, want := filepath.Join(dir, "bin", "python"), filepath.Join(dir, ".done"), strings.Join(args, " ")
	if installed, err := os.ReadFile(done); err == nil && string(installed) == want {
		return python, nil
	}
	for _, command := range [][]string{
		{interpreter, "-m", "venv", "--clear", dir},
		append([]string{python, "-m", "pip", "install", "--quiet", "--no-compile"}, args...),
	} {
		if out, err := exec.CommandContext(ctx, command[0], command[1:]...).CombinedOutput(); err != nil {
			return "", fmt.Errorf("%s: %w\n%s", command, err, out)
		}
	}
	return python, os.WriteFile(done, []byte(want), 0o644)
}
