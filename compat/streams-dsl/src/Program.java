import java.time.Duration;
import java.time.Instant;
import java.util.*;
import java.util.function.Function;
import java.util.regex.Pattern;
import org.apache.kafka.common.serialization.*;
import org.apache.kafka.streams.*;
import org.apache.kafka.streams.kstream.*;
import org.apache.kafka.streams.processor.api.*;
import org.apache.kafka.streams.state.*;

/** Builds a topology from one line of programs.txt, which describes the language. */
@SuppressWarnings({"unchecked", "rawtypes"})
final class Program {
    private static final Serde<String> TEXT = Serdes.String();
    private final StreamsBuilder builder = new StreamsBuilder();
    private final Deque<Object> stack = new ArrayDeque<>();
    private final Properties properties = new Properties();
    private Map<String, String> options;
    private String argument;

    static Topology build(String line) {
        Program program = new Program();
        for (String word : line.split(" ")) {
            program.step(word);
        }
        return program.builder.build(program.properties);
    }

    static String text(Object value) {
        return value == null ? "-" : value.toString();
    }

    static int sum(Object value) {
        return text(value).chars().sum();
    }

    static String both(Object left, Object right) {
        String all = text(left) + text(right);
        return all.substring(Math.max(0, all.length() - 20));
    }

    static String unless(int divisor, Object value, String result) {
        return sum(value) % divisor == 0 ? null : result;
    }

    static String keyOf(Object value) {
        int index = sum(value) % 5;
        return index == 4 ? null : "abcd".substring(index, index + 1);
    }

    static String keyText(Object key) {
        return key instanceof Windowed w ? w.key() + "@" + w.window().start() + "/" + w.window().end() : text(key);
    }

    private void step(String word) {
        String[] parts = word.split(","), head = parts[0].split(":");
        argument = head.length > 1 ? head[1] : null;
        options = new HashMap<>();
        for (int i = 1; i < parts.length; i++) {
            String[] pair = parts[i].split("=");
            options.put(pair[0], pair.length > 1 ? pair[1] : "");
        }
        Object result = apply(head[0]);
        if (result != null) {
            stack.push(result);
        }
    }

    private Object apply(String operator) {
        switch (operator) {
            case "optimize" -> properties.put("topology.optimization", argument.replace('+', ','));
            case "cached", "uncached", "keyed", "describe" -> { }
            case "dup" -> stack.push(stack.peek());
            case "drop" -> stack.pop();
            case "swap" -> {
                Object top = stack.pop(), below = stack.pop();
                stack.push(top);
                stack.push(below);
            }
            case "stream" -> stack.push(builder.stream(List.of(argument.split("\\+")), consumed()));
            case "pattern" -> stack.push(builder.stream(Pattern.compile(argument), consumed()));
            case "table" -> stack.push(builder.table(argument, consumed(), materialized(TEXT)));
            case "global" -> stack.push(isMaterialized() ? builder.globalTable(argument, consumed(), materialized(TEXT)) : builder.globalTable(argument, consumed()));
            case "store" -> builder.addStateStore(Stores.keyValueStoreBuilder(Stores.persistentKeyValueStore(argument), TEXT, TEXT));
            default -> {
                return operator.toLowerCase().endsWith("join") ? join(operator) : onTop(operator, stack.pop());
            }
        }
        return null;
    }

    private Object onTop(String operator, Object top) {
        if (top instanceof KStream stream) return onStream(operator, stream);
        if (top instanceof KTable table) return onTable(operator, table);
        if (top instanceof KGroupedTable grouped) return onGroupedTable(operator, grouped);
        return switch (operator) {
            case "tumbling", "sliding", "session", "unlimited" -> windowed(operator, top);
            case "final" -> top instanceof TimeWindowedKStream windowed
                    ? windowed.emitStrategy(EmitStrategy.onWindowClose())
                    : ((SessionWindowedKStream) top).emitStrategy(EmitStrategy.onWindowClose());
            case "cogroup" -> ((KGroupedStream) top).cogroup(adder());
            case "with" -> ((CogroupedKStream) stack.pop()).cogroup((KGroupedStream) top, (k, v, all) -> both(all, both(v, "w")));
            case "count" -> asText(count(top));
            case "reduce" -> reduce(top);
            case "aggregate" -> aggregate(top);
            default -> throw new Error(operator);
        };
    }

