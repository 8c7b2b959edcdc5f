//! Runs a program on a text. A step is one instruction, or one character of a repetition. Positions are byte offsets at
//! the boundaries of characters.

use std::ops::Range;

use fancy_regex::Assertion;

use super::memo::Memo;
use super::program::{Address, Counts, Direction, Instruction, Join, Nesting, Program, Register, UNLIMITED};
use super::{Groups, assertions};
use crate::Error;

/// 64 MiB. A repeated group needs one or two frames for each iteration.
const FRAMES_MAX: usize = 4 << 20;
/// The value of a register that holds no position. Texts are shorter.
const UNSET: u32 = u32::MAX;

/// The next instruction, and the position in the text.
type State = (Address, usize);

/// What to do when a path fails. The numbers have 32 bits to keep the stack small.
#[derive(Clone, Copy)]
enum Frame {
    Restore {
        register: u32,
        value: u32,
    },
    Choice {
        address: u32,
        position: u32,
    },
    /// The greedy `Run` at `address` gives a character back, until it is at `least`.
    Shorten {
        address: u32,
        position: u32,
        least: u32,
    },
    /// The lazy `Run` at `address`, which has `count` characters, takes another one.
    Lengthen {
        address: u32,
        position: u32,
        count: u32,
    },
}

/// The searches of one pattern in one text.
pub struct Search<'a> {
    program: &'a Program,
    text: &'a str,
    steps_left: &'a mut usize,
    registers: Vec<u32>,
    stack: Vec<Frame>,
    memo: Option<Memo>,
    /// The memo is built when fewer steps than these are left.
    memo_threshold: usize,
    from: usize,
    is_whole: bool,
    captures: bool,
}

impl<'a> Search<'a> {
    pub(super) fn new(program: &'a Program, text: &'a str, steps_left: &'a mut usize) -> Search<'a> {
        Search {
            program,
            text,
            steps_left,
            registers: Vec::new(),
            stack: Vec::new(),
            memo: None,
            memo_threshold: 0,
            from: 0,
            is_whole: false,
            captures: false,
        }
    }

    /// Lets only the whole text match.
    pub fn whole(self) -> Search<'a> {
        Search { is_whole: true, ..self }
    }

    pub fn is_match(mut self) -> Result<bool, Error> {
        self.captures = self.program.reads_groups;
        Ok(self.first_match(0)?.is_some())
    }

    /// The groups of the first match that begins at or after `from`, which must be the boundary of a character.
    pub fn groups_from(&mut self, from: usize) -> Result<Option<Groups>, Error> {
        self.captures = true;
        let Some(found) = self.first_match(from)? else { return Ok(None) };
        let mut groups: Groups = (0..self.program.group_count).map(|group| self.group(group)).collect();
        let start = if self.registers[0] == UNSET { found.start } else { self.registers[0] as usize };
        groups[0] = Some(start.clamp(found.start, found.end)..found.end);
        Ok(Some(groups))
    }

    fn first_match(&mut self, from: usize) -> Result<Option<Range<usize>>, Error> {
        self.reset(from)?;
        let is_anchored = matches!(self.program.instructions[0], Instruction::Assert(Assertion::StartText));
        let mut start = from;
        loop {
            if let Some(end) = self.run((0, start))? {
                return Ok(Some(start..end));
            }
            match self.read(start, Direction::Forward) {
                Some((_, next)) if !self.is_whole && !is_anchored => start = next,
                _ => return Ok(None),
            }
        }
    }

    fn reset(&mut self, from: usize) -> Result<(), Error> {
        if self.text.len() >= UNSET as usize {
            return Err(Error::TooManySteps);
        }
        self.from = from;
        self.stack.clear();
        self.registers.clear();
        self.registers.resize(self.program.register_count, UNSET);
        self.memo = None;
        self.memo_threshold = match Memo::words(self.program.row_count, self.text.len()) {
            Some(words) if !self.program.reads_groups => self.steps_left.saturating_sub(16 * words),
            _ => 0,
        };
        self.spend(self.program.register_count / 4)
    }

    fn spend(&mut self, steps: usize) -> Result<(), Error> {
        if *self.steps_left <= steps || self.stack.len() >= FRAMES_MAX {
            *self.steps_left = 0;
            return Err(Error::TooManySteps);
        }
        *self.steps_left -= steps;
        if *self.steps_left < self.memo_threshold {
            self.memo_threshold = 0;
            self.memo = Some(Memo::new(self.program.row_count, self.text.len()));
        }
        Ok(())
    }

    /// Returns the end of the first path that reaches `Match` or `EndNested`. Without one, the stack is as before.
    fn run(&mut self, mut state: State) -> Result<Option<usize>, Error> {
        let base = self.stack.len();
        loop {
            self.spend(1)?;
            let (address, position) = state;
            let next = match &self.program.instructions[address] {
                Instruction::Match if self.is_whole && position < self.text.len() => None,
                Instruction::Match | Instruction::EndNested => return Ok(Some(position)),
                Instruction::Nested { nesting, next, rows } => self.nested(state, *nesting, *next, rows)?,
                instruction => self.execute(instruction, state)?,
            };
            match next.or_else(|| self.backtrack(base)) {
                Some(next) => state = next,
                None => return Ok(None),
            }
        }
    }

