package main

import (
	"io/fs"
	"strings"
	"testing"
	"testing/fstest"
)

func TestDataThatEndsWithTheContainerIsReported(t *testing.T) {
	const named = "/var/lib/docker/volumes/kafka/_data"
	anonymous := "/var/lib/docker/volumes/" + strings.Repeat("0f", 32) + "/_data"
	for _, c := range []struct {
		point, args, environ, want string
		hasData                    bool
	}{
		{},
		{point: "/data", environ: "KAFKA_LOG_DIRS=/data/a,/data/b"},
		{point: "/data", environ: "KAFKA_LOG_DIRS=/data/a,/database", want: "/database is on no volume"},
		{point: "/data", environ: "KAFKA_LOG_DIRS=/data KAFKA_CFG_LOG_DIRS=/d KAFKA_LOG_DIR=/d"},
		{point: "/data", args: "--data /d --data /data", environ: "KAFKA_LOG_DIRS=/d"},
		{point: "/data", args: "--set=log.dirs=d", want: "/var/lib/kafka/d is on no volume"},
		{point: "/data", args: "--config /server.properties", want: "/from-file is on no volume"},
		{environ: "KAFKA_LOG_DIRS=${env:DIR}"},
		{point: "/var/lib/kafka", want: "refused: the data in " + ownData},
		{point: "/var/lib/kafka", hasData: true, want: "mount that volume at " + ownData},
		{point: "/var/lib/kafka", environ: "KAFKA_LOG_DIRS=" + ownData + "/a", want: "at /var/lib/kafka,"},
		{point: "/var/lib/kafka", environ: "KAFKA_LOG_DIRS=/var/lib/kafka/logs"},
		{point: "/var/lib/kafka " + ownData},
	} {
		table := "1 0 0:1 / / rw\n2 1 8:1 " + anonymous + " " + ownData + " rw\n"
		for point := range strings.FieldsSeq(c.point) {
			table += "3 1 8:1 " + named + " " + point + " rw\n"
		}
		root := fstest.MapFS{
			"proc/self/mountinfo":      {Data: []byte(table)},
			"server.properties":        {Data: []byte("#log.dirs=/data\nlog.dirs = /from-file\r\n")},
			"var/lib/kafka/ottla-data": {Data: []byte("data"), Mode: fs.ModeSymlink},
		}
		if c.hasData {
			root[ownData[1:]+"/meta.properties"] = &fstest.MapFile{}
		}
		warnings, err := checkForDataLoss(root, "/var/lib/kafka", strings.Fields(c.args), strings.Fields(c.environ))
		got := strings.Join(warnings, "\n")
		if err != nil {
			got = "refused: " + err.Error()
		}
		if !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
