//go:build deploy && linux

package deploy

// This file tests the verbs of the wheel and the npm package with real clients, and both packages in other runners.

import (
	"fmt"
	"testing"
)

func testWheelVerbs(t *testing.T, wheel string) {
	a := newApplication(t, wheel)
	a.run(pythonEnvironment + " ./ottla-*.whl")
	a.passes(t, "pytest test_faults.py", `= 20 passed`)
	a.passes(t, fmt.Sprintf("pytest -n %d test_many.py", workers), `= 200 passed`)

	a.write("test_marker.py", "import pytest\n@pytest.mark.ottla(secure=True)\ndef test_marker(kafka): pass\n")
	a.passes(t, "! pytest test_marker.py", `override kafka_session`)

	// This pluggy evaluates the annotations of hooks. pytest 6 cannot rewrite assertions in this Python.
	a.write("test_old.py", "def test_old(kafka, kafka_broker): assert kafka.data != kafka_broker.data\n")
	a.run("pip uninstall --quiet --yes pytest-xdist")
	a.run("pip install --quiet --only-binary :all: pytest==6.2.5 pluggy==1.5.0")
	a.passes(t, "pytest --assert=plain test_old.py", `= 1 passed`)
}

// fakeTimersTest follows a runner's header, which fakes the timers and defines test, load and advance. The package is
// loaded under fake timers. An hour on them must not end a wait, and a real timeout must. The cluster is not stopped.
const fakeTimersTest = `
test("fake timers", async () => {
  const { start } = await load();
  const starting = start();
  advance(3_600_000);
  const cluster = await starting;
  const resetting = cluster.reset();
  await Promise.resolve();
  advance(3_600_000);
  await resetting;
  const outcome = await start({ apply: "never-written", timeoutMs: 200 }).then(() => "started", String);
  if (!/in 200 ms/.test(outcome)) throw new Error(outcome);
}, 60_000);
`

func testNPMVerbs(t *testing.T, tarball string) {
	a := newApplication(t, tarball)
	a.write("package.json", "{}")
	a.run("npm install ./ottla_*.npm.tgz kafkajs@2.2.4 bun@1.5.0 jest@30.5.2 vitest@5.1.2")
	a.passes(t, "node --test faults.test.mjs", `pass 19\n`)
	a.run(fmt.Sprintf("for i in $(seq %d); do cp many.test.mjs worker$i.mjs; done", workers))
	a.passes(t, fmt.Sprintf("node --test --test-concurrency=%d worker*.mjs", workers), `pass 200\n`)

	a.run("mkfifo never-written") // so a start hangs
	const load = `const load = () => import("ottla");`
	for _, runner := range []struct{ file, header, command, summary string }{
		{"node.test.mjs", `import { mock, test } from "node:test"; mock.timers.enable();
			const advance = (ms) => mock.timers.tick(ms);` + load, "node --test", `pass 1\n`},
		{"jest.test.js", `jest.useFakeTimers(); const advance = jest.advanceTimersByTime;
			const load = () => require("ottla");`, "npx jest", `Tests: +1 passed`},
		{"vitest.test.mjs", `import { test, vi } from "vitest"; vi.useFakeTimers();
			const advance = vi.advanceTimersByTime;` + load, "npx vitest run", `Tests +1 passed`},
		{"bun.test.mjs", `import { jest, test } from "bun:test"; jest.useFakeTimers();
			const advance = (ms) => jest.advanceTimersByTime(ms);` + load, "npx bun test", ` 1 pass\n`},
	} {
		a.write(runner.file, runner.header+fakeTimersTest)
		a.passes(t, "NO_COLOR=1 DO_NOT_TRACK=1 "+runner.command+" ./"+runner.file+" 2>&1", runner.summary)
	}

	a.write("forgets.mjs", `import { start } from "ottla"; await (await start()).reset(); console.log("ends");`)
	a.passes(t, "DO_NOT_TRACK=1 npx bun forgets.mjs", `ends`)
}
