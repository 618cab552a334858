"""Throwaway Kafka clusters for tests. Each one is a process of `ottla serve --throwaway`."""

from __future__ import annotations

import base64
import contextlib
import json
import os
import queue
import re
import subprocess
import sys
import threading
from collections import deque
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import IO, Any, Self, TypedDict, Unpack

__all__ = ["BINARY", "Cluster", "Fault", "Node", "OttlaError", "Record", "Scope", "Security"]

# Such a KEY=VALUE goes through the environment, because the binary refuses a secret among its arguments.
_MAY_BE_SECRET = re.compile(r"^[^=]*(password|passphrase|secret|token|credentials?|key|jaas\.config|users)=|://.*[@?]")
# The binary resolves a reference such as ${env:NAME} in an argument, but not within a variable's value.
_REFERENCE = re.compile(r"\$\{[^}:]*:[^}]*\}")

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


@dataclass(frozen=True)
class Security:
    """The certificate authority and the super user of a secured cluster."""

    ca_file: str
    mechanism: str
    username: str
    password: str


@dataclass(frozen=True)
class Record:
    """A committed record. Its timestamp is in milliseconds since 1970."""

    partition: int
    offset: int
    timestamp: int
    key: bytes | None
    value: bytes | None
    headers: list[tuple[str, bytes | None]]


class Scope(TypedDict, total=False):
    """Limits a fault to some requests, and to `times` strikes. `partition` needs `topic`."""

    topic: str
    partition: int
    client_id: str
    node: int
    times: int


class Fault:
    """A fault that has started. It ends with end(), with a `with` block, or with the cluster's reset()."""

    def __init__(self, cluster: Cluster, do: str, **fields: object) -> None:
        self._cluster = cluster
        self._id = cluster._command(do, **fields)["id"]

    @property
    def strikes(self) -> int:
        """How often the fault has struck, also after its end."""
        return int(self._cluster._command("strikes", id=self._id)["strikes"])

    def end(self) -> int:
        """End the fault, and return its strikes. It may be called again."""
        return int(self._cluster._command("end", id=self._id)["strikes"])

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.end()


def _decode(text: str | None) -> bytes | None:
    return None if text is None else base64.b64decode(text)


