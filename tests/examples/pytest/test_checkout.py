"""Run it with: plait run -- pytest"""

import json
import shlex
import subprocess
import sys

import checkout
import pytest

PROGRAM = shlex.join([sys.executable, checkout.__file__])


@pytest.fixture(autouse=True)
def tables():
    checkout.prepare()


@pytest.mark.parametrize("place, times", [(checkout.repeats_blindly, 2), (checkout.repaired, 1)])
def test_a_lost_answer(place, times):
    subprocess.run(["plait", "aim", "answer-lost", "COMMIT"], check=True)
    place(place.__name__)

    subprocess.run(["plait", "aim", "fired"], check=True)
    assert checkout.stored(place.__name__) == times


def sweep(name):
    words = ["--command", f"{PROGRAM} {name}", "--orders", "SELECT name FROM orders"]
    words += ["--check-command", f"{PROGRAM} check_payment"]
    return json.loads(subprocess.run(["plait", "sweep", "--json", *words], stdout=subprocess.PIPE, check=False).stdout)


def test_a_conflict_leaves_a_payment_without_an_order():
    harmful = [case for case in sweep("pays_first")["cases"] if case["fate"] == "harmful"]
    assert any(case["failure"] == "conflict" and "a payment was taken" in case["why"] for case in harmful)


def test_no_failure_harms_the_repair():
    assert sweep("repaired")["verdict"] == "valid"
