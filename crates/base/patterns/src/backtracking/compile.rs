//! Turns the syntax tree of `fancy-regex` into a program. The parser limits the depth of the tree.

use std::collections::BTreeMap;

use fancy_regex::{Absent, BacktrackingControlVerb, Expr, LookAround};

use super::program::{
    Address, Counts, Direction, Instruction, Join, Loop, Nesting, Program, Register, UNLIMITED,
};
use super::set::Set;
use crate::budget::Account;
use crate::{Error, cost};

/// A call of a group is written out. Calls that are nested deeper do not match.
const CALL_DEPTH_MAX: usize = 19;
/// Calls add to the depth that the parser allows.
const DEPTH_MAX: usize = 300;
const CLASS_DEPTH_MAX: u32 = 250;
/// The price of a node, also of one without instructions, so that calls cannot repeat it for nothing.
const NODE_BYTES: usize = 4;

struct Compiler<'a> {
    program: Program,
    account: Account,
    /// The body of each group, by its number.
    groups: Vec<&'a Expr>,
    group_numbers: BTreeMap<*const Expr, usize>,
    /// Positions in `Program::sets` by the text of the class.
    sets: BTreeMap<String, usize>,
    direction: Direction,
    innermost_loop: Option<usize>,
    depth: usize,
    call_depth: usize,
}

pub fn compile(root: &Expr, account: Account) -> Result<Program, Error> {
    let mut compiler = Compiler {
        program: Program::default(),
        account,
        groups: vec![root],
        group_numbers: BTreeMap::new(),
        sets: BTreeMap::new(),
        direction: Direction::Forward,
        innermost_loop: None,
        depth: 0,
        call_depth: 0,
    };
    compiler.number_groups(root);
    compiler.program.group_count = compiler.groups.len();
    compiler.program.register_count = 2 * compiler.groups.len();
    compiler.expression(root)?;
    compiler.add(Instruction::Match)?;
    Ok(compiler.program)
}

fn invalid(reason: &str) -> Error {
    Error::Syntax(reason.to_owned())
}

/// May also say yes for an expression that never matches the empty text.
fn may_be_empty(expression: &Expr) -> bool {
    match expression {
        Expr::Any { .. } | Expr::Delegate { .. } | Expr::GeneralNewline { .. } => false,
        Expr::Literal { val, .. } => val.is_empty(),
        Expr::Concat(parts) => parts.iter().all(may_be_empty),
        Expr::Alt(branches) => branches.iter().any(may_be_empty),
        Expr::Group(body) => may_be_empty(body),
        Expr::Repeat { child, lo, .. } => *lo == 0 || may_be_empty(child),
        _ => true,
    }
}

fn is_one_character(expression: &Expr) -> bool {
    match expression {
        Expr::Literal { val, .. } => val.chars().count() == 1,
        _ => matches!(expression, Expr::Any { .. } | Expr::Delegate { .. }),
    }
}

impl<'a> Compiler<'a> {
    /// Groups count from left to right, also in a look-behind, which is compiled from right to left.
    fn number_groups(&mut self, expression: &'a Expr) {
        if let Expr::Group(body) = expression {
            self.group_numbers.insert(expression, self.groups.len());
            self.groups.push(body);
        }
        for child in expression.children_iter() {
            self.number_groups(child);
        }
    }

    fn next_address(&self) -> Address {
        self.program.instructions.len()
    }

    fn add(&mut self, instruction: Instruction) -> Result<(), Error> {
        self.account.charge(size_of::<Instruction>())?;
        self.program.instructions.push(instruction);
        Ok(())
    }

    /// Adds an instruction that is replaced when its target is known.
    fn placeholder(&mut self) -> Result<Address, Error> {
        self.add(Instruction::Fail)?;
        Ok(self.next_address() - 1)
    }

    fn register(&mut self) -> Register {
        self.program.register_count += 1;
        self.program.register_count - 1
    }

    fn join(&mut self) -> Result<(), Error> {
        let loops = &self.program.loops;
        let around = std::iter::successors(self.innermost_loop, |inner| loops[*inner].outer);
        let rows = around.map(|each| loops[each].counter_values()).fold(1, usize::saturating_mul);
        let first_row = self.program.row_count;
        self.program.row_count = first_row.saturating_add(rows);
        self.add(Instruction::Join(Join { first_row, innermost_loop: self.innermost_loop }))
    }

    fn expression(&mut self, expression: &Expr) -> Result<(), Error> {
        self.account.charge(NODE_BYTES)?;
        if self.depth == DEPTH_MAX {
            return Err(invalid("the pattern is nested too deeply"));
        }
        self.depth += 1;
        self.node(expression)?;
        self.depth -= 1;
        Ok(())
    }

