//! The instructions of a compiled pattern. Each goes on with the next one unless it says otherwise.

use std::ops::Range;

use fancy_regex::Assertion;

use super::set::Set;

/// The position of an instruction.
pub type Address = usize;
/// The position of a register. Group `n` has its start in `2n` and its end in `2n + 1`; the others follow.
pub type Register = usize;

/// The `max` of a repetition without one.
pub const UNLIMITED: usize = usize::MAX;

#[derive(Clone, Debug, Default)]
pub struct Program {
    pub instructions: Vec<Instruction>,
    pub sets: Vec<Set>,
    pub loops: Vec<Loop>,
    pub group_count: usize,
    pub register_count: usize,
    /// The rows that the memo needs for all joins.
    pub row_count: usize,
    /// Whether a match depends on what groups have captured. Such a program cannot use the memo.
    pub reads_groups: bool,
}

/// A look-behind reads the text from right to left.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Direction {
    Forward,
    Backward,
}

#[derive(Clone, Copy, Debug)]
pub struct Counts {
    pub min: usize,
    pub max: usize,
    pub is_greedy: bool,
}

/// A repetition of more than a single character.
#[derive(Clone, Debug)]
pub struct Loop {
    pub counts: Counts,
    pub counter: Register,
    /// Where the current iteration has begun. Only a body that can match nothing needs it.
    pub start: Option<Register>,
    pub exit: Address,
    /// The loop around this one, within the same look-around or atomic group.
    pub outer: Option<usize>,
}

impl Loop {
    /// The number of values that the counter takes. Without a maximum it stops counting at the minimum.
    pub fn counter_values(&self) -> usize {
        let Counts { min, max, .. } = self.counts;
        (if max == UNLIMITED { min } else { max }).saturating_add(1)
    }
}

/// A place that several paths reach. It has one row of the memo for each state of the loops around it.
#[derive(Clone, Copy, Debug)]
pub struct Join {
    pub first_row: usize,
    pub innermost_loop: Option<usize>,
}

/// What a nested search decides.
#[derive(Clone, Copy, Debug)]
pub enum Nesting {
    /// Goes on from the end of its first match.
    Atomic,
    Look,
    NegativeLook,
    /// Like `Atomic`, but without a match it goes on at the address.
    Condition(Address),
}

#[derive(Clone, Debug)]
pub enum Instruction {
    Character(char, Direction),
    /// One member of the set at this position in `Program::sets`.
    Member(usize, Direction),
    /// A repetition of a set. Unless its count is fixed, a `Join` follows.
    Run(usize, Direction, Counts),
    Assert(Assertion),
    /// `\G`: the position at which the search has begun.
    AtSearchStart,
    /// Tries the next instruction, and then the address.
    Split(Address),
    Jump(Address),
    Join(Join),
    /// Notes the position at which a group opens.
    Open(Register),
    Close {
        group: usize,
        opened: Register,
    },
    /// `\K`: the match begins here.
    RestartMatch,
    Backreference {
        group: usize,
        ignores_case: bool,
        direction: Direction,
    },
    IsCaptured(usize),
    /// These three name a position in `Program::loops`.
    EnterLoop(usize),
    DecideLoop(usize),
    BeginIteration(usize),
    /// Searches from the next instruction to its `EndNested`, and goes on at `next`. `rows` are those of its joins.
    Nested {
        nesting: Nesting,
        next: Address,
        rows: Range<usize>,
    },
    EndNested,
    Fail,
    Match,
}
