//! Estimates from the syntax tree what a pattern will cost. The size limit of crate `regex` applies only after all
//! classes are built, and three bytes of a class can take kilobytes, or milliseconds if case is ignored.

use std::convert::Infallible;

use regex_syntax::ast::{self, Ast, ClassSetItem, Flag, RepetitionKind, RepetitionRange};
use regex_syntax::hir::Hir;
use regex_syntax::hir::translate::Translator;

use crate::budget::Account;
use crate::{Error, check_length};

/// The price of one byte of a pattern.
pub(crate) const BYTES_PER_BYTE: usize = 16;
/// About the number of ranges in the largest classes of Unicode, such as `\w`.
const UNICODE_RANGES: usize = 750;
const RANGE_BYTES: usize = 8;
/// Ignoring case visits each character of a class. That time is priced as one byte for this many characters.
const FOLDED_PER_BYTE: usize = 8;
const ALL_CHARACTERS: usize = 0x11_0000;

/// Parses a pattern in the syntax of crate `regex`, for callers that want its meaning and no matcher.
pub fn parse(pattern: &str, nest_limit: u32) -> Result<Hir, Error> {
    check_length(pattern)?;
    translate(pattern, nest_limit, &mut Account::default())
}

pub(crate) fn translate(pattern: &str, nest_limit: u32, account: &mut Account) -> Result<Hir, Error> {
    let tree = ast::parse::ParserBuilder::new().nest_limit(nest_limit).build().parse(pattern);
    let tree = tree.map_err(|error| Error::Syntax(error.to_string()))?;
    account.charge(of_classes(&tree, true))?;
    Translator::new().translate(pattern, &tree).map_err(|error| Error::Syntax(error.to_string()))
}

/// The price of building all classes, in bytes.
pub(crate) fn of_classes(tree: &Ast, has_unicode: bool) -> usize {
    let classes = Classes { has_unicode, ignores_case: false, depth: 0, ranges: 0, bytes: 0 };
    let Ok(bytes) = ast::visit(tree, classes);
    bytes
}

struct Classes {
    /// A flag counts from where it is first named to the end of the pattern, which can only overestimate.
    has_unicode: bool,
    ignores_case: bool,
    /// The number of open brackets.
    depth: usize,
    /// The ranges in the outermost open bracket.
    ranges: usize,
    bytes: usize,
}

impl Classes {
    fn note(&mut self, flags: &ast::Flags) {
        self.has_unicode |= flags.flag_state(Flag::Unicode) == Some(true);
        self.ignores_case |= flags.flag_state(Flag::CaseInsensitive) == Some(true);
    }

    fn add(&mut self, ranges: usize, characters: usize) {
        if !self.has_unicode {
            return;
        }
        self.ranges = if self.depth == 0 { ranges } else { self.ranges + ranges };
        // The library sorts a class again after each item.
        let mut bytes = ranges * RANGE_BYTES + self.ranges / 16;
        if self.ignores_case {
            // Each enclosing bracket may fold the item again.
            bytes += self.depth.max(1) * characters / FOLDED_PER_BYTE;
        }
        self.bytes = self.bytes.saturating_add(bytes);
    }
}

impl ast::Visitor for Classes {
    type Output = usize;
    type Err = Infallible;

    fn finish(self) -> Result<usize, Infallible> {
        Ok(self.bytes)
    }

    fn visit_pre(&mut self, tree: &Ast) -> Result<(), Infallible> {
        self.depth = 0;
        match tree {
            Ast::Flags(set) => self.note(&set.flags),
            Ast::Group(group) => group.flags().into_iter().for_each(|flags| self.note(flags)),
            Ast::ClassPerl(_) => self.add(UNICODE_RANGES, 0),
            Ast::ClassUnicode(_) => self.add(UNICODE_RANGES, ALL_CHARACTERS),
            Ast::ClassBracketed(_) => {
                self.depth = 1;
                self.ranges = 0;
            }
            _ => {}
        }
        Ok(())
    }

    fn visit_class_set_item_pre(&mut self, item: &ClassSetItem) -> Result<(), Infallible> {
        let if_negated = |is_negated| if is_negated { ALL_CHARACTERS } else { 0 };
        match item {
            ClassSetItem::Literal(_) => self.add(1, 1),
            ClassSetItem::Range(range) => {
                self.add(1, (range.end.c as usize).abs_diff(range.start.c as usize))
            }
            ClassSetItem::Ascii(class) => self.add(4, if_negated(class.negated)),
            ClassSetItem::Perl(class) => self.add(UNICODE_RANGES, if_negated(class.negated)),
            ClassSetItem::Unicode(_) => self.add(UNICODE_RANGES, ALL_CHARACTERS),
            ClassSetItem::Bracketed(class) => {
                self.add(0, if_negated(class.negated));
                self.depth += 1;
            }
            ClassSetItem::Empty(_) | ClassSetItem::Union(_) => {}
        }
        Ok(())
    }

    fn visit_class_set_item_post(&mut self, item: &ClassSetItem) -> Result<(), Infallible> {
        if matches!(item, ClassSetItem::Bracketed(_)) {
            self.depth -= 1;
        }
        Ok(())
    }

    fn visit_class_set_binary_op_pre(&mut self, _: &ast::ClassSetBinaryOp) -> Result<(), Infallible> {
        self.add(0, ALL_CHARACTERS);
        Ok(())
    }
}

/// The number of characters and classes when all repetitions are written out. An automaton may have to follow all of
/// them for each byte of a text. The parser's nest limit bounds the recursion.
pub(crate) fn width(tree: &Ast) -> usize {
    let sum = |trees: &[Ast]| trees.iter().map(width).fold(0, usize::saturating_add);
    match tree {
        Ast::Concat(concat) => sum(&concat.asts),
        Ast::Alternation(alternation) => sum(&alternation.asts),
        Ast::Group(group) => width(&group.ast),
        Ast::Repetition(repetition) => {
            use RepetitionRange::{AtLeast, Bounded, Exactly};
            let copies = match repetition.op.kind {
                RepetitionKind::Range(Exactly(count) | AtLeast(count) | Bounded(_, count)) => count.max(1),
                _ => 1,
            };
            width(&repetition.ast).saturating_mul(copies as usize)
        }
        _ => 1,
    }
}