    fn node(&mut self, expression: &Expr) -> Result<(), Error> {
        match expression {
            Expr::Empty | Expr::DefineGroup { .. } => Ok(()),
            Expr::Literal { val, casei } => self.literal(val, *casei),
            Expr::Any { .. } | Expr::Delegate { .. } => self.member(expression),
            Expr::Assertion(assertion) => self.add(Instruction::Assert(*assertion)),
            Expr::GeneralNewline { .. } => self.line_break(),
            Expr::Concat(parts) if self.direction == Direction::Backward => {
                parts.iter().rev().try_for_each(|part| self.expression(part))
            }
            Expr::Concat(parts) => parts.iter().try_for_each(|part| self.expression(part)),
            Expr::Alt(branches) => self.alternation(branches),
            Expr::Group(_) => self.group(self.group_numbers[&std::ptr::from_ref(expression)]),
            Expr::Repeat { child, lo, hi, greedy } => {
                self.repetition(child, Counts { min: *lo, max: *hi, is_greedy: *greedy })
            }
            Expr::LookAround(body, kind) => self.look_around(body, *kind),
            Expr::AtomicGroup(body) => self.nested(Nesting::Atomic, body),
            Expr::Backref { group, casei } => {
                self.read_group(*group)?;
                let direction = self.direction;
                self.add(Instruction::Backreference { group: *group, ignores_case: *casei, direction })
            }
            Expr::BackrefExistsCondition { group, relative_recursion_level: None } => {
                self.read_group(*group)?;
                self.add(Instruction::IsCaptured(*group))
            }
            Expr::Conditional { condition, true_branch, false_branch } => {
                self.conditional(condition, true_branch, false_branch)
            }
            Expr::SubroutineCall(group) => self.call(*group),
            Expr::Absent(Absent::Repeater(absent)) => {
                self.repeat_loop(Counts { min: 0, max: UNLIMITED, is_greedy: true }, false, |compiler| {
                    compiler.nested(Nesting::NegativeLook, absent)?;
                    compiler.member(&Expr::Any { newline: true, crlf: false })
                })
            }
            Expr::KeepOut => self.add(Instruction::RestartMatch),
            Expr::ContinueFromPreviousMatchEnd => self.add(Instruction::AtSearchStart),
            Expr::BacktrackingControlVerb(BacktrackingControlVerb::Fail) => self.add(Instruction::Fail),
            _ => {
                Err(invalid("the pattern names a group that does not exist, or has an unsupported construct"))
            }
        }
    }

    fn literal(&mut self, text: &str, ignores_case: bool) -> Result<(), Error> {
        let mut characters: Vec<char> = text.chars().collect();
        if self.direction == Direction::Backward {
            characters.reverse();
        }
        for character in characters {
            if ignores_case {
                self.member(&Expr::Literal { val: character.into(), casei: true })?;
            } else {
                self.add(Instruction::Character(character, self.direction))?;
            }
        }
        Ok(())
    }

    fn member(&mut self, class: &Expr) -> Result<(), Error> {
        let set = self.set(class)?;
        self.add(Instruction::Member(set, self.direction))
    }

    fn set(&mut self, class: &Expr) -> Result<usize, Error> {
        let mut text = String::new();
        class.to_str(&mut text, 0);
        if self.call_depth > 0 {
            self.account.charge(text.len())?;
        }
        if let Some(known) = self.sets.get(&text) {
            return Ok(*known);
        }
        self.account.charge(size_of::<Set>())?;
        let meaning = cost::translate(&text, CLASS_DEPTH_MAX, &mut self.account)?;
        let set = Set::of(&meaning).ok_or_else(|| invalid("a class must match single characters"))?;
        self.sets.insert(text, self.program.sets.len());
        self.program.sets.push(set);
        Ok(self.program.sets.len() - 1)
    }

    fn line_break(&mut self) -> Result<(), Error> {
        let pair = Expr::Literal { val: "\r\n".to_owned(), casei: false };
        let single = Expr::Delegate { inner: r"[\n-\r\x{85}\x{2028}\x{2029}]".to_owned(), casei: false };
        self.nested(Nesting::Atomic, &Expr::Alt(vec![pair, single]))
    }

