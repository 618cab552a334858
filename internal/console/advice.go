package console

import (
	"net/url"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
)

// adviceRule replaces a command that a message of admin or of a broker suggests with the way to do the
// same in the console. Commands that have no rule need a terminal, and stay.
type adviceRule struct {
	// In pattern, ‹…› is a quoted command of ottla, and § captures one of its arguments.
	pattern string
	// text has the link's label in brackets. In text and target, $N is the Nth capture.
	text, target string
}

// actionRules replace the commands that change something, and those within the same sentences.
var actionRules = []adviceRule{
	{`‹user set-password›`, "“Change password” on [the Users page]", "users"},
	{`allow it with ‹acl allow PRINCIPAL § ([^"]+)›`, "[add an ACL] that allows $1 on $2", "acls/new"},
	{`allow it with ‹acl allow § § ([^"]+)›`, "[add an ACL] that allows $1 $2 on $3", "acls/new?principal=$1"},

	{`Finish with ‹cluster decommission §›, or cancel with ‹cluster drain --end \d+›`,
		"Press “Finish decommission” or “Return to service” on [its page]", "node?id=$1"},
	{`with ‹cluster drain --end §›`, "on [its page]", "node?id=$1"},
	{`run ‹cluster decommission (\d+)›`, "press “Decommission” on [the page of node $1]", "node?id=$1"},
	{`run ‹cluster decommission NODE-ID›`, "press “Decommission” under [Nodes]", "nodes"},
	{`‹cluster drain (\d+)›`, "“Drain” on [the page of node $1]", "node?id=$1"},
	{`‹cluster balance --dry-run›`, "[Plan balancing]", "balance"},
	{`‹cluster drain›`, "“Drain” under [Nodes]", "nodes"},

	{`run ‹topic alter TOPIC --replication-factor §›`, "change the replication factor to $1 under [Topics]", "topics"},
	{`‹topic trim § --partition § --before-offset OFFSET›`, "[Delete records]", "topic/trim?name=$1&partitions=$2"},
	{`‹topic trim›`, "“Delete records” under [Topics]", "topics"},
	{`run ‹topic alter § --set ([\w.]+)=§›`, "[set $2] to $3", "topic/config?name=$1&edit=$2"},
	{`run ‹config set topic/§ ([\w.]+)=§›`, "[set $2] to $3", "topic/config?name=$1&edit=$2"},
	{`run ‹config set cluster ([\w.]+)=§›`, "set $1 to $2 in [the broker configs]", "configs?q=$1&edit=$1"},
	{`‹config set cluster ([\w.]+)=§›`, "$1=$2 in [the broker configs]", "configs?q=$1&edit=$1"},
	{`run ‹config unset cluster §›`, "unset $1 in [the broker configs]", "configs?q=$1"},
	{`‹config unset cluster §›`, "Unsetting $1 in [the broker configs]", "configs?q=$1"},

	{`run ‹config set (?:group/§|'group/([^']*)') ([\w.]+)=§›`, "set $3 to $4 under [Configs]", "queue/configs?name=$1$2"},
	{`run ‹queue explain § --topic § --partition § --offset §›`, "[look up offset $4]",
		"queue/explain?name=$1&topic=$2&partition=$3&offset=$4"},
	{`run ‹queue unblock § --topic § --partition § --offset §› with --retry or --skip`,
		"press “Retry” or “Give up” for [offset $4]", "queue/explain?name=$1&topic=$2&partition=$3&offset=$4"},
	{`with ‹queue unblock›, or give all of them up with ‹queue create § --on-failure continue›`,
		"under [Find a record], or give all of them up by setting ottla.share.order.on.failure to continue under Configs",
		"queue/explain?name=$1"},
	{`See why with ‹consume \S+ -e -o json›, and send them back with ‹queue redrive §›`,
		"See why, and send them back, under [Dead letters]", "queue/dead-letters?name=$1"},
	{`‹queue create § --dead-letter-topic §› adds one`, "add one under [Dead letters]", "queue/dead-letters?name=$1"},
	{`Run ‹queue create› again to take`, "Save a change to ottla.share.filter under Configs to take", ""},
	{`‹queue explain›`, "“Find a record”", ""},
	{`--key explains one key`, "“Find a record” explains one key", ""},
	{`‹queue unblock› retries or skips it`, "it is retried or given up", ""},
	{`create it with --topic`, "create it with that topic", ""},
	{`Discard it in the console, or send the letters to another topic with --to`, "Discard it", ""},

	{`run ‹produce §›`, "press [Produce]", "topic/produce?name=$1"},
	{`run ‹topic create orders --[a-z -]+›`, "press [Create topic]", "topics/new"},
	{`as with ‹topic alter § --replication-factor §›`, "under [Replication]", "topic/replication?name=$1"},
	{`‹topic delete ([\w.][\w.-]*)›`, "“Delete” on [the page of topic $1]", "topic?name=$1"},
	{`‹topic restore § --id=[^\x60"]+›`, "“Restore” on [the Trash page]", "trash"},
	{`run ‹trash purge›`, "purge it on [the Trash page]", "trash"},
	{`run ‹quota set [^\x60"]+›`, "add a quota under [Quotas]", "quotas"},
	{`with ‹schema register›`, "under [Schemas]", "schemas"},
	{`‹schema infer §›`, "[Propose a schema]", "topic/table/infer?name=$1"},
	{`‹config set topic/§ ([\w.]+)=§›`, "$2=$3 in [the configs of topic $1]", "topic/config?name=$1&edit=$2"},
	{`‹cluster decommission NODE-ID›`, "“Decommission” under [Nodes]", "nodes"},
}

