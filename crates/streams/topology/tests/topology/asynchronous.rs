//! Asynchronous processors: order by key, the limit, and commits.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::task::{Poll, Waker};

use barnabas_streams_topology::{Error, ErrorHandler, Sink, Source, TaskConfig, TestDriver, Topology};

use crate::runner::{active, add, commit, in_memory, partition, process};
use crate::{Text, text};

/// The calls that have begun and that the test has not answered, by the record's value.
#[derive(Clone, Default)]
struct Service(Arc<Mutex<BTreeMap<String, Waker>>>);

impl Service {
    async fn call(self, request: String) {
        let mut has_begun = false;
        std::future::poll_fn(|cx| {
            let mut open = self.0.lock().unwrap();
            if std::mem::replace(&mut has_begun, true) && !open.contains_key(&request) {
                return Poll::Ready(());
            }
            open.insert(request.clone(), cx.waker().clone());
            Poll::Pending
        })
        .await;
    }

    fn open(&self) -> Vec<String> {
        self.0.lock().unwrap().keys().cloned().collect()
    }

    fn answer(&self, request: &str) {
        self.0.lock().unwrap().remove(request).unwrap().wake();
    }

    fn topology(&self, limit: usize) -> Topology {
        let service = self.clone();
        let call = move |record: Text| {
            let answer = service.clone().call(record.value.clone().unwrap());
            async move {
                answer.await;
                if record.value.as_deref() == Some("bad") { Err("refused".into()) } else { Ok(vec![record]) }
            }
        };
        let mut topology = Topology::new();
        topology.add_source("source", Source::new::<String, String>("in")).unwrap();
        topology.add_async_processor("call", limit, call, &["source"]).unwrap();
        topology.add_sink("sink", Sink::<String, String>::new("out"), &["call"]).unwrap();
        topology
    }
}

#[test]
fn keys_overtake_each_other_but_not_themselves_and_a_commit_waits() {
    let service = Service::default();
    let mut task = active(&service.topology(3), &in_memory());
    add(&mut task, "in", 0, "a=1@0 a=2@0 b=3@0 c=4@0 d=5@0");
    assert_eq!(process(&mut task, 0), "");
    assert_eq!((service.open(), task.buffered(&partition("in"))), (vec!["1".into(), "3".into()], 2));

    service.answer("3");
    assert_eq!(process(&mut task, 0), "b=3@0");
    assert_eq!(task.prepare_commit(0).unwrap(), None);
    for (request, output) in [("4", "c=4@0"), ("1", "a=1@0")] {
        service.answer(request);
        assert_eq!(process(&mut task, 0), output);
        assert_eq!(task.prepare_commit(0).unwrap(), None);
    }
    service.answer("2");
    let (offsets, output) = commit(&mut task, 0);
    assert_eq!((offsets[0].offset, &output[..]), (4, "a=2@0"));
    assert_eq!((process(&mut task, 0), service.open()), (String::new(), vec!["5".into()]));
}

#[test]
fn the_driver_waits_for_calls_and_a_failed_one_has_its_own_record() {
    let service = Service::default();
    let config = TaskConfig {
        on_processing_error: ErrorHandler::Fail,
        dead_letter_topic: Some("dead".into()),
        ..Default::default()
    };
    let driver = TestDriver::with_config(&service.topology(8), "app", config, 0).unwrap();
    let pipe = |value| {
        std::thread::scope(|scope| {
            scope.spawn(|| {
                while service.open().is_empty() {
                    std::thread::yield_now();
                }
                service.answer(value);
            });
            driver.input_topic("in").pipe_record(text("k", value, 1))
        })
    };
    pipe("good").unwrap();
    assert_eq!(driver.output_topic("out").read_records().unwrap(), [text("k", "good", 1)]);
    let Err(Error::Failed(failed)) = pipe("bad") else { panic!() };
    assert_eq!(failed.metadata.unwrap().offset, 1);
    assert_eq!(driver.output_topic::<String, String>("dead").read_values().unwrap(), ["bad"]);
}
