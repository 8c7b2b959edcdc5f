//! How many threads the shards get.

/// A thread that is this busy for `OVERLOAD_WINDOW_US` asks for more threads.
pub const OVERLOAD_PERCENT: u64 = 80;
pub const OVERLOAD_WINDOW_US: u64 = 20_000;
/// The shards move to fewer threads only if none would be busier than this. The gap to an overload prevents flapping.
const MERGED_BUSY_MAX: f64 = 0.4;

#[derive(Clone, Copy, Debug)]
pub struct Limits {
    pub shards: usize,
    /// At most `shards`.
    pub cores: usize,
}

#[derive(Debug)]
pub struct Sample {
    /// For each thread, the fraction of the period that it has spent in turns.
    pub busy: Vec<f64>,
    pub is_overloaded: bool,
    pub is_stalled: bool,
}

pub fn threads_for(limits: Limits, sample: &Sample) -> usize {
    if sample.is_stalled {
        return limits.shards;
    }
    // Doubling would leave a burst waiting for several steps.
    if sample.is_overloaded {
        return limits.cores;
    }
    let current = sample.busy.len().min(limits.cores);
    let fits = |count: &usize| {
        (0..*count).all(|first| sample.busy[first..].iter().step_by(*count).sum::<f64>() <= MERGED_BUSY_MAX)
    };
    // With powers of two, a new thread takes over whole threads, whose load is known.
    let mut fewer = (0..).map(|exponent| 1 << exponent).take_while(|count| *count < current);
    fewer.find(fits).unwrap_or(current)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_threads_follow_the_load() {
        let limits = Limits { shards: 16, cores: 6 };
        let calm = |busy: &[f64]| Sample { busy: busy.to_vec(), is_overloaded: false, is_stalled: false };
        for (sample, expected) in [
            (calm(&[0.05; 6]), 1),
            (calm(&[0.1; 6]), 2),
            (calm(&[0.15; 6]), 4),
            (calm(&[0.3; 6]), 6),
            (calm(&[0.3, 0.0, 0.3, 0.0]), 4),
            (calm(&[0.3, 0.3, 0.0, 0.0]), 2),
            (calm(&[0.7]), 1),
            (calm(&[0.9; 16]), 6),
            (Sample { is_overloaded: true, ..calm(&[0.01]) }, 6),
            (Sample { is_stalled: true, ..calm(&[0.0]) }, 16),
            (Sample { is_stalled: true, ..calm(&[0.0; 16]) }, 16),
        ] {
            assert_eq!(threads_for(limits, &sample), expected, "{sample:?}");
        }
    }
}
