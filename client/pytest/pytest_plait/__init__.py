"""The fixture `plait`: a private cluster for one test. docs/guides/compose.md describes it."""

import shlex
from collections.abc import Iterator

import pytest

from pytest_plait.cluster import Aim, Cluster, PlaitError, Request

__all__ = ["Aim", "Cluster", "PlaitError", "Request"]


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--plait", default="", metavar="OPTIONS", help="options of `plait run`, as in --plait='--real sql'")


@pytest.fixture
def plait(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> Iterator[Cluster]:
    """A new cluster. During the test, the environment has its variables, such as DATABASE_URL and REDIS_URL."""
    with Cluster(*shlex.split(request.config.getoption("--plait"))) as cluster:
        for name, value in cluster.variables.items():
            monkeypatch.setenv(name, value)
        yield cluster
