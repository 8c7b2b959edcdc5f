//! The orders in which Java's collections give their members. The JVM's description of a topology shows them.

use std::cmp::Ordering;

/// The bucket of a text in a hash table of Java. A table gives its members by bucket, then in the order of insertion.
pub(super) fn bucket(text: &str, capacity: usize) -> usize {
    let hash = text.encode_utf16().fold(0_u32, |hash, unit| hash.wrapping_mul(31).wrapping_add(unit.into()));
    (hash ^ hash >> 16) as usize & (capacity - 1)
}

/// The capacity of a table that got this many members one by one.
pub(super) fn grown_capacity(members: usize) -> usize {
    (members * 4).div_ceil(3).next_power_of_two().max(16)
}

/// The text of a `HashSet` that was copied from this list.
pub(super) fn hash_set_text(mut members: Vec<&str>) -> String {
    let capacity = (members.len() * 4 / 3 + 1).next_power_of_two().max(16);
    members.sort_by_key(|member| bucket(member, capacity));
    format!("[{}]", members.join(", "))
}

/// A red-black tree, as a `TreeSet` is. The JVM changes the members' sort keys after it has inserted them, so the place of
/// a new member depends on the shape of the tree, and a sorted list would not do.
#[derive(Clone, Default)]
pub(super) struct TreeSet(Option<Box<Branch>>);

#[derive(Clone)]
struct Branch {
    member: usize,
    is_red: bool,
    children: [TreeSet; 2],
}

impl TreeSet {
    pub fn insert(&mut self, member: usize, compare: &dyn Fn(usize, usize) -> Ordering) {
        self.insert_below(member, compare);
        self.paint(false);
    }

    pub fn members(&self) -> Vec<usize> {
        let Some(branch) = &self.0 else { return Vec::new() };
        [branch.children[0].members(), vec![branch.member], branch.children[1].members()].concat()
    }

    fn insert_below(&mut self, member: usize, compare: &dyn Fn(usize, usize) -> Ordering) {
        let Some(branch) = &mut self.0 else {
            self.0 = Some(Box::new(Branch { member, is_red: true, children: Default::default() }));
            return;
        };
        let side = match compare(member, branch.member) {
            Ordering::Less => 0,
            Ordering::Equal => return,
            Ordering::Greater => 1,
        };
        branch.children[side].insert_below(member, compare);

        let Some(child) = branch.children[side].0.as_ref().filter(|child| child.is_red) else { return };
        let Some(red_side) = child.children.iter().position(TreeSet::is_red) else { return };
        branch.is_red = true;
        if branch.children[1 - side].is_red() {
            branch.children.iter_mut().for_each(|child| child.paint(false));
            return;
        }
        if red_side != side {
            branch.children[side].lift(red_side);
        }
        self.lift(side);
        self.paint(false);
    }

    /// Rotates the child on this side into the root's place.
    fn lift(&mut self, side: usize) {
        let Some(mut root) = self.0.take() else { return };
        let mut child = root.children[side].0.take().expect("only a red child is lifted");
        root.children[side] = std::mem::take(&mut child.children[1 - side]);
        child.children[1 - side] = TreeSet(Some(root));
        self.0 = Some(child);
    }

    fn is_red(&self) -> bool {
        self.0.as_ref().is_some_and(|branch| branch.is_red)
    }

    fn paint(&mut self, is_red: bool) {
        self.0.iter_mut().for_each(|branch| branch.is_red = is_red);
    }
}
