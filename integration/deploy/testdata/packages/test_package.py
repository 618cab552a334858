"""What the manual's example leaves out: options, errors, and a runner that is killed."""

import os
import re
import socket
import subprocess
import threading
import urllib.request
from pathlib import Path

import pytest
from ottla import Cluster, OttlaError


def connect(address: str) -> None:
    host, port = address.split(":")
    socket.create_connection((host, int(port))).close()


@pytest.mark.ottla(settings={"num.partitions": 7, "ottla.cluster.secret": "long-${enough}-secret"}, apply="topics.yaml")
def test_options_reach_the_node(kafka_broker: Cluster) -> None:
    def ottla(*args: str) -> str:
        return subprocess.check_output(["ottla", *args, "-b", kafka_broker.bootstrap_servers], text=True)

    ottla("topic", "create", "wide")
    assert re.search(r"applied .*\nwide +7 ", ottla("topic", "list"))
    with urllib.request.urlopen(f"http://{kafka_broker.http}/metrics") as response:
        assert b"ottla_" in response.read()


@pytest.mark.ottla(secure=True)
class TestMarkers:
    @pytest.mark.ottla(nodes=2)
    def test_options_add_up(self, kafka_broker: Cluster) -> None:
        assert kafka_broker.security is not None
        assert len(kafka_broker.nodes) == 2


def test_kill_restart_and_close() -> None:
    with Cluster() as cluster:
        assert cluster.data.exists()
        cluster.kill(1)
        with pytest.raises(ConnectionRefusedError):
            connect(cluster.nodes[0].kafka)
        with pytest.raises(OttlaError, match="there is no node 2"):
            cluster.kill(2)
        cluster.restart(1)
        connect(cluster.nodes[0].kafka)
    assert not cluster.data.exists()
    cluster.close()
    with pytest.raises(OttlaError, match="has stopped"):
        cluster.restart(1)


def test_failed_start_names_the_cause() -> None:
    with pytest.raises(OttlaError, match=r"(?s)exit status 1.*num\.partitions"):
        Cluster(settings={"num.partitions": "many"})


@pytest.mark.skipif("STARTED" not in os.environ, reason="waits to be killed")
def test_waits_to_be_killed(kafka_cluster: Cluster) -> None:
    Path(os.environ["STARTED"]).write_text(str(os.getpid()))
    threading.Event().wait()
