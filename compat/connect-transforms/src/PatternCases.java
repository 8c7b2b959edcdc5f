import java.text.ParseException;
import java.text.SimpleDateFormat;
import java.util.*;
import java.util.regex.Pattern;

/** Prints what Java makes of date patterns, regular expressions and replacements. The argument is the number of random cases of each kind. */
public class PatternCases {
    private static final Random RANDOM = new Random(1);
    private static final long NOW = 1700000000000L, YEAR = 31556952000L;

    private static String pick(String choices) {
        String[] all = choices.split(" ");
        return all[RANDOM.nextInt(all.length)].replace('_', ' ');
    }

    private static String some(String choices, int most) {
        var text = new StringBuilder();
        for (int i = RANDOM.nextInt(most); i >= 0; i--) text.append(pick(choices));
        return text.toString();
    }

    private static SimpleDateFormat format(String pattern) {
        var format = new SimpleDateFormat(pattern, Locale.US);
        format.setTimeZone(TimeZone.getTimeZone("UTC"));
        format.set2DigitYearStart(new Date(NOW - 80 * YEAR));
        return format;
    }

    private static void parse(String pattern, String text) {
        Long time;
        try {
            time = format(pattern).parse(text).getTime();
        } catch (ParseException e) {
            time = null;
        }
        Notation.print(Arrays.asList("parse", pattern, text, time));
    }

    private static void date(String pattern, long time) {
        String text;
        try {
            text = format(pattern).format(new Date(time));
        } catch (IllegalArgumentException e) {
            text = null;
        }
        Notation.print(Arrays.asList("format", pattern, time, text));
        if (text == null) return;
        parse(pattern, text);
        int at = RANDOM.nextInt(text.length() + 1);
        parse(pattern, text.substring(0, at) + pick("0 3 9 - _ x") + text.substring(Math.min(text.length(), at + RANDOM.nextInt(2))));
    }

    private static void route(String regex, String replacement, String topic) {
        Object result;
        try {
            var matcher = Pattern.compile(regex).matcher(topic);
            result = matcher.matches() ? matcher.replaceFirst(replacement) : null;
        } catch (RuntimeException e) {
            result = false;
        }
        Notation.print(Arrays.asList("route", regex, replacement, topic, result));
    }

    public static void main(String[] args) {
        Locale.setDefault(Locale.US);
        for (String zone : "UTC GMT gmt GMT+5:30 GMT-08:00 GMT+5 +0530 -0800 +05:30 +05 Z +2400 EST EDT CST CDT MST MDT PST PDT CET CEST EET EEST WET WEST JST KST MSK AEST AEDT Mars".split(" ")) {
            for (String letters : List.of("z", "X", "XX", "XXX")) parse("yyyy-MM-dd HH:mm " + letters, "2023-07-01 12:00 " + zone);
        }
        for (String text : List.of("2023-02-30T25:61:61.123456", "1582-10-10T00:00:00.0", "0001-01-01T00:00:00.0", "23-1-2T3:4:5.6", "2023-01-02")) {
            parse("yyyy-MM-dd'T'HH:mm:ss.SSS", text);
        }
        for (int i = 0; i < Integer.parseInt(args[0]); i++) {
            long time = RANDOM.nextInt(8) == 0 ? -RANDOM.nextLong(400 * YEAR, 3000 * YEAR) : RANDOM.nextLong(-100 * YEAR, 150 * YEAR);
            // Weeks are hardest around the start of a year.
            if (RANDOM.nextInt(4) == 0) time = time / YEAR * YEAR + RANDOM.nextLong(-YEAR / 50, YEAR / 50);
            date(some("yyyy yyyy- yy y/ YYYY- YY MM MM- M/ MMM_ MMMM LLL dd dd_ d. D_ DDD ww w- W_ F_ EEE,_ EEEE u_ a_ G_ HH HH: k: KK h: mm mm: ss ss. SSS S "
                + "z_ zzzz Z X XXX 'T' '' 'o''clock' " + pick("- - - - - - q ' XXXX"), 7), time);
            route(pick("(.*) (a)(b)?(.*) (?<n>\\w+)\\.(.*) (.)(.)(.)(.)(.)(.)(.)(.)(.)(.)(.*) a|ab.*"), some("x $0 $1 $2 $3 1 0 ${n} \\$ \\\\ \\x - " + pick("x x x $ \\ ${m} ${ {"), 4), pick("ab.cdefghijkl a.b"));
            route(some("a b . .* .+? \\. \\d \\w+ \\W \\s [a-c]+ [^.]* [\\w.-]+ [a-z&&[^b]] (a|b) (?i) (?!b) (?=a) (.)\\1 a*+ a{1,2} \\Qa.\\E \\p{Alpha}+ \\p{Lu} \\- \\< \\b ^ $ é "
                + pick(". . . ( [ \\y"), 3), "<$0>", pick("a ab aa a.b A a-1 é a_b <"));
        }
    }
}
