//! Builds a topology from a line of `compat/streams-dsl/programs.txt`, as `Program.java` beside that file does in Java.

use std::collections::BTreeMap;
use std::time::Duration;

use streams_dsl::*;
use streams_topology::*;

/// Every key and value can be null, and the closures see the nulls, as in Java.
type Text = Option<String>;
type Stream = KStream<Text, Text>;
type Table<K = Text> = KTable<K, Text>;

#[derive(Clone)]
enum Operand {
    Stream(Stream),
    WindowedStream(KStream<Windowed<Text>, Text>),
    SessionStream(KStream<Session<Text>, Text>),
    Table(Table),
    WindowedTable(Table<Windowed<Text>>),
    SessionTable(Table<Session<Text>>),
    Global(GlobalKTable<Text, Text>),
    Grouped(KGroupedStream<Text, Text>, Option<Windows>, bool),
    Cogrouped(CogroupedKStream<Text, Text>, Option<Windows>),
    GroupedTable(KGroupedTable<Text, Text>),
}

#[derive(Clone, Copy)]
enum Windows {
    Fixed(FixedWindows),
    Sessions(SessionWindows),
}

/// The three types of keys.
trait Key: Data {
    fn table(table: Table<Self>) -> Operand;
    fn stream(stream: KStream<Self, Text>) -> Operand;
    fn text(&self) -> Text;
    fn until_window_closes() -> Suppressed<Self>;
}

macro_rules! key {
    ($key:ty, $table:ident, $stream:ident, $text:expr, $closes:expr) => {
        impl Key for $key {
            fn table(table: Table<Self>) -> Operand {
                Operand::$table(table)
            }
            fn stream(stream: KStream<Self, Text>) -> Operand {
                Operand::$stream(stream)
            }
            fn text(&self) -> Text {
                Some($text(self))
            }
            fn until_window_closes() -> Suppressed<Self> {
                $closes
            }
        }
    };
}

key!(Text, Table, Stream, |key| text(key).to_owned(), panic!("the table has no windows"));
key!(
    Windowed<Text>,
    WindowedTable,
    WindowedStream,
    |it: &Self| format!("{}@{}/{}", text(&it.key), it.start, it.end),
    Suppressed::until_window_closes()
);
key!(
    Session<Text>,
    SessionTable,
    SessionStream,
    |it: &Self| format!("{}@{}/{}", text(&it.key), it.start, it.end),
    Suppressed::until_window_closes()
);

fn text(value: &Text) -> &str {
    value.as_deref().unwrap_or("-")
}

fn some(text: &str) -> Text {
    Some(text.to_owned())
}

fn flat(value: Option<&Text>) -> Text {
    value.cloned().flatten()
}

fn sum(value: &Text) -> usize {
    text(value).bytes().map(usize::from).sum()
}

fn both(left: &Text, right: &Text) -> Text {
    let all = [text(left), text(right)].concat();
    some(&all[all.floor_char_boundary(all.len().saturating_sub(20))..])
}

fn unless(divisor: usize, value: &Text, result: Text) -> Text {
    result.filter(|_| !sum(value).is_multiple_of(divisor))
}

fn key_of(value: &Text) -> Text {
    ["a", "b", "c", "d"].get(sum(value) % 5).and_then(|key| some(key))
}

fn marked(value: &Text, mark: &str) -> Text {
    unless(7, value, both(value, &some(mark)))
}

fn joined(left: Option<&Text>, right: Option<&Text>) -> Text {
    both(left.unwrap_or(&None), &both(&some("+"), right.unwrap_or(&None)))
}

fn subtracted(all: &Text, value: &Text) -> Text {
    both(all, &both(&some("~"), value))
}

/// Gives an operator or its options the name of the word, if it has one.
macro_rules! named {
    ($word:expr, $method:ident, $operator:expr) => {
        match ($word.options.get("name"), $operator) {
            (Some(name), operator) => operator.$method(name),
            (None, operator) => operator,
        }
    };
}

