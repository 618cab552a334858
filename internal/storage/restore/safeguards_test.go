package restore

import (
	"maps"
	"strings"
	"testing"

	"ottla/controller/record"
	"ottla/internal/storage/catalog"
	"ottla/internal/storage/journal"
	"ottla/internal/storage/safeguard"
	"ottla/log/vfs"
	"ottla/protocol"
	"ottla/protocol/config"
	"ottla/protocol/listener"
)

type settings = map[string]string

// defaults are the safeguards of a node without settings.
var defaults = safeguard.Of(nil, nil)

// journalAs journals the brokers 2, 3 and so on, each with its static settings.
func (c *lostCluster) journalAs(brokers ...settings) {
	for n, static := range brokers {
		check(c.t, c.newJournal(protocol.BrokerID(2+n), journal.Security{}, static).Flush(c.t.Context()))
	}
}

func TestARestoredClusterKeepsWhatAnyOldBrokerKept(t *testing.T) {
	for name, test := range map[string]struct {
		brokers []settings
		dynamic []*record.Record
		want    settings
	}{
		"defaults": {[]settings{{}, {}}, nil, settings{}},
		"shorter":  {[]settings{{"log.retention.hours": "1", "log.retention.bytes": "5"}}, nil, settings{}},
		"hours":    {[]settings{{"log.retention.hours": "1000"}, {}}, nil, settings{"log.retention.ms": "3600000000"}},
		"unlimited": {[]settings{{"log.retention.hours": "1000"}, {"log.retention.minutes": "-1"}}, nil,
			settings{"log.retention.ms": "-1"}},
		"policies that differ": {[]settings{{"log.cleanup.policy": "compact"}, {}}, nil,
			settings{"log.cleanup.policy": ""}},
		"compaction": {[]settings{{"log.cleanup.policy": "compact", "log.cleaner.min.compaction.lag.ms": "5"}}, nil,
			settings{"log.cleanup.policy": "compact", "log.cleaner.min.compaction.lag.ms": "5"}},
		"overridden by the cluster": {[]settings{{"log.retention.ms": "-1"}},
			[]*record.Record{setting(config.Broker, "", "log.retention.ms", "5")}, settings{}},
		"single brokers": {[]settings{{}, {}}, []*record.Record{
			setting(config.Broker, "2", "log.retention.ms", "5"), setting(config.Broker, "3", "log.retention.ms", "-1"),
		}, settings{"log.retention.ms": "-1"}},
	} {
		withCluster(t, func(t *testing.T, c *lostCluster) {
			c.apply(test.dynamic...)
			c.journalAs(test.brokers...)
			disk := vfs.NewMem()
			if got := restore(t, c.options(disk)).InheritedConfigs; !maps.Equal(got, test.want) {
				t.Errorf("%s: inherited %v", name, got)
			}
			img := readDirectory(t, disk).img
			v := config.Values{DynamicDefault: img.Config(config.Broker, ""), DynamicBroker: img.Config(config.Broker, "2")}
			for key, want := range test.want {
				if v.String(key) != want || !v.IsSet(key) {
					t.Errorf("%s: %s is %q", name, key, v.String(key))
				}
			}
			check(t, CheckStart(disk, dataDir, "s3://bucket/prefix", journal.Security{}, defaults))
		})
	}
}

func TestAJournalWithoutSettingsKeepsAllRecords(t *testing.T) {
	withCluster(t, func(t *testing.T, c *lostCluster) {
		c.apply(record.Of(&record.FeatureLevel{Name: record.Feature, Level: int32(record.LevelOfCustody) - 1}))
		c.flush()
		r := restore(t, c.options(vfs.NewMem()))
		if r.InheritedConfigs["log.retention.ms"] != "-1" || !strings.Contains(r.Warnings[0], "config unset cluster") {
			t.Errorf("%+v", r)
		}
	})
}

func TestARestoredNodeRefusesLaxerSettings(t *testing.T) {
	old := settings{
		config.AuthorizerClass: config.StandardAuthorizer, config.SuperUsers: "User:a;User:b", "ottla.sqs": "off",
		"offsets.retention.minutes": "99999", "delete.topic.enable": "false", "ssl.client.auth": "required",
		"ssl.principal.mapping.rules": "RULE:^CN=(.*)$/$1/",
	}
	tls := []listener.Listener{{Route: listener.Route{Name: "SSL", Protocol: listener.SSL}}}
	withCluster(t, func(t *testing.T, c *lostCluster) {
		maps.Copy(c.journal.Settings(), safeguard.Of(old, tls))
		c.flush()
		o := c.options(vfs.NewMem())
		want := settings{"offsets.retention.minutes": "99999", "delete.topic.enable": "false", "ottla.sqs": "off"}
		if got := restore(t, o).RequiredSettings; !maps.Equal(got, want) {
			t.Errorf("required %v", got)
		}
		for change, refusal := range map[string]string{
			"super.users=User:b": "", "offsets.retention.minutes=999999": "", "log.retention.ms=-1": "",
			"super.users=User:c": "super.users", "allow.everyone.if.no.acl.found=true": "allow.everyone",
			"ottla.sqs=auto": "ottla.sqs", "offsets.retention.minutes=5": "offsets.retention.minutes",
			"delete.topic.enable=true": "delete.topic.enable", "log.retention.hours=1": "log.retention.ms",
			"listener.name.ssl.ssl.client.auth=requested": "without a login",
			"ssl.principal.mapping.rules=DEFAULT":         "mapping.rules",
		} {
			static := maps.Clone(old)
			name, value, _ := strings.Cut(change, "=")
			static[name] = value
			err := CheckStart(o.FS, dataDir, o.URL, journal.Security{}, safeguard.Of(static, tls))
			if (err == nil) != (refusal == "") || err != nil && !strings.Contains(err.Error(), refusal) {
				t.Errorf("%s: %v", change, err)
			}
		}
	})
}

func TestAJournalWithoutSettingsKeepsCompactedTopics(t *testing.T) {
	withCluster(t, func(t *testing.T, c *lostCluster) {
		c.apply(setting(config.Topic, "tiered", "retention.ms", "5"))
		id := protocol.TopicIDPartition{ID: topicIDs["tiered"]}
		p := newPlan(c.options(vfs.NewMem()), 2, nil)
		p.image, p.safeguards.accepted = c.img, map[string][]string{}
		p.metadata = &journal.Metadata{Image: c.img}
		p.partitions[id] = Partition{Topic: "tiered", End: 100}
		p.keepAllInDoubt()
		if len(p.report.InheritedConfigs)+len(p.report.RequiredSettings) > 0 {
			t.Errorf("without a sign of other settings: %+v", p.report)
		}
		p.entries[id] = catalog.Entry{Cleaned: 100}
		p.keepAllInDoubt()
		if !maps.Equal(p.report.InheritedConfigs, settings{"log.cleanup.policy": ""}) ||
			len(p.report.RequiredSettings) > 0 {
			t.Errorf("%+v", p.report)
		}
	})
}

func TestARefusedStartNamesAllThatDeletingTheFileWouldAccept(t *testing.T) {
	r := requirements{Storage: "s3://b/p", Authorizer: true, Safeguards: map[string][]string{"ottla.sqs": {"off"}}}
	if unmet := r.unmet("", journal.Security{}, defaults); len(unmet) != 3 {
		t.Errorf("%q", unmet)
	}
}