    fn alternation(&mut self, branches: &[Expr]) -> Result<(), Error> {
        let Some((last, others)) = branches.split_last() else { return Ok(()) };
        let mut jumps = Vec::new();
        for branch in others {
            let split = self.placeholder()?;
            self.expression(branch)?;
            jumps.push(self.placeholder()?);
            self.program.instructions[split] = Instruction::Split(self.next_address());
        }
        self.expression(last)?;
        for jump in jumps {
            self.program.instructions[jump] = Instruction::Jump(self.next_address());
        }
        self.join()
    }

    fn group(&mut self, group: usize) -> Result<(), Error> {
        let opened = self.register();
        self.add(Instruction::Open(opened))?;
        self.expression(self.groups[group])?;
        self.add(Instruction::Close { group, opened })
    }

    fn check_group(&self, group: usize) -> Result<(), Error> {
        if group < self.groups.len() {
            Ok(())
        } else {
            Err(Error::Syntax(format!("there is no group {group}")))
        }
    }

    fn read_group(&mut self, group: usize) -> Result<(), Error> {
        self.program.reads_groups = true;
        self.check_group(group)
    }

    fn call(&mut self, group: usize) -> Result<(), Error> {
        self.check_group(group)?;
        if self.call_depth == CALL_DEPTH_MAX {
            return self.add(Instruction::Fail);
        }
        self.call_depth += 1;
        if group == 0 { self.expression(self.groups[0]) } else { self.group(group) }?;
        self.call_depth -= 1;
        Ok(())
    }

    fn repetition(&mut self, body: &Expr, counts: Counts) -> Result<(), Error> {
        if counts.min > counts.max {
            return Err(invalid("the minimum of a repetition is above its maximum"));
        }
        if !is_one_character(body) {
            // A called group is not examined again, because that work would have no price.
            let may_be_empty = self.call_depth > 0 || may_be_empty(body);
            return self.repeat_loop(counts, may_be_empty, |compiler| compiler.expression(body));
        }
        let set = self.set(body)?;
        self.add(Instruction::Run(set, self.direction, counts))?;
        if counts.min == counts.max { Ok(()) } else { self.join() }
    }

    fn repeat_loop(
        &mut self,
        counts: Counts,
        may_be_empty: bool,
        body: impl FnOnce(&mut Self) -> Result<(), Error>,
    ) -> Result<(), Error> {
        self.account.charge(size_of::<Loop>())?;
        let id = self.program.loops.len();
        let counter = self.register();
        let start = may_be_empty.then(|| self.register());
        let outer = self.innermost_loop.replace(id);
        self.program.loops.push(Loop { counts, counter, start, exit: 0, outer });
        self.add(Instruction::EnterLoop(id))?;
        let head = self.next_address();
        self.join()?;
        self.add(Instruction::DecideLoop(id))?;
        self.add(Instruction::BeginIteration(id))?;
        body(self)?;
        self.add(Instruction::Jump(head))?;
        self.program.loops[id].exit = self.next_address();
        self.innermost_loop = outer;
        self.join()
    }

    fn look_around(&mut self, body: &Expr, kind: LookAround) -> Result<(), Error> {
        let (nesting, direction) = match kind {
            LookAround::LookAhead => (Nesting::Look, Direction::Forward),
            LookAround::LookAheadNeg => (Nesting::NegativeLook, Direction::Forward),
            LookAround::LookBehind => (Nesting::Look, Direction::Backward),
            LookAround::LookBehindNeg => (Nesting::NegativeLook, Direction::Backward),
        };
        let outer_direction = std::mem::replace(&mut self.direction, direction);
        self.nested(nesting, body)?;
        self.direction = outer_direction;
        Ok(())
    }

    fn nested(&mut self, nesting: Nesting, body: &Expr) -> Result<(), Error> {
        let head = self.placeholder()?;
        let first_row = self.program.row_count;
        // The outcome of a nested search does not depend on the loops around it.
        let outer_loop = self.innermost_loop.take();
        self.expression(body)?;
        self.innermost_loop = outer_loop;
        self.add(Instruction::EndNested)?;
        let rows = first_row..self.program.row_count;
        self.program.instructions[head] = Instruction::Nested { nesting, next: self.next_address(), rows };
        Ok(())
    }

    fn conditional(&mut self, condition: &Expr, then: &Expr, otherwise: &Expr) -> Result<(), Error> {
        let head = self.next_address();
        self.nested(Nesting::Atomic, condition)?;
        self.expression(then)?;
        let jump = self.placeholder()?;
        if let Instruction::Nested { nesting, .. } = &mut self.program.instructions[head] {
            *nesting = Nesting::Condition(jump + 1);
        }
        self.expression(otherwise)?;
        self.program.instructions[jump] = Instruction::Jump(self.next_address());
        self.join()
    }
}
