/** Seeded numbers. The Rust tests compute the same sequence, so that no input has to be stored. */
final class Dice {
    private long state;

    Dice(String seed) {
        state = digest(seed);
    }

    /** A number from 0 to limit - 1. */
    int below(int limit) {
        state = state * 6364136223846793005L + 1442695040888963407L;
        return (int) ((state >>> 33) % limit);
    }

    String oneOf(String... choices) {
        return choices[below(choices.length)];
    }

    /** FNV-1a of ASCII text, 64 bits. */
    static long digest(String text) {
        long hash = 0xcbf29ce484222325L;
        for (char next : text.toCharArray()) {
            hash = (hash ^ next) * 0x100000001b3L;
        }
        return hash;
    }
}