class Cluster:
    """A running cluster. It ends with close(), with a `with` block, or with this process."""

    def __init__(
        self,
        nodes: int = 1,
        *,
        settings: Mapping[str, str | int] | None = None,
        apply: str | os.PathLike[str] | None = None,
        secure: bool = False,
        port: int | None = None,
        advertise: str | Sequence[str] | None = None,
        timeout: float = 60,
    ) -> None:
        """Start the nodes, and wait until they serve clients.

        `settings` are broker settings, and `apply` is a file for `ottla apply`. `secure` turns on TLS,
        SCRAM and ACLs. `port` is the first node's, and the others follow it. `advertise` has the HOST:PORT
        that clients are told for each node. `timeout` limits the start and each later call, in seconds.
        """
        command = [str(BINARY), "serve", "--throwaway", f"--nodes={nodes}"]
        environment = dict(os.environ)
        for number, (key, value) in enumerate((settings or {}).items()):
            argument = str(value)
            if _MAY_BE_SECRET.search(f"{key}={argument}") and not _REFERENCE.search(argument):
                environment[f"SECRET_SETTING_{number}"] = argument
                argument = f"${{env:SECRET_SETTING_{number}}}"
            command.append(f"--set={key}={argument}")
        if apply is not None:
            command.append(f"--apply={os.fspath(apply)}")
        if secure:
            command.append("--secure")
        if port is not None:
            command.append(f"--port={port}")
        if advertise is not None:
            command.append(f"--advertise={advertise if isinstance(advertise, str) else ','.join(advertise)}")
        self._timeout = timeout
        self._unanswered = deque([timeout])  # the timeouts of the start or the commands whose answers are unread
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
        try:
            ready = self._answer("start")
        except BaseException:  # such as KeyboardInterrupt
            self.close()
            raise
        self.bootstrap_servers: str = ready["bootstrap_servers"]
        self.http: str = ready["http"]
        self.data = Path(ready["data"])
        self.nodes = [Node(node["id"], node["kafka"], node["http"]) for node in ready["nodes"]]
        self.registry_url: str = ready["registry_url"]
        self.security = Security(**ready["security"]) if "security" in ready else None
        self._client_settings: dict[str, str] = ready["client_settings"]["librdkafka"]

    @property
    def client_settings(self) -> dict[str, Any]:
        """A new dict with all that confluent-kafka needs to connect. Other clients use `security`."""
        return dict(self._client_settings)

    def kill(self, node_id: int) -> None:
        """End a node as a crash would. Its data stays."""
        self._command("kill", node=node_id)

    def restart(self, node_id: int) -> None:
        """Start a node again. If a majority runs, wait until the node is in sync."""
        self._command("restart", node=node_id)

    def fail(self, request: str, *, error: str, **scope: Unpack[Scope]) -> Fault:
        """Answer a request, such as "Produce", with an error, such as "NOT_ENOUGH_REPLICAS"."""
        return Fault(self, "fail", request=request, error=error, **scope)

    def delay(self, request: str | None = None, *, ms: int, **scope: Unpack[Scope]) -> Fault:
        """Send the response `ms` milliseconds later."""
        return Fault(self, "delay", request=request, ms=ms, **scope)

    def lose_response(self, request: str, **scope: Unpack[Scope]) -> Fault:
        """Do the request's work, then close the connection without a response."""
        return Fault(self, "lose_response", request=request, **scope)

    def disconnect(self, request: str | None = None, **scope: Unpack[Scope]) -> Fault:
        """Close the connection when such a request arrives, without doing its work."""
        return Fault(self, "disconnect", request=request, **scope)

    def pause(self, node: int) -> Fault:
        """Freeze a node, as a long garbage collection would."""
        return Fault(self, "pause", node=node)

    def cut(self, node: int, other: int | None = None) -> Fault:
        """Cut a node off from another, or from all others. Clients still reach it."""
        return Fault(self, "cut", node=node, other=other)

    def move_leader(self, topic: str, partition: int = 0, *, to: int | None = None) -> int:
        """Give a partition another leader, and return that node's id."""
        return int(self._command("move_leader", topic=topic, partition=partition, to=to)["node"])

    def move_coordinator(
        self, *, group: str | None = None, transactional_id: str | None = None, to: int | None = None
    ) -> int:
        """Give a group or a transactional id another coordinator, and return that node's id."""
        return int(self._command("move_coordinator", group=group, transactional_id=transactional_id, to=to)["node"])

    def rebalance(self, group: str) -> None:
        """Make a group's members lose their partitions and rejoin, at their next heartbeat."""
        self._command("rebalance", group=group)

    def fence(self, transactional_id: str) -> None:
        """Fence a transactional producer, and abort its open transaction."""
        self._command("fence", transactional_id=transactional_id)

    def records(self, topic: str, count: int = 0, *, timeout: float = 30) -> list[Record]:
        """Wait for at least `count` committed records, and return all of them by partition and offset."""
        answer = self._command("records", topic=topic, count=count, timeout_ms=round(timeout * 1000))
        records = []
        for r in answer["records"]:
            headers = [(header["key"], _decode(header["value"])) for header in r["headers"]]
            key, value = _decode(r["key"]), _decode(r["value"])
            records.append(Record(r["partition"], r["offset"], r["timestamp"], key, value, headers))
        return records

    def await_caught_up(self, group: str, *, timeout: float = 30) -> None:
        """Wait until a group or a queue has committed all that its topics have."""
        self._command("await_caught_up", group=group, timeout_ms=round(timeout * 1000))

    def reset(self) -> None:
        """End all faults, restart killed nodes, and undo what tests have made. `apply` is applied again.

        That covers topics, groups, schemas, open transactions, users, ACLs, quotas and dynamic configs.
        """
        self._command("reset")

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

    def _command(self, do: str, **fields: Any) -> dict[str, Any]:
        line = json.dumps({"do": do, **fields})
        with self._lock:
            if self._stdin().closed:
                raise OttlaError(f"ottla: {do}: the cluster has stopped")
            with contextlib.suppress(BrokenPipeError):  # _answer reports how the process ended
                self._stdin().write(f"{line}\n".encode())
                self._stdin().flush()
            self._unanswered.append(self._timeout + fields.get("timeout_ms", 0) / 1000)
            # A test that was interrupted, as by pytest-timeout, has left its answer. The next test skips it.
            while self._unanswered:
                answer = self._answer(do)
        if "error" in answer:
            raise OttlaError(f"ottla: {do}: {answer['error']}")
        return answer

    def _answer(self, action: str) -> dict[str, Any]:
        """Return the next answer. Without one, stop the cluster."""
        timeout = self._unanswered[0]
        try:
            line = self._answers.get(timeout=timeout)
        except queue.Empty:
            line = None
        if line:
            self._unanswered.popleft()
            answer: dict[str, Any] = json.loads(line)
            return answer
        self.close()
        cause = f"no answer in {timeout:g} s" if line is None else f"exit status {self._process.returncode}"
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