    /// Gives `None` if the path fails.
    fn execute(&mut self, instruction: &Instruction, state: State) -> Result<Option<State>, Error> {
        let (address, position) = state;
        let stay_if = |holds: bool| holds.then_some(position);
        let end = match *instruction {
            Instruction::Character(wanted, direction) => {
                self.read(position, direction).filter(|(found, _)| *found == wanted).map(|(_, next)| next)
            }
            Instruction::Member(set, direction) => self.read_member(set, position, direction),
            Instruction::Run(set, direction, counts) => self.repeat(state, set, direction, counts)?,
            Instruction::Assert(assertion) => stay_if(assertions::holds(assertion, self.text, position)),
            Instruction::AtSearchStart => stay_if(position == self.from),
            Instruction::IsCaptured(group) => stay_if(self.group(group).is_some()),
            Instruction::Join(join) => stay_if(self.is_first_visit(join, position)),
            Instruction::Backreference { group, ignores_case, direction } => {
                self.backreference(group, ignores_case, position, direction)?
            }
            Instruction::Jump(target) => return Ok(Some((target, position))),
            Instruction::DecideLoop(id) => return Ok(Some((self.decide_loop(id, state), position))),
            Instruction::Fail => None,
            _ => {
                self.note(instruction, position);
                Some(position)
            }
        };
        Ok(end.map(|end| (address + 1, end)))
    }

    /// Executes the instructions that only change registers or the stack.
    fn note(&mut self, instruction: &Instruction, position: usize) {
        let here = position as u32;
        match *instruction {
            Instruction::Split(target) => {
                self.stack.push(Frame::Choice { address: target as u32, position: here })
            }
            Instruction::Open(register) if self.captures => self.write(register, here),
            Instruction::Close { group, opened } if self.captures => {
                // In a look-behind, a group opens at its end.
                let opened = self.registers[opened];
                self.write(2 * group, opened.min(here));
                self.write(2 * group + 1, opened.max(here));
            }
            Instruction::RestartMatch => self.write(0, here),
            Instruction::EnterLoop(id) => self.set_loop(id, 0, UNSET),
            Instruction::BeginIteration(id) => {
                let repeated = &self.program.loops[id];
                let count = self.registers[repeated.counter];
                let is_counting = (count as usize) + 1 < repeated.counter_values();
                self.set_loop(id, count.saturating_add(is_counting.into()), here);
            }
            _ => {}
        }
    }

    fn set_loop(&mut self, id: usize, count: u32, start: u32) {
        let repeated = &self.program.loops[id];
        self.write(repeated.counter, count);
        if let Some(register) = repeated.start {
            self.write(register, start);
        }
    }

    fn decide_loop(&mut self, id: usize, (address, position): State) -> Address {
        let repeated = &self.program.loops[id];
        let count = self.registers[repeated.counter] as usize;
        let body = address + 1;
        if count < repeated.counts.min {
            return body;
        }
        // As in Java, an iteration that has matched nothing is the last one.
        let was_empty = repeated.start.is_some_and(|start| self.registers[start] as usize == position);
        if count == repeated.counts.max || was_empty {
            return repeated.exit;
        }
        let (first, second) =
            if repeated.counts.is_greedy { (body, repeated.exit) } else { (repeated.exit, body) };
        self.stack.push(Frame::Choice { address: second as u32, position: position as u32 });
        first
    }

    fn repeat(
        &mut self,
        (address, start): State,
        set: usize,
        direction: Direction,
        counts: Counts,
    ) -> Result<Option<usize>, Error> {
        let mut position = start;
        for _ in 0..counts.min {
            self.spend(1)?;
            let Some(next) = self.read_member(set, position, direction) else { return Ok(None) };
            position = next;
        }
        let least = position as u32;
        if !counts.is_greedy {
            self.stack.push(Frame::Lengthen {
                address: address as u32,
                position: least,
                count: counts.min as u32,
            });
            return Ok(Some(position));
        }
        let mut count = counts.min;
        while let Some(next) = self.lengthened((address, position), count) {
            position = next;
            count += 1;
        }
        self.spend(count - counts.min)?;
        if count > counts.min {
            self.stack.push(Frame::Shorten { address: address as u32, position: position as u32, least });
        }
        Ok(Some(position))
    }

    /// The position after one more character of the `Run` at the address.
    fn lengthened(&self, (address, position): State, count: usize) -> Option<usize> {
        let Instruction::Run(set, direction, counts) = self.program.instructions[address] else {
            return None;
        };
        if count == counts.max {
            return None;
        }
        let next = self.read_member(set, position, direction)?;
        // Without a maximum, the visit that has ended at `next` also covers all later ends.
        let is_covered = counts.max == UNLIMITED
            && matches!(self.program.instructions[address + 1], Instruction::Join(join) if self.was_visited(join, next));
        (!is_covered).then_some(next)
    }