    private Object onStream(String operator, KStream<Object, String> stream) {
        switch (operator) {
            case "to" -> stream.to(argument, Produced.<Object, String>as(name()));
            case "foreach" -> stream.foreach((k, v) -> { }, named());
            case "split" -> {
                BranchedKStream<Object, String> split = name() == null ? stream.split() : stream.split(named());
                split.branch((k, v) -> sum(v) % 3 == 0, Branched.withConsumer(stack::push, options.get("branch")));
                split.branch((k, v) -> sum(v) % 2 == 0, Branched.withConsumer(stack::push));
                if (options.containsKey("default")) split.defaultBranch(Branched.withConsumer(stack::push));
            }
            default -> {
                return streamResult(operator, stream);
            }
        }
        return null;
    }

    private Object streamResult(String operator, KStream<Object, String> stream) {
        String[] stores = argument == null ? new String[0] : new String[] {argument};
        return switch (operator) {
            case "filter" -> stream.filter((k, v) -> sum(v) % 4 != 0, named());
            case "filterNot" -> stream.filterNot((k, v) -> sum(v) % 4 == 1, named());
            case "map" -> stream.map((k, v) -> KeyValue.pair(keyOf(v), both(keyText(k), v)), named());
            case "mapValues" -> stream.mapValues(v -> unless(7, v, both(v, "m")), named());
            case "flatMap" -> stream.flatMap((k, v) -> List.of(KeyValue.pair(keyOf(v), v), KeyValue.pair("a", keyText(k))), named());
            case "flatMapValues" -> stream.flatMapValues(v -> Collections.nCopies(sum(v) % 3, v), named());
            case "selectKey" -> stream.selectKey((k, v) -> keyOf(v), named());
            case "peek" -> stream.peek((k, v) -> { }, named());
            case "merge" -> ((KStream) stack.pop()).merge(stream, named());
            case "repartition" -> {
                Repartitioned<Object, String> how = Repartitioned.as(name());
                yield stream.repartition(argument == null ? how : how.withNumberOfPartitions(Integer.parseInt(argument)));
            }
            case "toTable" -> stream.toTable(named(), materialized(TEXT));
            case "groupByKey" -> stream.groupByKey(grouped());
            case "groupBy" -> stream.groupBy((k, v) -> keyOf(v), grouped());
            case "process" -> name() == null ? stream.process(Rekey::new, stores) : stream.process(Rekey::new, named(), stores);
            case "processValues" -> name() == null ? stream.processValues(Mark::new, stores) : stream.processValues(Mark::new, named(), stores);
            default -> throw new Error(operator);
        };
    }

    static final class Rekey extends ContextualProcessor<Object, String, String, String> {
        public void process(org.apache.kafka.streams.processor.api.Record<Object, String> record) {
            context().forward(record.withKey(keyOf(record.value())).withTimestamp(record.timestamp() + 1));
        }
    }

    static final class Mark extends ContextualFixedKeyProcessor<Object, String, String> {
        public void process(FixedKeyRecord<Object, String> record) {
            context().forward(record.withValue(both(record.value(), "p")));
        }
    }

    static final class Transform implements ValueTransformerWithKey<Object, String, String> {
        public void init(org.apache.kafka.streams.processor.ProcessorContext context) { }
        public String transform(Object key, String value) { return value == null ? null : unless(7, value, both(value, "t")); }
        public void close() { }
    }

    private Object onTable(String operator, KTable<Object, String> table) {
        Predicate<Object, String> test = (k, v) -> sum(v) % 3 != 0;
        ValueMapper<String, String> mapper = v -> unless(7, v, both(v, "m"));
        return switch (operator) {
            case "filter" -> isMaterialized() ? table.filter(test, named(), materialized(TEXT)) : table.filter(test, named());
            case "filterNot" -> isMaterialized() ? table.filterNot(test, named(), materialized(TEXT)) : table.filterNot(test, named());
            case "mapValues" -> isMaterialized() ? table.mapValues(mapper, named(), materialized(TEXT)) : table.mapValues(mapper, named());
            case "transformValues" -> isMaterialized() ? table.transformValues(Transform::new, materialized(TEXT), named()) : table.transformValues(Transform::new, named());
            case "toStream" -> table.toStream(named());
            case "groupBy" -> table.groupBy((k, v) -> KeyValue.pair(keyOf(v), unless(13, v, v)), grouped());
            case "suppress" -> table.suppress(suppressed());
            default -> throw new Error(operator);
        };
    }

