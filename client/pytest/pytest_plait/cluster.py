"""A private cluster, which this module drives through the program `plait`."""

import json
import os
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Any, Self

# Prints the variables, and waits for the end of its input. So the cluster ends with this process, however that ends.
KEEPER = "import json, os, sys; print(json.dumps(dict(os.environ)), flush=True); sys.stdin.read()"


class PlaitError(Exception):
    """A command of `plait` has failed. The message is its own."""


@dataclass(frozen=True)
class Request:
    """A request that has passed a proxy. `nth` and `cache` are the arguments that aim at it."""

    text: str
    nth: int
    cache: bool


@dataclass(frozen=True)
class Aim:
    """A fault that waits for one request."""

    cluster: "Cluster"
    id: str

    def wait(self, timeout: float = 60) -> str:
        """Waits until it has hit, and returns the request without its values."""
        return str(self.cluster.run("aim", "wait", self.id, f"--timeout={timeout * 1000:.0f}ms")["request"])


class Cluster:
    """A cluster of `plait run`, whose options it takes. It needs `plait` on the PATH, or its path in $PLAIT."""

    def __init__(self, *options: str) -> None:
        self._program = os.environ.get("PLAIT", "plait")
        words = [self._program, "run", "--quiet", *options, "--", sys.executable, "-c", KEEPER]
        try:
            self._keeper = subprocess.Popen(words, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        except OSError as error:
            raise PlaitError(f"can't start {self._program}: {error}; put it on the PATH, or its path in $PLAIT") from error

        assert self._keeper.stdout
        line = self._keeper.stdout.readline()
        if not line:
            self.close()
            raise PlaitError(f"`plait run` has started no cluster, and ended with {self._keeper.returncode}; see its message")
        self.variables: dict[str, str] = json.loads(line)

    def close(self) -> None:
        """Ends the cluster, with all its faults, and removes its data."""
        if self._keeper.returncode is None:
            self._keeper.communicate()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    @contextmanager
    def _running(self, *words: str) -> Iterator[subprocess.Popen[str]]:
        pipe = subprocess.PIPE
        command = [self._program, "--json", "--quiet", *words]
        with subprocess.Popen(command, env=self.variables, stdin=pipe, stdout=pipe, stderr=pipe, text=True) as process:
            yield process

    @staticmethod
    def _result(process: subprocess.Popen[str]) -> Any:
        output, messages = process.communicate()
        if process.returncode != 0:
            raise PlaitError((messages + output).strip())
        return json.loads(output)

    def run(self, *words: str) -> Any:
        """Runs any command of `plait`, as in run("slow", "n2", "200ms"), and returns its JSON. It must succeed."""
        with self._running(*words) as process:
            return self._result(process)

    def sql(self, statements: str, node: str | None = None) -> list[list[Any]]:
        """Returns the rows of the last statement. Without a node, the statements can meet an aimed fault."""
        results = self.run("sql", *([node] if node else []), "--execute", statements)["results"]
        return list(results[-1]["rows"]) if results else []

    def kill(self, *nodes: str) -> None:
        """A node is n1, n2, n3, `leader` or `follower`. Like the other faults, this does not wait for the failover."""
        self.run("kill", *nodes)

    def pause(self, *nodes: str) -> None:
        self.run("pause", *nodes)

    def cut(self, links: str) -> None:
        """Partitions the network: "n1" isolates a node, and "n1>n3" cuts one way."""
        self.run("cut", links)

    def wait_available(self) -> None:
        """Waits until each service acknowledges writes, as it does again after a failover."""
        self.run("wait", "--for", "available")

    def heal(self) -> None:
        """Undoes all faults, and waits until all nodes serve."""
        self.run("heal", "--all")

    def aim(self, failure: str, text: str = "", *, nth: int = 1, cache: bool = False) -> Aim:
        """Lets the nth request with these words fail, as in aim("answer-lost", "COMMIT"). `plait help aim` has the failures."""
        done = self.run("aim", failure, f"--nth={nth}", *(["--cache"] if cache else []), "--", text)
        return Aim(self, done["faults"][0])

    @contextmanager
    def hold(self, text: str = "", *, nth: int = 1, cache: bool = False) -> Iterator[Aim]:
        """Holds the nth request with these words at the proxy, until the block ends. `Aim.wait` waits for it."""
        held = self.aim("hold", text, nth=nth, cache=cache)
        try:
            yield held
        finally:
            # The block may have healed it.
            if any(fault["id"] == held.id for fault in self.run("status")["faults"]):
                self.run("aim", "release", held.id)

    @contextmanager
    def requests(self) -> Iterator[list[Request]]:
        """After the block, the list has the requests that were sent in it. The proxies' connections close at both its ends."""
        listed: list[Request] = []
        with self._running("aim", "list") as process:
            # Its first line says that it listens, or why it does not.
            assert process.stderr
            process.stderr.readline()
            yield listed
            listed += [Request(it["request"], it["nth"], it["service"] == "cache") for it in self._result(process)["requests"]]
