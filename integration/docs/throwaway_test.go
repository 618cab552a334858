package docs

import (
	"strings"
	"testing"
)

// throwawayShell defines start, which runs a command line of `ottla serve` from a runner that can be killed, and sets
// $brokers. ask sends a command, and gone waits until no process and no directory is left.
const throwawayShell = `mkdir tmp; export TMPDIR=$PWD/tmp KAFKA_LOG_DIRS=$PWD/real
start() {
  rm -f in out; mkfifo in out
  bash -c 'ottla serve --throwaway "$@" < in > out & echo $! > pid; wait' - "$@" & runner=$!
  exec 3> in 4< out
  read -r line <&4; echo "$line"
  brokers=$(sed 's/.*"bootstrap_servers":"\([^"]*\)".*/\1/' <<< "$line")
}
ask() { echo "$*" >&3; read -r line <&4; echo "$* $line"; }
gone() { cat <&4; until [ -z "$(ls tmp)" ]; do sleep 0.1; done; test ! -e real; }
`

func runThrowaway(t *testing.T, script string, want ...string) {
	out := newShell(t).run(t, throwawayShell+script)
	for _, text := range want {
		if !strings.Contains(out, text) {
			t.Errorf("the output lacks %q:\n%s", text, out)
		}
	}
}

func TestAThrowawayNodeEndsWithItsParent(t *testing.T) {
	runThrowaway(t, `start
echo hello | ottla produce t -b $brokers
ottla consume t --group g --count 1 -b $brokers
ottla topic delete t -b $brokers
echo "trash: $(ottla trash list -o json -b $brokers)"
kill -9 $runner; gone`, `"nodes":[{"id":1,"kafka":"127.0.0.1:`, "hello", "trash: []")
}

func TestAThrowawayClusterKillsAndRestartsItsNodes(t *testing.T) {
	runThrowaway(t, `start --nodes 3 --set num.partitions=3
echo before | ottla produce t -b $brokers
ask kill 1
echo during | ottla produce t -b $brokers
ask kill 2; ask kill 3; ask restart 1; ask restart 2; ask restart 3
ask kill 4; ask stop
ottla consume t --count 2 -b $brokers | sort | xargs
kill -9 $runner; gone`, `{"id":3,`, "before during", `kill 1 {"ok":true}`, `restart 1 {"ok":true}`,
		`restart 2 {"ok":true}`, `restart 3 {"ok":true}`,
		`{"error":"there is no node 4`, `{"error":"unknown command 'stop'`)
}

func TestTheNodesOfAThrowawayClusterCleanUpAfterItsKill(t *testing.T) {
	runThrowaway(t, `start --nodes 3; ask kill 2; kill -9 $(cat pid); gone`, `{"ok":true}`)
}

func TestAThrowawayClusterIsNotSuspendedInTheBackground(t *testing.T) {
	runThrowaway(t, `start --nodes 1; kill -TTIN $(cat pid); ask kill 1; kill -9 $runner; gone`, `{"ok":true}`)
}

func TestAThrowawayClusterInAPipelineGetsTheSignalsOfItsJob(t *testing.T) {
	runThrowaway(t, `mkfifo out; set -m
echo "kill 1" | ottla serve --throwaway --nodes 1 > out &
exec 4< out; read -r line <&4; read -r line <&4; echo "$line"
kill -TERM -- -$(jobs -p); gone`, `{"ok":true}`)
}

func TestAThrowawayNodeRefusesWhatIsReal(t *testing.T) {
	runThrowaway(t, `mkdir full; touch full/data; unset KAFKA_LOG_DIRS
echo "topics: [{name: t, replication-factor: 3}]" > three.yaml
for flags in '--data full' '--nodes 3 --data full' '--join 127.0.0.1:1' '--set log.dirs=real' '--nodes 3 --listen :0' \
  '--nodes 3 --set num.partitions=x' '--set ottla.storage.url=file:///real' '--apply three.yaml' \
  '--nodes 3 --advertise a:1' '--nodes 1 --secure --set listeners=A://:1' '--secure' '--nodes 3 --port 65534' \
  '--nodes 4' '--set broker.rack=${env:KAFKA_RACK}' '--throwaway-member 1 --data full/node'; do
  if ottla serve --throwaway $flags 2>&1; then exit 1; fi
done
test -e full/data -a -z "$(ls tmp)"`, "full is not empty", "--join cannot be used with --throwaway",
		"remove the setting log.dirs", "--listen cannot be used with --nodes", "num.partitions",
		"remove the setting ottla.storage.url", "needs more nodes", "only for the nodes that --nodes starts",
		"invalid --nodes 4: use 1 to 3", "one address for each node", "remove the setting listeners",
		"need --throwaway and --nodes", "use 1 to 65533", "ignores the variables KAFKA_*")
}

func TestAThrowawayNodeRemovesTheDirectoryOfAKilledOne(t *testing.T) {
	runThrowaway(t, `mkdir tmp/ottla-throwaway-mine
start; kill -9 $(cat pid); wait $runner; first=$(ls -d tmp/*[0-9])
cp -r $first $first.saved
start; test ! -e $first; rm -r $first.saved; second=$(ls -d tmp/*[0-9]); other=$runner
start; test -e $second
rmdir tmp/ottla-throwaway-mine; kill -9 $other $runner; gone`, "bootstrap_servers")
}

func TestARestartedThrowawayNodeIsInSync(t *testing.T) {
	runThrowaway(t, `start --nodes 3
echo before | ottla produce t -b $brokers
ask kill 3
echo during | ottla produce t -b $brokers
ask restart 3
ottla topic describe t -b ${brokers##*,} | awk 'NR == 2 { print "in sync:", NF - 9 }'
kill -9 $runner; gone`, "in sync: 3")
}