    private Suppressed suppressed() {
        Suppressed.BufferConfig buffer = Suppressed.BufferConfig.unbounded();
        if (options.containsKey("records")) buffer = Suppressed.BufferConfig.maxRecords(number("records"));
        if (options.containsKey("bytes")) buffer = Suppressed.BufferConfig.maxBytes(number("bytes"));
        if (options.containsKey("nolog")) buffer = buffer.withLoggingDisabled();
        Suppressed how = argument == null
                ? Suppressed.untilWindowCloses(buffer.shutDownWhenFull())
                : Suppressed.untilTimeLimit(length(), buffer);
        return name() == null ? how : how.withName(name());
    }

    private Object onGroupedTable(String operator, KGroupedTable<Object, String> grouped) {
        return switch (operator) {
            case "count" -> asText(grouped.count(named(), materialized(Serdes.Long())));
            case "reduce" -> grouped.reduce(Program::both, (all, v) -> both(all, both("~", v)), named(), materialized(TEXT));
            case "aggregate" -> grouped.aggregate(() -> null, adder(), (k, v, all) -> unless(5, v, both(all, both("~", v))), named(), materialized(TEXT));
            default -> throw new Error(operator);
        };
    }

    private Object windowed(String kind, Object top) {
        Duration grace = millis("grace");
        if (kind.equals("sliding")) {
            SlidingWindows windows = SlidingWindows.ofTimeDifferenceAndGrace(length(), grace);
            return top instanceof KGroupedStream grouped ? grouped.windowedBy(windows) : ((CogroupedKStream) top).windowedBy(windows);
        }
        if (kind.equals("session")) {
            SessionWindows windows = SessionWindows.ofInactivityGapAndGrace(length(), grace);
            return top instanceof KGroupedStream grouped ? grouped.windowedBy(windows) : ((CogroupedKStream) top).windowedBy(windows);
        }
        Windows windows = kind.equals("unlimited")
                ? UnlimitedWindows.of().startOn(Instant.ofEpochMilli(length().toMillis()))
                : TimeWindows.ofSizeAndGrace(length(), grace).advanceBy(options.containsKey("advance") ? millis("advance") : length());
        return top instanceof KGroupedStream grouped ? grouped.windowedBy(windows) : ((CogroupedKStream) top).windowedBy(windows);
    }

    private KTable count(Object top) {
        Materialized store = materialized(Serdes.Long());
        if (top instanceof KGroupedStream grouped) return isMaterialized() ? grouped.count(named(), store) : grouped.count(named());
        if (top instanceof TimeWindowedKStream windowed) return isMaterialized() ? windowed.count(named(), store) : windowed.count(named());
        SessionWindowedKStream sessions = (SessionWindowedKStream) top;
        return isMaterialized() ? sessions.count(named(), store) : sessions.count(named());
    }

    private static KTable asText(KTable<Object, Long> counts) {
        return counts.mapValues(count -> count.toString());
    }

    private KTable reduce(Object top) {
        Reducer<String> reducer = Program::both;
        if (top instanceof KGroupedStream grouped) return grouped.reduce(reducer, named(), materialized(TEXT));
        if (top instanceof TimeWindowedKStream windowed) return windowed.reduce(reducer, named(), materialized(TEXT));
        return ((SessionWindowedKStream) top).reduce(reducer, named(), materialized(TEXT));
    }

    private Aggregator<Object, String, String> adder() {
        boolean deletes = options.containsKey("deletes");
        return (k, v, all) -> deletes ? unless(11, v, both(all, v)) : both(all, v);
    }

    private KTable aggregate(Object top) {
        String first = options.get("first");
        Initializer<String> start = () -> first;
        Merger<Object, String> merger = (k, one, other) -> both(one, other);
        Materialized store = materialized(TEXT);
        if (top instanceof KGroupedStream grouped) return grouped.aggregate(start, adder(), named(), store);
        if (top instanceof TimeWindowedKStream windowed) return windowed.aggregate(start, adder(), named(), store);
        if (top instanceof SessionWindowedKStream sessions) return sessions.aggregate(start, adder(), merger, named(), store);
        if (top instanceof CogroupedKStream cogrouped) return cogrouped.aggregate(start, named(), store);
        if (top instanceof TimeWindowedCogroupedKStream windowed) return windowed.aggregate(start, named(), store);
        return ((SessionWindowedCogroupedKStream) top).aggregate(start, merger, named(), store);
    }