pub fn build(program: &str) -> Result<Topology> {
    let (builder, mut stack, mut optimization) =
        (StreamsBuilder::new(), Vec::<Operand>::new(), Optimization::NONE);
    for word in program.split(' ').map(Word::new) {
        let (topic, top) = (word.argument, stack.len().saturating_sub(1));
        match word.operator {
            "optimize" => optimization = topic.replace('+', ",").parse()?,
            "cached" | "uncached" | "keyed" | "describe" | "store" => {}
            "dup" => stack.push(stack[top].clone()),
            "drop" => stack.truncate(top),
            "swap" => stack.swap(top - 1, top),
            "stream" => stack.push(word.stream::<Text>(builder.stream(topic.split('+').collect::<Vec<_>>()))),
            "pattern" => stack.push(word.stream::<Text>(builder.stream(Topics::Pattern(topic.into())))),
            "table" => stack.push(word.table::<Text>(builder.table_with(
                topic,
                Consumed::new(),
                word.materialized(),
            ))),
            "global" => {
                let table = builder.global_table_with(topic, Consumed::new(), word.materialized());
                stack.push(Operand::Global(named!(word, named, table)));
            }
            operator
                if ["merge", "with"].contains(&operator) || operator.to_lowercase().ends_with("join") =>
            {
                let (right, left) = (stack.pop().unwrap(), stack.pop().unwrap());
                stack.push(word.on_two(left, right));
            }
            _ => {
                let results = word.on_one(stack.pop().unwrap());
                stack.extend(results);
            }
        }
    }
    builder.build_with(optimization)
}

struct Word<'a> {
    operator: &'a str,
    argument: &'a str,
    options: BTreeMap<&'a str, &'a str>,
}

