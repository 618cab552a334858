"""Throwaway Kafka clusters for tests. Each one is a process of `ottla serve --throwaway`."""

import contextlib
import json
import os
import queue
import re
import subprocess
import sys
import threading
from collections import deque
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import IO, Any, Self

__all__ = ["BINARY", "Cluster", "Node", "OttlaError"]

# Such a KEY=VALUE goes through the environment, because the binary refuses a secret among its arguments.
_MAY_BE_SECRET = re.compile(r"^[^=]*(password|passphrase|secret|token|credentials?|key|jaas\.config|users)=|://.*[@?]")

BINARY = Path(__file__).with_name("ottla")
"""The ottla binary inside this package."""


class OttlaError(RuntimeError):
    """The cluster did not start, refused a command, or did not answer in time."""


@dataclass(frozen=True)
class Node:
    """A node's id and its addresses as HOST:PORT, which a restart keeps."""

    id: int
    kafka: str
    http: str


class Cluster:
    """A running cluster. It ends with close(), with a `with` block, or with this process."""

    def __init__(
        self,
        nodes: int = 1,
        *,
        settings: Mapping[str, str | int] | None = None,
        apply: str | os.PathLike[str] | None = None,
        timeout: float = 60,
    ) -> None:
        """Start the nodes, and wait until they serve clients.

        `settings` are broker settings, and `apply` is a file for `ottla apply`. `timeout` limits the
        start and each later call, in seconds.
        """
        command = [str(BINARY), "serve", "--throwaway", f"--nodes={nodes}"]
        environment = dict(os.environ)
        for number, (key, value) in enumerate((settings or {}).items()):
            argument = str(value)
            if _MAY_BE_SECRET.search(f"{key}={argument}") and "${" not in argument:
                environment[f"SECRET_SETTING_{number}"] = argument
                argument = f"${{env:SECRET_SETTING_{number}}}"
            command.append(f"--set={key}={argument}")
        if apply is not None:
            command.append(f"--apply={os.fspath(apply)}")
        self._timeout = timeout
        self._lock = threading.Lock()  # pairs each command with its answer
        self._answers: queue.Queue[bytes] = queue.Queue()
        self._warnings: deque[str] = deque(maxlen=20)
        pipe = subprocess.PIPE
        self._process = subprocess.Popen(command, stdin=pipe, stdout=pipe, stderr=pipe, env=environment)
        self._readers = [
            threading.Thread(target=self._read_answers, args=[self._process.stdout], daemon=True),
            threading.Thread(target=self._read_warnings, args=[self._process.stderr], daemon=True),
        ]
        for reader in self._readers:
            reader.start()
        ready = self._answer("start")
        self.bootstrap_servers: str = ready["bootstrap_servers"]
        self.http: str = ready["http"]
        self.data = Path(ready["data"])
        self.nodes = [Node(node["id"], node["kafka"], node["http"]) for node in ready["nodes"]]

    def kill(self, node_id: int) -> None:
        """End a node as a crash would. Its data stays."""
        self._command(f"kill {node_id:d}")

    def restart(self, node_id: int) -> None:
        """Start a node again. If a majority runs, wait until the node is in sync."""
        self._command(f"restart {node_id:d}")

    def close(self) -> None:
        """Stop the nodes and remove their data. Further calls do nothing."""
        self._process.terminate()
        try:
            self._process.wait(self._timeout)
        except subprocess.TimeoutExpired:
            self._process.kill()
            self._process.wait()
            raise OttlaError(f"ottla did not stop in {self._timeout} s, and was killed") from None
        finally:
            with contextlib.suppress(BrokenPipeError):  # a command that was never read
                self._stdin().close()
        for reader in self._readers:
            reader.join(self._timeout)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _stdin(self) -> IO[bytes]:
        assert self._process.stdin is not None
        return self._process.stdin

    def _command(self, line: str) -> None:
        with self._lock:
            if self._stdin().closed:
                raise OttlaError(f"ottla: {line}: the cluster has stopped")
            with contextlib.suppress(BrokenPipeError):  # _answer reports how the process ended
                self._stdin().write(f"{line}\n".encode())
                self._stdin().flush()
            answer = self._answer(line)
        if "error" in answer:
            raise OttlaError(f"ottla: {line}: {answer['error']}")

    def _answer(self, action: str) -> dict[str, Any]:
        """Return the next answer. Without one, stop the cluster: a late answer would go to the next command."""
        try:
            line = self._answers.get(timeout=self._timeout)
        except queue.Empty:
            line = None
        except BaseException:  # such as KeyboardInterrupt
            self.close()
            raise
        if line:
            answer: dict[str, Any] = json.loads(line)
            return answer
        self.close()
        cause = f"no answer in {self._timeout} s" if line is None else f"exit status {self._process.returncode}"
        raise OttlaError(f"ottla: {action}: {cause}\n{''.join(self._warnings)}".rstrip())

    def _read_answers(self, stdout: IO[bytes]) -> None:
        with stdout:
            for line in stdout:
                self._answers.put(line)
        self._answers.put(b"")

    def _read_warnings(self, stderr: IO[bytes]) -> None:
        with stderr:
            for line in stderr:
                warning = line.decode(errors="replace")
                self._warnings.append(warning)
                sys.stderr.write(warning)
