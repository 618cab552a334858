package survey

import (
	"fmt"
	"strings"
	"testing"

	"ottla/log/batch"
	"ottla/protocol/config"
)

func TestEachDifferingBrokerSettingNamesItsCommand(t *testing.T) {
	for _, c := range []struct{ there, here, want string }{
		{"auto.create.topics.enable=TRUE log.retention.hours=168 log.retention.bytes=-5", "", ""},
		{"log.cleanup.policy=delete,compact", "log.cleanup.policy=compact,delete", ""},
		{"", "num.partitions=3", ""},
		{"log.retention.hours=1", "", "`ottla config set cluster log.retention.ms=3600000`"},
		{"log.retention.ms=-1 log.retention.hours=1", "", "log.retention.ms=-1`"},
		{"message.max.bytes=5000000", "", "`ottla config set cluster message.max.bytes=5000000`"},
		{"offsets.retention.minutes=43200", "", "`ottla serve --set offsets.retention.minutes=43200`"},
	} {
		got := differingSettings(pairs(c.there), config.Values{Static: pairs(c.here)})
		if len(got) != min(len(c.want), 1) || !strings.Contains(fmt.Sprint(got), c.want) {
			t.Errorf("%s against %s: got %v, want %q", c.there, c.here, got, c.want)
		}
	}
}

func TestTheSuggestedSettingsTakeEffect(t *testing.T) {
	for _, n := range noticedSettings {
		name, layer := n.brokerNames()[0], config.StaticBroker
		if strings.Contains(howToSet(name, "1"), "config set") {
			layer = config.DynamicDefault
		}
		if why := config.NoEffect(layer, name); why != "" {
			t.Errorf("%s %s", name, why)
		}
	}
}

// message is of format 0, with neither key nor value.
const message = "\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x0e\xa7\xec\x68\x03\x00\x00\xff\xff\xff\xff\xff\xff\xff\xff"

func TestASampleShowsWhatTheConversionAdds(t *testing.T) {
	records := []byte(strings.Repeat(message, 10))
	batches, err := batch.Upconvert(records, 0)
	if err != nil {
		t.Fatal(err)
	}
	_, growth, err := checkSample(records)
	if got := float64(len(records)) * (1 + growth) / float64(len(batches)); err != nil || got < 1 || got > 1.2 {
		t.Errorf("the estimate is %.2f times the size: %v", got, err)
	}
	if _, growth, err := checkSample(batches); growth != 0 || err != nil {
		t.Errorf("batches grow by %.2f: %v", growth, err)
	}
}

func TestASampleShowsOldFormatsAndCorruption(t *testing.T) {
	b := batch.NewBuilder()
	b.Add(1, nil, []byte("value"))
	whole := string(b.Build(nil))
	longMessage := message[:11] + "\xff" + message[12:] + strings.Repeat("x", 100)
	for name, c := range map[string]struct {
		records     string
		old, faulty bool
	}{
		"batches":         {whole + whole[:65], false, false},
		"corrupt batch":   {whole + strings.Replace(whole, "value", "other", 1), false, true},
		"message":         {message + whole, true, false},
		"partial message": {message[:20], true, false},
		"after a batch":   {whole + longMessage, false, false},
		"corrupt message": {message[:25] + "\x00", true, true},
	} {
		if old, _, err := checkSample([]byte(c.records)); old != c.old || (err != nil) != c.faulty {
			t.Errorf("%s: got %t and %v", name, old, err)
		}
	}
}
