"""The servers that the tests share."""

import pytest

from servers import Node


def pytest_addoption(parser):
    parser.addoption("--subject", choices=["barnabas", "kafka"], default="barnabas", help="kafka is the control")


@pytest.fixture(scope="session")
def subject(request):
    return request.config.getoption("--subject")


@pytest.fixture(scope="module")
def node(tmp_path_factory, subject):
    with Node(tmp_path_factory.mktemp("node"), subject) as node:
        node.wait_for_coordinator()
        yield node
