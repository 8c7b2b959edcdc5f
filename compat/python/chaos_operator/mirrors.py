"""The steps of a mirror. A command may refuse, but it must succeed after the repairs that the manual names."""

import json
import re
import time
from functools import partial
from typing import Any

from . import claims
from .claims import confirm
from .model import LEDGER, TOPICS, Partition
from .world import Phase, World, config_flags

REFRESH_SECONDS = 1
CATCH_UP_SECONDS = 30


def mirror(world: World) -> None:
    source = f"--source {world.primary.address} {world.primary.source_config}"
    refresh = f"--config refresh.interval.ms={REFRESH_SECONDS * 1000}"
    with world.transfers.running():
        done = world.standby.attempt(f"mirror create standby {source} {refresh}")
    # With a problem in the source, the command fails but leaves the mirror running.
    assert done.returncode == 0 or "is created" in done.stderr, f"`mirror create` fails: {done.stderr}"
    world.phase = Phase.MIRRORING


def pause(world: World) -> None:
    with world.transfers.running():
        world.standby.run("mirror pause standby")
    world.phase = Phase.PAUSED


def resume(world: World) -> None:
    with world.transfers.running():
        world.standby.run("mirror resume standby")
    world.phase = Phase.MIRRORING


def follow(world: World) -> None:
    mirror(world)
    with world.transfers.running():
        warnings = insist(world, f"mirror follow standby --all-topics --discard {world.primary.source_config}")
    if "that the source lacks, such as" in warnings:
        world.standby.set_acls(world.standby.acls() & world.model.acls)


def named_topics(text: str) -> list[str]:
    return [topic for topic in TOPICS if re.search(rf"\b{topic}\b", text)]


def insist(world: World, line: str) -> str:
    """Repeats a refused command with the mirror's permissions back, and without each copy that it names.
    Returns its warnings."""
    for _ in range(len(TOPICS) + 2):
        done = world.standby.attempt(line)
        if done.returncode == 0:
            return done.stderr
        world.say(f"refused: {done.stderr.strip()}")
        world.primary.deny_mirror(False)
        # Other refusals, such as a timeout, must end without the loss of a copy.
        if re.search("[Dd]elete", done.stderr):
            for topic in named_topics(done.stderr):
                world.say(f"deleting the copy of {topic}")
                world.standby.run(f"topics delete {topic} --if-exists")
        time.sleep(3 * REFRESH_SECONDS)
    raise AssertionError(f"`{line}` fails after all repairs: {done.stderr}")


def status(world: World) -> None:
    """While the source is quiet, each topic must either show a problem or become a complete copy."""

    def check() -> None:
        [report] = json.loads(world.standby.run("mirror status standby --json"))
        rows = report["topics"]
        if report["problem"] or any(row["problem"] or row["skipped_records"] for row in rows):
            world.say(f"problem: {report['problem'] or 'records were skipped'}")
            healthy = [row["topic"] for row in rows if row["lag_records"] == 0 and not has_problem(report, row)]
            claims.check_records(world.standby, world.model, healthy)
        else:
            claims.check_everything(world.standby, world.model)
            world.recreated.clear()

    confirm("`mirror status` shows no problem", check, CATCH_UP_SECONDS)


def has_problem(report: dict[str, Any], row: dict[str, Any]) -> bool:
    # The report has only the first problem, and one that names no topic can concern all.
    concerned = named_topics(report["problem"] or "") or TOPICS
    is_concerned = report["problem_count"] > 1 or (report["problem"] and row["topic"] in concerned)
    return bool(is_concerned or row["problem"] or row["skipped_records"])


def verify(world: World) -> None:
    done = world.standby.attempt(f"mirror verify standby --json {world.primary.source_config}")
    if done.returncode != 0:
        world.say(f"refused: {done.stderr.strip()}")
        return
    complete = {(row["topic"], row["partition"]) for row in json.loads(done.stdout) if row["not_copied_yet"] == 0}
    topics = [topic for topic in TOPICS if complete.issuperset(world.model.partitions([topic]))]
    confirm("`mirror verify` found no difference", lambda: claims.check_records(world.standby, world.model, topics))


