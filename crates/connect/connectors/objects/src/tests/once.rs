//! Each record is in one file, whatever happens at any step of the store.

use std::sync::atomic::{AtomicI64, Ordering};
use std::sync::{Arc, Mutex};

use connect_api::testing::run;
use connect_api::{Data, Error, Record, Result};
use platform::Random;

use super::model::{Model, Objects, Worker, crash_at};
use super::record;
use testkit::fuzzing::{each_seed, pick};

const RECORDS: i64 = 10;
const LAYOUTS: [&str; 3] = [
    "flush.size=5 partitioner.class=TimeBasedPartitioner partition.duration.ms=700 path.format=ss-SSS",
    "flush.size=6 partitioner.class=HourlyPartitioner timestamp.extractor=Record rotate.interval.ms=5000000",
    "flush.size=4 store.kafka.headers=true headers.format.class=JsonFormat",
];

#[derive(Clone)]
struct World {
    objects: Arc<Mutex<Objects>>,
    committed: Arc<AtomicI64>,
    log: Vec<Record>,
    keys: String,
}

impl World {
    fn new(layout: &str, seed: u64) -> World {
        let mut random = Random::new(seed);
        let log = (0..RECORDS).map(|number| record(number, random.below(3) as i64 * 3_600_000)).collect();
        let keys = format!("rotate.schedule.interval.ms=1000 {layout}");
        World { objects: Arc::default(), committed: Arc::default(), log, keys }
    }

    /// A task from its start until it has stored everything. The seed decides its clock, polls and commits.
    async fn task(&self, store: Arc<Model>, seed: u64) -> Result<()> {
        let (mut random, position) = (Random::new(seed), self.committed.load(Ordering::Relaxed));
        let mut worker =
            Worker::start(store, &self.keys, position, 1 << 40 | random.below(50_000) as i64).await?;
        for _ in 0..200 {
            worker.put(&self.log, 1 + random.below(6) as usize).await?;
            worker.tick(random.below(500) as i64).await?;
            let safe = worker.safe().await;
            let stored = self.stored();
            assert!((0..safe).all(|number| stored.contains(&number)), "{safe} is not safe: {stored:?}");
            if random.one_in(3) {
                self.committed.store(safe, Ordering::Relaxed);
            }
            if safe == RECORDS {
                return Ok(());
            }
        }
        panic!("the task does not finish");
    }

    /// Fails if a reader could see a record twice.
    fn stored(&self) -> Vec<i64> {
        let objects = self.objects.lock().unwrap();
        let values = objects.files.iter().filter(|(name, _)| !name.contains(".headers"));
        let mut numbers: Vec<i64> =
            values.flat_map(|(_, text)| text.lines()).map(|line| line.parse().unwrap()).collect();
        numbers.sort();
        assert!(numbers.is_sorted_by(|a, b| a < b), "doubled: {:?}", objects.files);
        numbers
    }

    async fn finish(&self, seed: u64) {
        self.task(Model::new(&self.objects, |_| Ok(())), seed).await.unwrap();
        assert_eq!(self.stored(), (0..RECORDS).collect::<Vec<_>>());
        let objects = self.objects.lock().unwrap();
        let headers = objects.files.keys().filter(|name| name.contains(".headers")).count();
        assert!(headers == 0 || headers * 2 == objects.files.len());
    }
}

/// Runs a first task with a fault at step 0, at step 1 and so on, and each time a last task without faults.
fn at_every_step(store: impl Fn(&World, u64, &mut Random) -> Arc<Model>) {
    each_seed(3, |random| {
        let (layout, seed) = (*pick(&LAYOUTS, random), random.next_u64());
        run(async {
            for step in 0.. {
                let world = World::new(layout, seed);
                let store = store(&world, step, random);
                drop(world.task(store.clone(), seed).await);
                world.finish(random.next_u64()).await;
                if store.steps.load(Ordering::Relaxed) <= step {
                    assert!(step > 20);
                    break;
                }
            }
        });
    });
}

#[test]
fn a_crash() {
    at_every_step(|world, step, _| Model::new(&world.objects, crash_at(step)));
}

/// Shows that the checks can fail.
#[test]
#[should_panic(expected = "doubled")]
fn a_crash_without_markers_doubles_records() {
    run(async {
        for step in 0..30 {
            let world = World::new(&format!("{} markers.enable=false", LAYOUTS[0]), 1);
            drop(world.task(Model::new(&world.objects, crash_at(step)), 1).await);
            world.finish(2).await;
        }
    });
}