var adviceRules = slices.Concat(actionRules, pageRules)

// pageRules replace the commands that only show something, so they also hold in a read-only console.
var pageRules = []adviceRule{
	{`Run ‹cluster health›`, "Open [the health page]", "health"},
	{`‹cluster health›`, "[the health page]", "health"},
	{`‹cluster describe›`, "[the Nodes page]", "nodes"},
	{`‹topic list›`, "[the Topics page]", "topics"},
	{`‹trash list›`, "[the Trash page]", "trash"},
	{`‹group list›`, "[the Groups page]", "groups"},
	{`‹queue list›`, "[the Queues page]", "queues"},
	{`Run ‹txn list›`, "Open [the Transactions page]", "transactions"},
	{`‹txn list›`, "[the Transactions page]", "transactions"},
	{`‹user list›`, "[the Users page]", "users"},
	{`‹mirror list›`, "[the Mirrors page]", "mirrors"},
	{`‹mirror status §› shows`, "[The page of mirror $1] shows", "mirror?name=$1"},
	{`‹mirror status §›`, "[the page of mirror $1]", "mirror?name=$1"},
	{`‹acl list›`, "[the ACLs page]", "acls"},
	{`run ‹top›`, "open [the Clients page]", "clients"},
	{`‹top›`, "[the Clients page]", "clients"},
	{`‹(?:storage status|table list|backup status)›`, "[the Storage page]", "storage"},
	{`‹storage status §›`, "[the Storage page]", "storage"},
	{`‹table describe›`, "its tab “Table”", ""},
	{`‹backup list›`, "[the Backup page]", "storage/backup"},
	{`‹queue explain §›`, "[the page of queue $1]", "queue?name=$1"},
}

var advicePatterns = sync.OnceValue(func() (patterns []*regexp.Regexp) {
	const quote = "[\"'`]"
	shorthand := strings.NewReplacer("‹", quote+"ottla ", "›", quote, "§", `((?:'[^']*'|\\'|[^\s'"\x60])+)`)
	for _, rule := range adviceRules {
		patterns = append(patterns, regexp.MustCompile(shorthand.Replace(rule.pattern)))
	}
	return patterns
})

// advicePart is a piece of a message: a link, a command, or plain text.
type advicePart struct {
	Text, URL string
	Code      bool
}

// advice prepares a message for the template "advice".
func advice(message string) []advicePart { return adviceFrom(0, message) }

// readOnlyAdvice is advice for a console that has no buttons to point to.
func readOnlyAdvice(message string) []advicePart { return adviceFrom(len(actionRules), message) }

// adviceFrom applies the rules from the given one on.
func adviceFrom(rule int, message string) (parts []advicePart) {
	if rule == len(adviceRules) || !strings.Contains(message, "ottla ") && !strings.Contains(message, "--") {
		return markCommands(message)
	}
	pattern, done := advicePatterns()[rule], 0
	for _, at := range pattern.FindAllStringIndex(message, -1) {
		parts = append(parts, adviceFrom(rule+1, message[done:at[0]])...)
		parts = append(parts, adviceRules[rule].apply(pattern.FindStringSubmatch(message[at[0]:at[1]]))...)
		done = at[1]
	}
	return append(parts, adviceFrom(rule+1, message[done:])...)
}

// markCommands marks what stands between backticks.
func markCommands(message string) (parts []advicePart) {
	if strings.Count(message, "`")%2 != 0 {
		return []advicePart{{Text: message}}
	}
	for i, text := range strings.Split(message, "`") {
		parts = append(parts, advicePart{Text: text, Code: i%2 == 1})
	}
	return parts
}

func (a adviceRule) apply(captures []string) []advicePart {
	unquote := strings.NewReplacer(`'\''`, "'", "'", "") // undoes admin.ShellQuote
	capture := func(number string) string {
		n, _ := strconv.Atoi(number) // the rules have only numbers
		return unquote.Replace(captures[n])
	}
	before, rest, linked := strings.Cut(a.text, "[")
	parts := []advicePart{{Text: os.Expand(before, capture)}}
	if !linked {
		return parts
	}
	label, after, _ := strings.Cut(rest, "]")
	target := Prefix + os.Expand(a.target, func(number string) string { return url.QueryEscape(capture(number)) })
	return append(parts, advicePart{Text: os.Expand(label, capture), URL: target},
		advicePart{Text: os.Expand(after, capture)})
}
