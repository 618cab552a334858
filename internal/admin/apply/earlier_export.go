package apply

// ottla 1.0 and earlier exported the cluster's defaults as if a person had chosen them. Such a file must not weaken
// the cluster that it is applied to.

import "strings"

const minISRConfig = "min.insync.replicas"

// withoutDefaults is the second line of an export that has no such values.
const withoutDefaults = "# It leaves out the defaults."

const keepAsChosen = "if you have chosen it, delete the file's first line"

func isEarlierExport(text string) bool {
	return strings.HasPrefix(text, exportHeader) && !strings.Contains(text, "\n"+withoutDefaults)
}

// dropExportedMinISR ignores the value that every earlier export has.
func (p *parser) dropExportedMinISR(cluster settings) {
	if s := cluster[minISRConfig]; s.value == "1" && p.inputOf(s.line).isEarlierExport {
		p.warn(s.line, "min.insync.replicas=1 is ignored, because ottla 1.0 and earlier exported that default; "+
			keepAsChosen)
		delete(cluster, minISRConfig)
	}
}

// checkExportedFactor refuses a replication factor that may only be the size of the exported cluster, where this one
// could do better. A new topic for which it makes no difference yet is left to the cluster.
func (p *planner) checkExportedFactor(t *topic) {
	const standardFactor = 3
	if t.Replicas == 0 || t.Replicas >= standardFactor {
		return
	}
	line := t.lineOf("replication-factor")
	switch live, exists := p.topics[t.Name]; {
	case !p.inputOf(line).isEarlierExport, exists && live.replicas <= t.Replicas:
	case !exists && int(t.Replicas) == len(p.brokers):
		t.Replicas = 0
	case int(t.Replicas) < len(p.brokers):
		p.failf(line, "replication-factor=%d of topic %s may be a default, which ottla 1.0 and earlier exported too; "+
			"delete this line or, %s", t.Replicas, t.Name, keepAsChosen)
	}
}