#[test]
fn requests_or_answers_that_are_lost() {
    at_every_step(|world, first, random| {
        let lost = first..=first + random.below(3);
        Model::new(
            &world.objects,
            move |step| if lost.contains(&step) { Err(Error::retriable("lost")) } else { Ok(()) },
        )
    });
}

/// The first task stands still at the step. A second one works until it crashes. Then the first goes on.
#[test]
fn a_zombie() {
    at_every_step(|world, pause, random| {
        let (rival, seed, end) = (world.clone(), random.next_u64(), random.below(60));
        Model::new(&world.objects, move |step| {
            if step == pause {
                let work = || drop(run(rival.task(Model::new(&rival.objects, crash_at(end)), seed)));
                std::thread::scope(|scope| scope.spawn(work).join().unwrap());
            }
            Ok(())
        })
    });
}

#[test]
fn uploads_that_expire_after_a_crash_are_written_again() {
    run(async {
        for step in 0..30 {
            let world = World::new("flush.size=20 rotate.schedule.interval.ms=5000", 1);
            drop(world.task(Model::new(&world.objects, crash_at(step)), 1).await);
            world.objects.lock().unwrap().staged.clear();
            world.finish(2).await;
        }
    });
}

#[test]
fn a_later_offset_of_the_group_and_a_new_topic_win_over_the_marker() {
    run(async {
        let objects = Arc::default();
        let write = async |position, timestamp, keys: &str| {
            let log: Vec<_> = (0..6i64).map(|number| record(number, timestamp)).collect();
            let store = Model::new(&objects, |_| Ok(()));
            Worker::start(store, keys, position, 100).await.unwrap().put(&log, 2).await.unwrap();
            std::mem::take(&mut objects.lock().unwrap().files).into_values().collect::<String>()
        };
        assert_eq!(write(0, 1, "flush.size=1").await, "0\n1\n");
        assert_eq!(write(1, 1, "flush.size=1").await, "2\n");
        assert_eq!(write(4, 1, "flush.size=1").await, "4\n5\n");
        assert_eq!(write(0, 1, "flush.size=1").await, "");
        assert_eq!(write(0, 1, "flush.size=1 markers.enable=false").await, "0\n1\n");
        assert_eq!(write(0, 101, "flush.size=1").await, "0\n1\n");
    });
}

/// The old topic had three records. The new one has old timestamps, as a copy or a backfill does.
#[test]
fn a_new_topic_is_written_from_its_start_and_replaces_no_file() {
    let log = |first: i64, times: &[i64]| -> Vec<_> {
        (first..).zip(times).map(|(number, time)| record(number, *time)).collect()
    };
    for times in [&[2, 2, 2, 2][..], &[2, 101]] {
        run(async {
            let objects = Arc::default();
            let write = async |log: &[Record]| {
                let mut worker =
                    Worker::start(Model::new(&objects, |_| Ok(())), "flush.size=1", 0, 100).await?;
                worker.put(log, 1).await?;
                let safe = worker.safe().await;
                for _ in 0..10 {
                    worker.put(log, 1).await?;
                }
                Ok::<_, Error>(safe)
            };
            let take_files = || std::mem::take(&mut objects.lock().unwrap().files).into_values();
            write(&log(0, &[1, 1, 1])).await.unwrap();
            assert!(write(&log(5, times)).await.unwrap_err().is_permanent());
            assert_eq!(take_files().collect::<String>(), "0\n1\n2\n");
            assert_eq!(write(&log(5, times)).await, Ok(0), "a skipped record is not safe yet");
            assert_eq!(take_files().collect::<String>(), "5\n6\n7\n8\n"[..2 * times.len()]);
        });
    }
}

#[test]
fn the_marker_does_not_hide_a_bad_record() {
    let log = [record(0i64, 0), record(Data::NULL, 0), record(2i64, 0)];
    for (keys, files, safe) in [("flush.size=1", 1, 1), ("flush.size=1 errors.tolerance=all", 2, 3)] {
        let objects = Arc::default();
        for _restart in 0..2 {
            run(async {
                let mut worker = Worker::start(Model::new(&objects, |_| Ok(())), keys, 0, 0).await.unwrap();
                worker.put(&log, 3).await.unwrap();
                assert_eq!((worker.safe().await, &worker.reported[..]), (safe, &[1][..]));
            });
            assert_eq!(objects.lock().unwrap().files.len(), files);
        }
    }
}