    private Object join(String operator) {
        Object right = stack.pop(), left = stack.pop();
        ValueJoiner<String, String, String> joiner = (l, r) -> both(l, both("+", r));
        boolean inner = operator.equals("join");
        if (left instanceof KTable table) return joinTables(operator, table, (KTable) right, joiner);
        KStream<Object, String> stream = (KStream) left;
        if (right instanceof GlobalKTable global) {
            KeyValueMapper<Object, String, String> key = (k, v) -> keyOf(v);
            return inner ? stream.join(global, key, joiner, named()) : stream.leftJoin(global, key, joiner, named());
        }
        if (right instanceof KTable table) {
            Joined how = Joined.as(name()).withGracePeriod(options.containsKey("grace") ? millis("grace") : null);
            return inner ? stream.join(table, joiner, how) : stream.leftJoin(table, joiner, how);
        }
        JoinWindows windows = JoinWindows.ofTimeDifferenceAndGrace(length(), millis("grace"));
        if (options.containsKey("before")) windows = windows.before(millis("before"));
        StreamJoined how = StreamJoined.with(null, null, null).withName(name()).withStoreName(options.get("store"));
        if (options.containsKey("nolog")) how = how.withLoggingDisabled();
        KStream other = (KStream) right;
        if (inner) return stream.join(other, joiner, windows, how);
        return operator.equals("leftJoin") ? stream.leftJoin(other, joiner, windows, how) : stream.outerJoin(other, joiner, windows, how);
    }

    private Object joinTables(String operator, KTable left, KTable right, ValueJoiner<String, String, String> joiner) {
        Function<String, String> key = Program::keyOf;
        Materialized store = materialized(TEXT);
        return switch (operator) {
            case "join" -> isMaterialized() ? left.join(right, joiner, named(), store) : left.join(right, joiner, named());
            case "leftJoin" -> isMaterialized() ? left.leftJoin(right, joiner, named(), store) : left.leftJoin(right, joiner, named());
            case "outerJoin" -> isMaterialized() ? left.outerJoin(right, joiner, named(), store) : left.outerJoin(right, joiner, named());
            case "foreignJoin" -> left.join(right, key, joiner, TableJoined.as(name()), store);
            case "foreignLeftJoin" -> left.leftJoin(right, key, joiner, TableJoined.as(name()), store);
            default -> throw new Error(operator);
        };
    }

    private boolean isMaterialized() {
        return options.containsKey("store") || options.containsKey("materialized");
    }

    private Materialized materialized(Serde values) {
        String store = options.get("store");
        Materialized how = store == null ? Materialized.with(null, null) : Materialized.as(store);
        if (options.containsKey("versioned")) how = Materialized.as(Stores.persistentVersionedKeyValueStore(store, millis("versioned")));
        if (options.containsKey("retention")) how.withRetention(millis("retention"));
        if (options.containsKey("nocache")) how.withCachingDisabled();
        if (options.containsKey("nolog")) how.withLoggingDisabled();
        if (options.containsKey("memory")) how.withStoreType(Materialized.StoreType.IN_MEMORY);
        Serde keys = options.containsKey("size") ? WindowedSerdes.timeWindowedSerdeFrom(String.class, number("size")) : TEXT;
        return how.withKeySerde(keys).withValueSerde(values);
    }

    private Consumed<String, String> consumed() {
        return Consumed.with(TEXT, TEXT).withName(name());
    }

    private Grouped grouped() {
        return Grouped.with(name(), TEXT, TEXT);
    }

    private String name() {
        return options.get("name");
    }

    private Named named() {
        return new Named(name()) { };
    }

    private long number(String option) {
        return Long.parseLong(options.getOrDefault(option, "0"));
    }

    private Duration millis(String option) {
        return Duration.ofMillis(number(option));
    }

    private Duration length() {
        return Duration.ofMillis(Long.parseLong(argument));
    }
}
