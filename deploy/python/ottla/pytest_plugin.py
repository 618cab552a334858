"""Fixtures that give a test a cluster. pytest loads them once the wheel is installed."""

from __future__ import annotations  # pytest 6 lacks some of the types

from collections.abc import Iterator
from typing import Any

import pytest

from ottla import Cluster


def pytest_configure(config: pytest.Config) -> None:
    """Declare the marker that holds a cluster's options."""
    config.addinivalue_line("markers", "ottla(**options): options of Cluster, for kafka_broker and kafka_cluster")


def _start(nodes: int, request: pytest.FixtureRequest) -> Cluster:
    options: dict[str, Any] = {"nodes": nodes}
    for marker in reversed(list(request.node.iter_markers("ottla"))):  # a test's marker adds to its class's
        if marker.args:
            pytest.fail("the marker ottla takes only named options, such as nodes=2", pytrace=False)
        options.update(marker.kwargs)
    return Cluster(**options)


@pytest.fixture
def kafka_broker(request: pytest.FixtureRequest) -> Iterator[Cluster]:
    """Run one ottla node for this test."""
    with _start(1, request) as cluster:
        yield cluster


@pytest.fixture
def kafka_cluster(request: pytest.FixtureRequest) -> Iterator[Cluster]:
    """Run three ottla nodes for this test."""
    with _start(3, request) as cluster:
        yield cluster


@pytest.fixture(scope="session")
def kafka_session() -> Iterator[Cluster]:
    """Run one ottla node for the session, or for each xdist worker. For other options, override this fixture."""
    with Cluster() as cluster:
        yield cluster


@pytest.fixture
def kafka(kafka_session: Cluster, request: pytest.FixtureRequest) -> Cluster:
    """Reset the session's cluster for this test."""
    has_own_cluster = not {"kafka_broker", "kafka_cluster"}.isdisjoint(request.fixturenames)
    if request.node.get_closest_marker("ottla") and not has_own_cluster:
        pytest.fail("the marker ottla cannot configure the shared fixture kafka: override kafka_session", pytrace=False)
    kafka_session.reset()
    return kafka_session
