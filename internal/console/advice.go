package console

import (
	"cmp"
	"net/url"
	"slices"
	"strings"

	"ottla/internal/admin"
	"ottla/internal/base/lazy"
	"ottla/internal/base/remedy"
)

// links has the console's words for a remedy, with at most one [label](target). A command without a
// subject needs no remedy beside the message, and is its own key. Other commands need a terminal, and stay.
type links map[remedy.Action]string

// actionLinks lead to buttons, which a read-only console lacks.
var actionLinks = links{
	remedy.Allow:          "[add an ACL](acls/new?principal={name}) that allows {name} {1} on {rest}",
	remedy.Decommission:   "press “Decommission” on [the page of node {node}](node?id={node})",
	remedy.FinishOrCancel: "Press “Finish decommission” or “Return to service” on [its page](node?id={node})",
	remedy.Drain:          "“Drain” on [the page of node {node}](node?id={node})",
	remedy.EndDrain:       "on [its page](node?id={node})",
	remedy.SetConfig:      "{name}={1} in [the broker configs](configs?q={name}&edit={name})",
	remedy.SetTopicConfig: "{1}={2} in [the configs of topic {name}](topic/config?name={name}&edit={1})",
	remedy.AlterTopic:     "[set {1}](topic/config?name={name}&edit={1}) to {2}",
	remedy.SetGroupConfig: "set {1} to {2} under [Configs](queue/configs?name={name})",
	remedy.Trim:           "[Delete records](topic/trim?name={name}&partitions={1})",
	remedy.ExplainRecord:  "[look up offset {3}]" + recordTarget,
	remedy.Unblock:        "press “Retry” or “Give up” for [offset {3}]" + recordTarget,
	remedy.GiveUp:         "ottla.share.order.on.failure=continue under [Configs](queue/configs?name={name})",
	remedy.Redrive:        "See why, and send them back, under [Dead letters](queue/dead-letters?name={name})",
	remedy.AddDeadLetters: "add one under [Dead letters](queue/dead-letters?name={name})",

	"cluster drain": "“Drain” under [Nodes](nodes)", "topic trim": "“Delete records” under [Topics](topics)",
	"trash purge": "“Purge” on [the Trash page](trash)", "schema register": "[the Schemas page](schemas)",
	"queue explain": "“Find a record”", "queue explain --key": "“Find a record”",
	"queue unblock": "“Retry” or “Give up”", "user set-password": "“Change password” on [the Users page](users)",
	"cluster decommission NODE-ID":           "“Decommission” under [Nodes](nodes)",
	"config set cluster ottla.trash.ms=1d":   "ottla.trash.ms=1d in [the broker configs](configs?q=ottla.trash.ms)",
	"topic create orders --tiered --iceberg": "[Create topic](topics/new)",
	"topic create orders --iceberg":          "[Create topic](topics/new)",
}

const recordTarget = "(queue/explain?name={name}&topic={1}&partition={2}&offset={3})"

var pageLinks = links{
	remedy.ExplainQueue: "[the page of queue {name}](queue?name={name})",
	remedy.MirrorStatus: "[the page of mirror {name}](mirror?name={name})",

	"cluster health": "[the health page](health)", "cluster describe": "[the Nodes page](nodes)",
	"topic list": "[the Topics page](topics)", "trash list": "[the Trash page](trash)",
	"group list": "[the Groups page](groups)", "queue list": "[the Queues page](queues)",
	"user list": "[the Users page](users)", "txn list": "[the Transactions page](transactions)",
	"acl list": "[the ACLs page](acls)", "mirror list": "[the Mirrors page](mirrors)",
	"storage status": "[the Storage page](storage)", "backup status": "[the Storage page](storage)",
	"table list": "[the Storage page](storage)", "backup list": "[the Backup page](storage/backup)",
	"table describe": "its tab “Table”", "top": "[the Clients page](clients)",
}

// advicePart is a piece of a message: a link, a command, or plain text.
type advicePart struct {
	Text, URL string
	Code      bool
}

// quoted matches a quoted command, or else what stands between backticks.
var quoted = lazy.Regexp("[\"'`]ottla ([\\w .=-]+)[\"`]|'ottla ([a-z ]+)'|`[^`]*`")

// advise prepares a message for the template "advised". l is actionLinks, or nil in a read-only console.
func (l links) advise(text string, remedies []remedy.Remedy) (parts []advicePart) {
	for _, r := range remedies {
		before, after, found := strings.Cut(text, r.String())
		if words := cmp.Or(l[r.Action], pageLinks[r.Action]); found && words != "" {
			if strings.HasSuffix(before, ". ") { // a new sentence
				words = strings.Replace(words, "[the ", "[The ", 1)
			}
			return slices.Concat(l.advise(before, remedies), linkParts(words, r), l.advise(after, remedies))
		}
	}
	for _, m := range quoted().FindAllStringSubmatch(text, -1) {
		before, after, _ := strings.Cut(text, m[0])
		parts, text = append(parts, advicePart{Text: before}), after
		command := remedy.Action(m[1] + m[2])
		if words := cmp.Or(l[command], pageLinks[command]); words != "" {
			parts = append(parts, linkParts(words, remedy.Remedy{})...)
		} else {
			parts = append(parts, advicePart{Text: strings.Trim(m[0], "`"), Code: m[0][0] == '`'})
		}
	}
	return append(parts, advicePart{Text: text})
}

func linkParts(words string, r remedy.Remedy) []advicePart {
	before, rest, _ := strings.Cut(words, "[")
	label, rest, _ := strings.Cut(rest, "](")
	target, after, _ := strings.Cut(rest, ")")
	target = strings.TrimSuffix(r.Expand(target, url.QueryEscape), "?principal="+admin.AnyPrincipal)
	say := func(text string) string { return r.Expand(text, strings.Clone) }
	if label == "" {
		return []advicePart{{Text: say(before)}}
	}
	return []advicePart{{Text: say(before)}, {Text: say(label), URL: Prefix + target}, {Text: say(after)}}
}