impl<'a> Word<'a> {
    fn new(word: &'a str) -> Word<'a> {
        let mut parts = word.split(',');
        let head = parts.next().unwrap();
        let (operator, argument) = head.split_once(':').unwrap_or((head, ""));
        Word {
            operator,
            argument,
            options: parts.map(|part| part.split_once('=').unwrap_or((part, ""))).collect(),
        }
    }

    fn has(&self, option: &str) -> bool {
        self.options.contains_key(option)
    }

    fn number(&self, option: &str) -> Option<usize> {
        self.options.get(option).map(|number| number.parse().unwrap())
    }

    fn millis(&self, option: &str) -> Option<Duration> {
        self.number(option).map(|number| Duration::from_millis(number as u64))
    }

    fn length(&self) -> Duration {
        Duration::from_millis(self.argument.parse().unwrap())
    }

    fn grace(&self) -> Duration {
        self.millis("grace").unwrap_or_default()
    }

    fn is_materialized(&self) -> bool {
        self.has("store") || self.has("materialized")
    }

    fn materialized<K: Data, V: Data>(&self) -> Materialized<K, V> {
        self.options.iter().fold(Materialized::new(), |store, (option, value)| match *option {
            "store" => store.name(value),
            "versioned" => store.versioned(self.millis(option).unwrap()),
            "retention" => store.retention(self.millis(option).unwrap()),
            "nocache" => store.without_caching(),
            "nolog" => store.without_logging(),
            "memory" => store.in_memory(),
            _ => store,
        })
    }

    fn stream<K: Key>(&self, stream: KStream<K, Text>) -> Operand {
        K::stream(named!(self, named, stream))
    }

    fn table<K: Key>(&self, table: Table<K>) -> Operand {
        K::table(named!(self, named, table))
    }

    fn counts<K: Key>(&self, counts: KTable<K, i64>) -> Operand {
        K::table(named!(self, named, counts).map_values(|count| Some(count.to_string())))
    }

    fn end(&self, terminal: Terminal) -> Vec<Operand> {
        self.options
            .get("name")
            .into_iter()
            .zip([terminal])
            .for_each(|(name, terminal)| terminal.named(name));
        Vec::new()
    }

    fn on_one(&self, operand: Operand) -> Vec<Operand> {
        let result = match (self.operator, operand) {
            ("to" | "map", Operand::Stream(stream)) => return self.on_any_stream(&stream),
            (_, Operand::WindowedStream(stream)) => return self.on_any_stream(&stream),
            (_, Operand::SessionStream(stream)) => return self.on_any_stream(&stream),
            ("foreach", Operand::Stream(stream)) => return self.end(stream.foreach(|_, _| {})),
            ("split", Operand::Stream(stream)) => return self.split(&stream),
            (_, Operand::Stream(stream)) => self.on_stream(&stream),
            (_, Operand::Table(table)) => self.on_table(table),
            (_, Operand::WindowedTable(table)) => self.on_table(table),
            (_, Operand::SessionTable(table)) => self.on_table(table),
            (_, Operand::GroupedTable(grouped)) => self.on_grouped_table(&grouped),
            ("final", Operand::Grouped(grouped, windows, _)) => Operand::Grouped(grouped, windows, true),
            ("cogroup", Operand::Grouped(grouped, ..)) => {
                Operand::Cogrouped(grouped.cogroup(self.adder()), None)
            }
            ("count" | "reduce" | "aggregate", Operand::Grouped(grouped, windows, on_close)) => {
                self.aggregate(&grouped, windows, on_close)
            }
            ("aggregate", Operand::Cogrouped(cogrouped, windows)) => {
                self.aggregate_together(&cogrouped, windows)
            }
            (_, Operand::Grouped(grouped, ..)) => Operand::Grouped(grouped, Some(self.windows()), false),
            (_, Operand::Cogrouped(cogrouped, _)) => Operand::Cogrouped(cogrouped, Some(self.windows())),
            (operator, Operand::Global(_)) => panic!("{operator}"),
        };
        vec![result]
    }

    fn on_any_stream<K: Key>(&self, stream: &KStream<K, Text>) -> Vec<Operand> {
        match self.operator {
            "to" => self.end(stream.to(self.argument)),
            "map" => vec![self.stream(stream.map(|key, value| (key_of(&value), both(&key.text(), &value))))],
            operator => panic!("{operator}"),
        }
    }

    fn split(&self, stream: &Stream) -> Vec<Operand> {
        let mut split = named!(self, named, stream.split());
        let mut first = split.branch_nullable(|_, value| sum(&flat(value)).is_multiple_of(3));
        if let Some(name) = self.options.get("branch") {
            first = first.named(name);
        }
        let second = split.branch_nullable(|_, value| sum(&flat(value)).is_multiple_of(2));
        let rest = self.has("default").then(|| split.default_branch());
        [first, second].into_iter().chain(rest).map(Operand::Stream).collect()
    }

    fn on_stream(&self, stream: &Stream) -> Operand {
        let store = KeyValueStore::<String, String>::persistent(self.argument);
        let stores: &[&dyn AsRef<StoreSpec>] = if self.argument.is_empty() { &[] } else { &[&store] };
        let grouped = named!(self, name, Grouped::new());
        self.stream(match self.operator {
            "filter" => stream.filter_nullable(|_, value| !sum(&flat(value)).is_multiple_of(4)),
            "filterNot" => stream.filter_nullable(|_, value| sum(&flat(value)) % 4 != 1),
            "mapValues" => stream.map_values(|value| marked(&value, "m")),
            "flatMap" => stream.flat_map(|key, value| [(key_of(&value), value), (some("a"), key.text())]),
            "flatMapValues" => stream.flat_map_values(|value| vec![value.clone(); sum(&value) % 3]),
            "selectKey" => stream.select_key_nullable(|_, value| Some(key_of(&flat(value)))),
            "peek" => stream.peek(|_, _| {}),
            "process" => stream.process(|| Rekey, stores),
            "processValues" => stream.process_values(|| Mark, stores),
            "repartition" => {
                let how = named!(self, name, Repartitioned::new());
                return Operand::Stream(stream.repartition_with(
                    self.argument.parse().into_iter().fold(how, Repartitioned::partitions),
                ));
            }
            "toTable" => return self.table(stream.to_table_with(self.materialized())),
            "groupByKey" => return Operand::Grouped(stream.group_by_key_with(grouped), None, false),
            "groupBy" => {
                return Operand::Grouped(
                    stream.group_by_with(|_, value| key_of(value), grouped),
                    None,
                    false,
                );
            }
            operator => panic!("{operator}"),
        })
    }

    fn on_table<K: Key>(&self, table: Table<K>) -> Operand {
        let test = |_: &K, value: &Text| !sum(value).is_multiple_of(3);
        let transform = |_: &mut TaskContext, _: &K, row: Option<Text>| {
            Ok(row.and_then(|value| marked(&value, "t")).map(Some))
        };
        self.table(match (self.operator, self.is_materialized()) {
            ("filter", false) => table.filter(test),
            ("filter", true) => table.filter_with(test, self.materialized()),
            ("filterNot", false) => table.filter_not(test),
            ("filterNot", true) => table.filter_not_with(test, self.materialized()),
            ("mapValues", false) => table.filter_map_values(|_, value| marked(&value, "m").map(Some)),
            ("mapValues", true) => table.map_values_with(|_, value| marked(&value, "m"), self.materialized()),
            ("transformValues", false) => table.transform_values(transform, &[]),
            ("transformValues", true) => table.transform_values_with(transform, &[], self.materialized()),
            ("toStream", _) => return self.stream(table.with_value_serde(Text::serde()).to_stream()),
            ("suppress", _) => return K::table(table.suppress(self.suppressed())),
            ("groupBy", _) => {
                let selector = |_: &K, value: Text| (key_of(&value), unless(13, &value, value.clone()));
                return Operand::GroupedTable(
                    table.group_by_with(selector, named!(self, name, Grouped::new())),
                );
            }
            (operator, _) => panic!("{operator}"),
        })
    }

    fn suppressed<K: Key>(&self) -> Suppressed<K> {
        let how = if self.argument.is_empty() {
            K::until_window_closes()
        } else {
            Suppressed::until_time_limit(self.length())
        };
        self.options.iter().fold(how, |how, (option, value)| match *option {
            "records" => how.max_records(value.parse().unwrap()),
            "bytes" => how.max_bytes(value.parse().unwrap()),
            "nolog" => how.without_logging(),
            _ => how.name(value),
        })
    }

    fn adder(&self) -> impl Fn(&Text, &Text, Text) -> Text + use<> {
        let deletes = self.has("deletes");
        move |_, value, all| if deletes { unless(11, value, both(&all, value)) } else { both(&all, value) }
    }

    fn initializer(&self) -> impl Fn() -> Text + use<> {
        let first = self.options.get("first").and_then(|first| some(first));
        move || first.clone()
    }

    fn on_grouped_table(&self, grouped: &KGroupedTable<Text, Text>) -> Operand {
        let subtractor = |_: &Text, value: &Text, all| unless(5, value, subtracted(&all, value));
        self.table(match self.operator {
            "count" => return self.counts(grouped.count_with(self.materialized())),
            "reduce" => {
                grouped.reduce_with(reducer, |all, value| subtracted(&all, value), self.materialized())
            }
            _ => grouped.aggregate_with(|| None, self.adder(), subtractor, self.materialized()),
        })
    }

    fn windows(&self) -> Windows {
        let (length, grace) = (self.length(), self.grace());
        Windows::Fixed(match self.operator {
            "tumbling" => {
                TimeWindows::hopping(length, self.millis("advance").unwrap_or(length)).grace(grace).into()
            }
            "unlimited" => TimeWindows::unlimited(self.argument.parse().unwrap()).into(),
            "sliding" => SlidingWindows::of_time_difference(length).grace(grace).into(),
            _ => return Windows::Sessions(SessionWindows::of_inactivity_gap(length).grace(grace)),
        })
    }

    fn aggregate(
        &self,
        grouped: &KGroupedStream<Text, Text>,
        windows: Option<Windows>,
        on_close: bool,
    ) -> Operand {
        macro_rules! aggregate {
            ($grouped:expr $(, $merger:expr)?) => {
                match self.operator {
                    "count" if self.is_materialized() => self.counts($grouped.count_with(self.materialized())),
                    "count" => self.counts($grouped.count()),
                    "reduce" => self.table($grouped.reduce_with(reducer, self.materialized())),
                    _ => self.table($grouped.aggregate_with(self.initializer(), self.adder(), $($merger,)? self.materialized())),
                }
            };
        }
        fn windowed<W>(
            grouped: &KGroupedStream<Text, Text>,
            windows: W,
            on_close: bool,
        ) -> WindowedKStream<Text, Text, W> {
            if on_close {
                grouped.windowed_by(windows).emit_on_window_close()
            } else {
                grouped.windowed_by(windows)
            }
        }
        match windows {
            None => aggregate!(grouped),
            Some(Windows::Fixed(windows)) => aggregate!(windowed(grouped, windows, on_close)),
            Some(Windows::Sessions(windows)) => aggregate!(windowed(grouped, windows, on_close), merger),
        }
    }

    fn aggregate_together(
        &self,
        cogrouped: &CogroupedKStream<Text, Text>,
        windows: Option<Windows>,
    ) -> Operand {
        let (start, store) = (self.initializer(), self.materialized());
        match windows {
            None => self.table(cogrouped.aggregate_with(start, store)),
            Some(Windows::Fixed(windows)) => {
                self.table(cogrouped.windowed_by(windows).aggregate_with(start, store))
            }
            Some(Windows::Sessions(windows)) => {
                self.table(cogrouped.windowed_by(windows).aggregate_with(start, merger, store))
            }
        }
    }

    fn on_two(&self, left: Operand, right: Operand) -> Operand {
        match (left, right) {
            (Operand::Stream(left), Operand::Stream(right)) if self.operator == "merge" => {
                self.stream(left.merge(&right))
            }
            (Operand::Stream(left), Operand::Stream(right)) => {
                Operand::Stream(self.join_streams(&left, &right))
            }
            (Operand::Stream(stream), Operand::Table(table)) => {
                Operand::Stream(self.join_table(&stream, &table))
            }
            (Operand::Stream(stream), Operand::Global(table)) => self.stream(match self.operator {
                "join" => stream.join_global(
                    &table,
                    |_, value| key_of(value),
                    |left, right| joined(Some(left), Some(right)),
                ),
                _ => stream.left_join_global(
                    &table,
                    |_, value| key_of(value),
                    |left, right| joined(Some(left), right),
                ),
            }),
            (Operand::Table(left), Operand::Table(right)) if self.operator.starts_with("foreign") => {
                Operand::Table(self.join_foreign(&left, &right))
            }
            (Operand::Table(left), Operand::Table(right)) => self.join_tables(&left, &right),
            (Operand::WindowedTable(left), Operand::WindowedTable(right)) => self.join_tables(&left, &right),
            (Operand::SessionTable(left), Operand::SessionTable(right)) => self.join_tables(&left, &right),
            (Operand::Cogrouped(cogrouped, _), Operand::Grouped(grouped, ..)) => Operand::Cogrouped(
                cogrouped.cogroup(&grouped, |_, value, all| both(&all, &both(value, &some("w")))),
                None,
            ),
            _ => panic!("{}", self.operator),
        }
    }

    fn join_streams(&self, left: &Stream, right: &Stream) -> Stream {
        let windows = JoinWindows::of_time_difference(self.length()).grace(self.grace());
        let windows = self.millis("before").into_iter().fold(windows, JoinWindows::before);
        let how = self.options.iter().fold(StreamJoined::new(), |how, (option, value)| match *option {
            "name" => how.name(value),
            "store" => how.store_name(value),
            "nolog" => how.without_logging(),
            _ => how,
        });
        match self.operator {
            "join" => left.join_with(right, |_, left, right| joined(Some(left), Some(right)), windows, how),
            "leftJoin" => {
                left.left_join_with(right, |_, left, right| joined(Some(left), right), windows, how)
            }
            _ => left.outer_join_with(right, |_, left, right| joined(left, right), windows, how),
        }
    }

    fn join_table(&self, stream: &Stream, table: &Table) -> Stream {
        let how = self.millis("grace").into_iter().fold(named!(self, name, Joined::new()), Joined::grace);
        match self.operator {
            "join" => stream.join_table_with(table, |_, left, right| joined(Some(left), Some(right)), how),
            _ => stream.left_join_table_with(table, |_, left, right| joined(Some(left), right), how),
        }
    }

    fn join_tables<K: Key>(&self, left: &Table<K>, right: &Table<K>) -> Operand {
        self.table(match (self.operator, self.is_materialized()) {
            ("join", false) => left.join(right, join_inner),
            ("join", true) => left.join_with(right, join_inner, self.materialized()),
            ("leftJoin", false) => left.left_join(right, join_left),
            ("leftJoin", true) => left.left_join_with(right, join_left, self.materialized()),
            (_, false) => left.outer_join(right, joined),
            (_, true) => left.outer_join_with(right, joined, self.materialized()),
        })
    }

    fn join_foreign(&self, left: &Table, right: &Table) -> Table {
        let (how, key) =
            (named!(self, name, TableJoined::new()), |_: &Text, value: &Text| Some(key_of(value)));
        match self.operator {
            "foreignJoin" => left.join_by_foreign_key_with(right, key, join_inner, how, self.materialized()),
            _ => left.left_join_by_foreign_key_with(right, key, join_left, how, self.materialized()),
        }
    }
}

fn reducer(all: Text, value: &Text) -> Text {
    both(&all, value)
}

fn merger(_: &Text, one: Text, other: Text) -> Text {
    both(&one, &other)
}

fn join_inner(left: &Text, right: &Text) -> Text {
    joined(Some(left), Some(right))
}

fn join_left(left: &Text, right: Option<&Text>) -> Text {
    joined(Some(left), right)
}

struct Rekey;

impl Processor<Text, Text> for Rekey {
    fn process(&mut self, context: &mut Context<Text, Text>, record: Record<Text, Text>) -> Outcome {
        let (key, timestamp) = (record.value.as_ref().map(key_of), record.timestamp + 1);
        Ok(context.forward(record.with_key(key).with_timestamp(timestamp))?)
    }
}

struct Mark;

impl FixedKeyProcessor<Text, Text> for Mark {
    fn process(
        &mut self,
        context: &mut FixedKeyContext<Text, Text>,
        record: FixedKeyRecord<Text, Text>,
    ) -> Outcome {
        let value = record.value.as_ref().map(|value| both(value, &some("p")));
        Ok(context.forward(record.with_value(value))?)
    }
}
