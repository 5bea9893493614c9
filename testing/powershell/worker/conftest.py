"""Fixtures that both test files use."""

import os
import shutil
import tempfile
import warnings
from pathlib import Path

import pytest
from launchpad import BINARY
from windows import Windows


def pytest_configure():
    if not os.access(os.environ.get("PWSH", ""), os.X_OK):
        raise pytest.UsageError("set PWSH to the path of pwsh")
    if not BINARY.exists():
        raise pytest.UsageError(f"{BINARY} does not exist: build it, or set LAUNCHPAD")


@pytest.fixture(scope="session")
def cache(tmp_path_factory):
    return tmp_path_factory.mktemp("cache")


@pytest.fixture(scope="class")
def scratch(request):
    """A directory whose path is short enough for Unix sockets. It is kept if a test fails."""
    directory, failures = Path(tempfile.mkdtemp(prefix="worker-")), request.session.testsfailed
    yield directory
    if request.session.testsfailed == failures:
        shutil.rmtree(directory)
    else:
        warnings.warn(f"the host and the run logs are in {directory}", stacklevel=1)


@pytest.fixture(scope="class")
def windows(scratch, cache):
    host = Windows(scratch / "host", cache)
    yield host
    host.close()
