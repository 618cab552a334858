"""Fixtures that give a test its own cluster. pytest loads them once the wheel is installed."""

from collections.abc import Iterator

import pytest

from ottla import Cluster


def pytest_configure(config: pytest.Config) -> None:
    """Declare the marker that holds a cluster's options."""
    config.addinivalue_line("markers", "ottla(settings, apply, timeout): options of kafka_broker and kafka_cluster")


def _start(nodes: int, request: pytest.FixtureRequest) -> Cluster:
    marker = request.node.get_closest_marker("ottla")
    return Cluster(nodes, *marker.args, **marker.kwargs) if marker else Cluster(nodes)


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
