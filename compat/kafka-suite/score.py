#!/usr/bin/env python3
"""Scores runs of the suite.

  score.py DIR|FILE.jsonl... [-o OUT.json]   table by class, names of what failed; OUT.json keeps the results
  score.py CONTROL.json OURS.json            what passes on the control and not on ours; fails if there is such a test
           [--known FILE]                    unless FILE lists it

Only tests that start a cluster count. A test is not applicable when it failed after it had asked for something that
exists only inside a Kafka JVM; it leaves the denominator, and in a comparison so does what fails on the control.
"""
import argparse
import fnmatch
import json
import pathlib
import re
import sys
from typing import Any

# The results of one class by test, and those of a run by class.
Tests = dict[str, dict[str, Any]]
Classes = dict[str, Tests]

COLUMNS = ("passed", "failed", "not-applicable", "skipped")
BAD = ("failed", "cut-off")
USUAL = (
    r"(, |,)(MetadataVersion=4\.4-IV0|(Broker|Controller)"
    r"(SecurityProtocol=PLAINTEXT|ListenerName=ListenerName\((EXTERNAL|CONTROLLER)\)))"
)


def read(path: pathlib.Path) -> Classes:
    """Lines of one result file -> {class: {test key: line}}; a key keeps its meaning from run to run."""
    classes: Classes = {}
    for text in path.read_text().splitlines():
        line = json.loads(text)
        if line["status"] == "skipped" and line.get("message", "").startswith("SUITE_ONE_TYPE"):
            continue
        tests = classes.setdefault(line.get("class", path.stem), {})
        label = re.sub(USUAL, "", re.sub(r" \[\d+\]", "", line["display"]))
        base = label if label.startswith(line.get("method", "")) else f"{line.get('method')} {label}"
        if not line.get("cluster") and line["status"] == "skipped":
            continue
        key, n = base, 1
        while key in tests:
            n += 1
            key = f"{base} #{n}"
        tests[key] = line
    # A class without any result has failed to start. It must not count as one that was left out.
    return classes or {path.stem: {}}


def collect(paths: list[str]) -> Classes:
    classes: Classes = {}
    for name in paths:
        path = pathlib.Path(name)
        if path.suffix == ".json":
            classes.update(json.loads(path.read_text()))
            continue
        for file in sorted(path.glob("*.jsonl")) if path.is_dir() else [path]:
            for cls, tests in read(file).items():
                classes.setdefault(cls, {}).update(tests)
    return classes


def counts(tests: Tests) -> dict[str, float]:
    """Counts by column, of the tests that start a cluster or failed before they could; a cut-off is no test."""
    row: dict[str, float] = dict.fromkeys(COLUMNS, 0)
    for line in tests.values():
        status = line["status"]
        if status == "cut-off" or (not line.get("cluster") and status != "failed"):
            continue
        row["skipped" if status == "aborted" else status] += 1
    row["seconds"] = sum(line["seconds"] for line in tests.values() if line["status"] != "cut-off")
    return row


def short(cls: str) -> str:
    return cls.rsplit(".", 1)[-1]


def table(classes: Classes) -> None:
    width = max([len(short(c)) for c in classes] + [5])
    print(f"{'class':{width}} {'tests':>6} {'passed':>7} {'failed':>7} {'n/a':>5} {'skip':>5} {'seconds':>8}")
    total: dict[str, float] = dict.fromkeys((*COLUMNS, "seconds"), 0)
    for cls in sorted(classes, key=short):
        row = counts(classes[cls])
        for name in total:
            total[name] += row[name]
        print_row(short(cls), row, width)
    if len(classes) > 1:
        print_row("total", total, width)


def print_row(name: str, row: dict[str, float], width: int) -> None:
    tests = sum(row[c] for c in COLUMNS)
    columns = f"{row['passed']:7} {row['failed']:7} {row['not-applicable']:5} {row['skipped']:5}"
    print(f"{name:{width}} {tests:6} {columns} {row['seconds']:8.0f}")


def failures(classes: Classes) -> None:
    for cls in sorted(classes, key=short):
        for key, line in classes[cls].items():
            if line["status"] in BAD:
                cut_off = f"after {line['seconds']} s; the rest did not run"
                reason = (line.get("message") or line.get("exception") or cut_off).strip().splitlines()
                print(f"  {line['status']}: {short(cls)}.{key}: {reason[0][:160] if reason else ''}")


def read_known(path: str) -> list[str]:
    """The patterns of a list of known differences."""
    lines = (line.strip() for line in pathlib.Path(path).read_text().splitlines())
    return [line for line in lines if line and not line.startswith("#")]


def compare(control: Classes, ours: Classes, known: list[str]) -> bool:
    """Prints what passes on the control and not on ours; whole classes that ours did not run are only counted.

    Returns whether one of these tests matches no pattern of `known`.
    """
    lost, passed, base, absent = [], 0, 0, 0
    for cls, tests in control.items():
        expected = [key for key, line in tests.items() if line["status"] == "passed" and line.get("cluster")]
        if cls not in ours:
            absent += len(expected)
            continue
        base += len(expected)
        for key in expected:
            mine = ours[cls].get(key)
            if mine and mine["status"] == "passed":
                passed += 1
            else:
                lost.append((short(cls), key, mine))
    unexpected = 0
    for cls, key, mine in sorted(lost, key=lambda item: item[:2]):
        reason = "not run"
        if mine is not None:
            reason = mine["status"] + ": " + (mine.get("message") or "").strip().split("\n")[0][:160]
        is_known = any(fnmatch.fnmatchcase(f"{cls}.{key.split()[0]}", pattern) for pattern in known)
        unexpected += not is_known
        print(f"  {'known: ' if is_known else ''}{cls}.{key}: {reason}")
    share = 100 * passed / base if base else 0
    print(
        f"{passed} of {base} tests that pass on the control pass on ours ({share:.1f} %); "
        f"{absent} more are in classes that ours did not run"
    )
    return unexpected > 0


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("paths", nargs="+")
    parser.add_argument("-o", "--out")
    parser.add_argument("--known")
    args = parser.parse_args()
    if len(args.paths) == 2 and all(p.endswith(".json") for p in args.paths) and not args.out:
        control, ours = (collect([p]) for p in args.paths)
        return int(compare(control, ours, read_known(args.known) if args.known else []))
    classes = collect(args.paths)
    table(classes)
    failures(classes)
    if args.out:
        pathlib.Path(args.out).write_text(json.dumps(classes, indent=1) + "\n")
    return 0


if __name__ == "__main__":
    sys.exit(main())
