/** Composes seeded random programs, which combine operators in ways that no author would think of. */
final class RandomProgram {
    private final Dice dice;
    private int topics, names;

    private RandomProgram(int seed) {
        dice = new Dice("program " + seed);
    }

    static String of(int seed) {
        RandomProgram random = new RandomProgram(seed);
        return random.dice.oneOf("", "optimize:all ") + random.stream(4) + " to:out";
    }

    private String topic() {
        return String.valueOf((char) ('a' + topics++));
    }

    private String name() {
        return dice.below(4) == 0 ? ",name=n" + names++ : "";
    }

    private String store() {
        return dice.oneOf("", "", ",materialized", ",store=s" + names++, ",store=s" + names++ + ",nocache");
    }

    private String stream(int depth) {
        if (depth <= 0) return "stream:" + topic() + name();
        return switch (dice.below(10)) {
            case 0, 1 -> stream(depth - 1) + " " + stateless() + " " + stateless();
            case 2 -> stream(depth - 1) + " " + stream(depth - 2) + " merge" + name();
            case 3 -> stream(depth - 2) + " " + stream(depth - 2) + " " + dice.oneOf("join", "leftJoin", "outerJoin") + ":12,grace=" + dice.below(20) + name();
            case 4 -> stream(depth - 1) + " " + table(depth - 2) + " " + dice.oneOf("join", "leftJoin") + name();
            case 5 -> stream(depth - 1) + " " + stateless() + " dup " + grouped() + " reduce" + store() + " toStream to:side" + names++;
            case 6 -> stream(depth - 1) + " " + grouped() + " " + windowed() + " toStream map";
            default -> table(depth - 1) + " toStream" + name();
        };
    }

    private String stateless() {
        return dice.oneOf("filter", "filterNot", "map", "mapValues", "flatMap", "flatMapValues", "selectKey", "selectKey", "peek",
                "repartition", "process", "processValues") + name();
    }

    private String grouped() {
        return dice.oneOf("groupBy", "groupByKey") + name();
    }

    private String windowed() {
        String windows = dice.oneOf("tumbling:20", "tumbling:20,advance=7", "session:6", "sliding:15") + ",grace=" + dice.below(20);
        String aggregated = windows + " aggregate" + store() + name() + (windows.startsWith("tumbling") ? "" : ",retention=1000");
        return windows.startsWith("sliding") ? aggregated : aggregated + dice.oneOf("", " suppress");
    }

    private String table(int depth) {
        if (depth <= 0) return "table:" + topic() + store() + name();
        return switch (dice.below(9)) {
            case 0, 1 -> table(depth - 1) + " " + dice.oneOf("filter", "filterNot", "mapValues", "transformValues") + store() + name();
            case 2 -> table(depth - 1) + " " + table(depth - 2) + " " + dice.oneOf("join", "leftJoin", "outerJoin") + store() + name();
            case 3 -> table(depth - 1) + " " + table(depth - 2) + " " + dice.oneOf("foreignJoin", "foreignLeftJoin") + store() + name();
            case 4 -> table(depth - 1) + " groupBy" + name() + " " + dice.oneOf("reduce", "aggregate,deletes") + store() + name();
            case 5 -> table(depth - 1) + " suppress:15" + dice.oneOf("", ",records=2") + name();
            case 6 -> stream(depth - 1) + " toTable" + store() + name();
            default -> stream(depth - 1) + " " + grouped() + " " + dice.oneOf("reduce", "aggregate,deletes") + store() + name();
        };
    }
}
