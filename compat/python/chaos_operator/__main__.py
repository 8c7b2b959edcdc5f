"""Draws the steps of each seed, runs them, and reports. A seed fixes the steps and their choices, but not the timing."""

import argparse
import random
import shutil
import sys
import time
import traceback
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import NamedTuple

from . import administration, backups, mirrors
from .claims import FalseClaim, check_everything, confirm
from .world import Phase, World


class Step(NamedTuple):
    run: Callable[[World], None]
    weight: int
    phases: tuple[Phase, ...] = tuple(Phase)


HAS_MIRROR = (Phase.MIRRORING, Phase.PAUSED)
STEPS = {
    "mirror": Step(mirrors.mirror, 60, (Phase.ALONE,)),
    "pause": Step(mirrors.pause, 8, (Phase.MIRRORING,)),
    "resume": Step(mirrors.resume, 8, (Phase.PAUSED,)),
    "verify": Step(mirrors.verify, 3, HAS_MIRROR),
    "promote": Step(mirrors.promote, 4, HAS_MIRROR),
    "failover": Step(mirrors.failover, 4, HAS_MIRROR),
    "follow": Step(mirrors.follow, 30, (Phase.SPLIT,)),
    "backup": Step(backups.backup, 1),
    "restore": Step(backups.restore, 3),
    "delete-internal": Step(backups.delete_internal, 1),
    "delete-records": Step(administration.delete_records, 4),
    "expire": Step(administration.expire, 4),
    "compact": Step(administration.compact, 4),
    "recreate": Step(administration.recreate, 2),
    "grow": Step(administration.grow, 2),
    "configure": Step(administration.configure, 2),
    "alter-copy": Step(administration.alter_copy, 1, HAS_MIRROR),
    "tier": Step(administration.tier, 4),
    "commit": Step(administration.commit, 2),
    "acl": Step(administration.acl, 3),
    "deny-mirror": Step(administration.deny_mirror, 1),
    "quota": Step(administration.quota, 1),
    "scale": Step(administration.scale, 2),
    "outage": Step(administration.outage, 2),
    "bucket-outage": Step(administration.bucket_outage, 1),
}


def draw(world: World, seed: int) -> Iterator[str]:
    chooser = random.Random(f"steps of {seed}")
    selected = [name for name in world.options.only if name not in world.options.without]
    for _ in range(world.options.steps):
        if possible := [name for name in selected if world.phase in STEPS[name].phases]:
            yield chooser.choices(possible, [STEPS[name].weight for name in possible])[0]
    # A promotion makes the strongest claim about all that came before.
    for name in ("follow", "promote"):
        if name in selected and world.phase in STEPS[name].phases:
            yield name


def take_step(world: World, name: str) -> None:
    world.steps.append(name)
    print(f"  {len(world.steps):3}. {name} ({time.strftime('%T')}, the primary is {world.primary.name})", flush=True)
    assert world.phase in STEPS[name].phases, f"{name} is not possible in the phase {world.phase.name}"
    world.write()
    STEPS[name].run(world)
    world.primary.check_processes()
    world.standby.check_processes()
    confirm("the primary acknowledged every change", lambda: check_everything(world.primary, world.model))
    # Without the wait for the status, the next step meets a mirror that has not caught up.
    if world.phase == Phase.MIRRORING and world.random.random() < 0.7:
        mirrors.status(world)


def play(common: argparse.Namespace, seed: int) -> str | None:
    """Returns the report of a sequence that has failed, whose files are kept."""
    folder = common.folder / f"seed-{seed}"
    folder.mkdir(parents=True)
    options = argparse.Namespace(**vars(common) | {"folder": folder, "url": f"{common.url}/seed-{seed}"})
    print(f"seed {seed}", flush=True)
    world = World(options, seed)
    try:
        world.start()
        for name in options.play or draw(world, seed):
            take_step(world, name)
    except FalseClaim as claim:
        world.fail(f"false claim: {claim}")
    except Exception as error:  # noqa: BLE001 (the report needs the seed, and the other seeds must still run)
        traceback.print_exc()
        world.fail(f"cannot go on: {error}")
    finally:
        world.stop()
    if not world.failures:
        shutil.rmtree(folder)
        return None
    replay = f"cargo xtask chaos operator -- --first {seed} --nodes {options.nodes} --play {','.join(world.steps)}"
    return "\n  ".join([f"seed {seed} FAILED", *world.failures, f"replay: {replay}", f"see {folder}/commands.log"])


def step_names(text: str) -> list[str]:
    names = text.split(",")
    if unknown := set(names) - set(STEPS):
        raise argparse.ArgumentTypeError(f"unknown steps {sorted(unknown)}; the steps are {', '.join(STEPS)}")
    return names


def main() -> None:
    parser = argparse.ArgumentParser("cargo xtask chaos operator --", epilog=f"steps: {', '.join(STEPS)}")
    parser.add_argument("--first", type=int, default=1, help="the first seed")
    parser.add_argument("--seeds", type=int, default=1, help="the number of sequences")
    parser.add_argument("--steps", type=int, default=12, help="how many steps are drawn before the last promotion")
    parser.add_argument("--nodes", type=int, choices=[1, 3], default=1, help="of each cluster at the start")
    parser.add_argument("--only", type=step_names, default=list(STEPS), metavar="STEP,...", help="draw only these")
    parser.add_argument("--without", type=step_names, default=[], metavar="STEP,...", help="never draw these")
    parser.add_argument("--play", type=step_names, metavar="STEP,...", help="run exactly these, in this order")
    wrapper = parser.add_argument_group("set by xtask")
    wrapper.add_argument("--binary", required=True)
    wrapper.add_argument("--folder", type=Path, required=True)
    wrapper.add_argument("--url", required=True, help="the bucket")
    wrapper.add_argument("--setting", action="append", default=[], help="a further line for each node")
    wrapper.add_argument("--store-pid", type=int, required=True)
    wrapper.add_argument("--port", type=int, required=True, help="the first of 16 free ports")
    options = parser.parse_args()
    outcomes = [play(options, seed) for seed in range(options.first, options.first + options.seeds)]
    reports = [report for report in outcomes if report]
    print(*reports, f"{options.seeds - len(reports)} of {options.seeds} sequences have passed", sep="\n")
    sys.exit(1 if reports else 0)


if __name__ == "__main__":
    main()