    fn backtrack(&mut self, base: usize) -> Option<State> {
        while self.stack.len() > base {
            match self.stack.pop()? {
                Frame::Restore { register, value } => self.registers[register as usize] = value,
                Frame::Choice { address, position } => return Some((address as usize, position as usize)),
                Frame::Shorten { address, position, least } => {
                    let back = if position > least { Direction::Backward } else { Direction::Forward };
                    let (_, shorter) = self.read(position as usize, back)?;
                    if shorter != least as usize {
                        self.stack.push(Frame::Shorten { address, position: shorter as u32, least });
                    }
                    return Some((address as usize + 1, shorter));
                }
                Frame::Lengthen { address, position, count } => {
                    let state = (address as usize, position as usize);
                    let Some(longer) = self.lengthened(state, count as usize) else { continue };
                    self.stack.push(Frame::Lengthen { address, position: longer as u32, count: count + 1 });
                    return Some((address as usize + 1, longer));
                }
            }
        }
        None
    }

    fn nested(
        &mut self,
        (address, position): State,
        nesting: Nesting,
        next: Address,
        rows: &Range<usize>,
    ) -> Result<Option<State>, Error> {
        let base = self.stack.len();
        let end = self.run((address + 1, position))?;
        if end.is_some() {
            // The joins on the path that has matched are no failures.
            let cleared = self.memo.as_mut().map_or(0, |memo| memo.clear(rows));
            self.spend(cleared / 8 + (self.stack.len() - base) / 8)?;
            self.drop_choices(base);
        }
        Ok(match (nesting, end) {
            (Nesting::Atomic | Nesting::Condition(_), Some(end)) => Some((next, end)),
            (Nesting::Look, Some(_)) | (Nesting::NegativeLook, None) => Some((next, position)),
            (Nesting::Condition(otherwise), None) => Some((otherwise, position)),
            (Nesting::Atomic | Nesting::Look, None) | (Nesting::NegativeLook, Some(_)) => None,
        })
    }

    /// Keeps only the frames above `base` that restore registers.
    fn drop_choices(&mut self, base: usize) {
        let mut kept = base;
        for index in base..self.stack.len() {
            if matches!(self.stack[index], Frame::Restore { .. }) {
                self.stack[kept] = self.stack[index];
                kept += 1;
            }
        }
        self.stack.truncate(kept);
    }

    fn backreference(
        &mut self,
        group: usize,
        ignores_case: bool,
        mut position: usize,
        direction: Direction,
    ) -> Result<Option<usize>, Error> {
        let Some(captured) = self.group(group) else { return Ok(None) };
        let mut wanted = self.text[captured].chars();
        while let Some(expected) =
            if direction == Direction::Forward { wanted.next() } else { wanted.next_back() }
        {
            self.spend(1)?;
            let Some((found, next)) = self.read(position, direction) else { return Ok(None) };
            let is_equal =
                found == expected || ignores_case && found.to_lowercase().eq(expected.to_lowercase());
            if !is_equal {
                return Ok(None);
            }
            position = next;
        }
        Ok(Some(position))
    }

    fn row(&self, join: Join) -> usize {
        let mut offset = 0;
        let mut around = join.innermost_loop;
        while let Some(id) = around {
            let repeated = &self.program.loops[id];
            offset = offset * repeated.counter_values() + self.registers[repeated.counter] as usize;
            around = repeated.outer;
        }
        join.first_row + offset
    }

    fn was_visited(&self, join: Join, position: usize) -> bool {
        self.memo.as_ref().is_some_and(|memo| memo.contains(self.row(join), position))
    }

    fn is_first_visit(&mut self, join: Join, position: usize) -> bool {
        if self.memo.is_none() {
            return true;
        }
        let row = self.row(join);
        self.memo.as_mut().is_none_or(|memo| memo.insert(row, position))
    }

    fn write(&mut self, register: Register, value: u32) {
        let old = std::mem::replace(&mut self.registers[register], value);
        if old != value {
            self.stack.push(Frame::Restore { register: register as u32, value: old });
        }
    }

    fn group(&self, group: usize) -> Option<Range<usize>> {
        let end = self.registers[2 * group + 1];
        (end != UNSET).then(|| self.registers[2 * group] as usize..end as usize)
    }

    /// The character beside the position, and the position on its other side.
    fn read(&self, position: usize, direction: Direction) -> Option<(char, usize)> {
        if direction == Direction::Backward {
            let character = self.text[..position].chars().next_back()?;
            return Some((character, position - character.len_utf8()));
        }
        let byte = *self.text.as_bytes().get(position)?;
        let character = if byte.is_ascii() { byte.into() } else { self.text[position..].chars().next()? };
        Some((character, position + character.len_utf8()))
    }

    fn read_member(&self, set: usize, position: usize, direction: Direction) -> Option<usize> {
        let (character, next) = self.read(position, direction)?;
        self.program.sets[set].contains(character).then_some(next)
    }
}