def promote(world: World) -> None:
    locks_out = world.random.random() < 0.3
    names_topics = world.random.random() < 0.3
    if world.phase == Phase.PAUSED:
        resume(world)
    without_producers = {acl for acl in world.model.acls if acl.user != "app"}
    if locks_out:
        world.say("the source's producers lose their ACLs first")
        # The switch-over of a release without this command has no such step.
        if "freeze-acls" in world.standby.run("mirror --help"):
            insist(world, "mirror freeze-acls standby")
        world.primary.set_acls(without_producers)
    selection = " ".join(f"--topic {topic}" for topic in TOPICS) if names_topics else "--all-topics"
    insist(world, f"mirror promote standby {selection} --timeout 20s")
    claim = f"`mirror promote {selection}` exited with 0"
    confirm(claim, lambda: claims.check_everything(world.standby, world.model))
    for name, topic in world.model.topics.items():
        if topic.is_tiered:
            with world.continuing():
                confirm(claim, partial(claims.check_configs, world.standby, name, {"remote.storage.enable": "true"}), 0)
    world.primary.set_acls(without_producers)
    time.sleep(3 * REFRESH_SECONDS)
    confirm(f"{claim} before the source's ACLs changed", lambda: claims.check_acls(world.standby, world.model))
    swap_roles(world)


def failover(world: World) -> None:
    line = "mirror failover standby --all-topics --json"
    if world.random.random() < 0.5:
        world.say("the source is down, with an open transaction")
        world.transfers.begin()
        nodes = list(world.primary.processes)
        world.primary.kill()
        done = world.standby.attempt(line)
        world.primary.start_nodes(*nodes)
        world.transfers.abort()
        world.restart_transfers()
    else:
        done = world.standby.attempt(line)
    if "has copied no topic" in done.stderr:
        world.say("refused: there is nothing to fail over to")
        return
    if done.returncode != 0:
        world.say(f"refused: {done.stderr.strip()}")
        done = world.standby.attempt(line)
    assert done.returncode == 0, f"`{line}` fails twice: {done.stderr}"
    report = json.loads(done.stdout)
    confirm("`mirror failover` reported no such loss", lambda: check_failover(world, report, done.stderr))
    # Producers that have not noticed yet make the old primary diverge.
    world.write()
    swap_roles(world)
    accept_loss(world, report)


def check_failover(world: World, report: dict[str, Any], warnings: str) -> None:
    logs = world.standby.records(TOPICS)
    uncopied = {row["topic"]: row["uncopied_records"] for row in report["topics"]}
    offsets = world.standby.group_offsets()
    for row in report["partitions"]:
        topic = row["topic"]
        place = (topic, row["partition"])
        if topic in named_topics(warnings) or (topic in world.recreated and uncopied[topic] != 0):
            continue
        assert offsets.get(place, 0) <= row["end_offset"], f"the group is beyond the end of {place}"
        end = row["end_offset"]
        if topic in LEDGER:
            # An open transaction is the last record of its partition.
            end -= row["aborted_transactions"]
        world.model.partitions([topic])[place].check(place, logs[place], None if uncopied[topic] == 0 else end)


def accept_loss(world: World, report: dict[str, Any]) -> None:
    """Takes the records that survived as the model, and repeats the administration that was not copied."""
    logs = world.primary.records(TOPICS)
    ends = {(row["topic"], row["partition"]): row["end_offset"] for row in report["partitions"]}
    for name, topic in list(world.model.topics.items()):
        places = sorted(place for place in logs if place[0] == name)
        if (name, 0) not in ends:
            world.primary.run(f"topics delete {name} --if-exists")
            world.create_topic(name)
            continue
        earlier = world.model.partitions([name])
        topic.partitions = []
        for place in places:
            old = earlier.get(place, Partition())
            optional = {record for record in [*old.required, *old.optional] if record.offset < ends[place]}
            required = [record for record in logs[place] if record not in old.optional]
            topic.partitions.append(Partition(required, optional - set(required)))
        found = world.primary.topic_configs(name)
        topic.is_tiered = found["remote.storage.enable"] == "true"
        # The copy's retention stays, because it may hold the old records of an earlier topic.
        topic.inherited = {key: found[key] for key in topic.inherited}
        if topic.configs:
            world.primary.run(f"topics alter {name} {config_flags(topic.configs)}")
    world.primary.set_acls(world.model.acls)


def swap_roles(world: World) -> None:
    world.standby.run("mirror delete standby")
    denial = f"--deny-principal User:{world.primary.mirror_user} --operation DescribeConfigs --topic *"
    for cluster in (world.primary, world.standby):
        cluster.change_acl(f"--remove --force {denial}")
    world.primary, world.standby = world.standby, world.primary
    world.phase = Phase.SPLIT
    world.restart_transfers()
