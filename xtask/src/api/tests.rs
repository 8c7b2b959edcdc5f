//! Each kind of break is reported, and each compatible change passes.

use std::path::PathBuf;

use super::snapshot::Snapshot;
use super::source::{Package, Workspace};
use super::surface::describe;

/// The public crate `a`. What follows `---` in the source is the internal crate `inner`.
fn workspace(source: &str) -> Workspace {
    let (public, internal) = source.split_once("---").unwrap_or((source, ""));
    let mut workspace = Workspace::default();
    workspace.packages.push(Package { name: "a".to_owned(), features: Default::default() });
    for (name, source) in [("a", public), ("inner", internal)] {
        workspace.add_crate(name, PathBuf::new(), syn::parse_file(source).unwrap().items).unwrap();
    }
    workspace
}

/// The first line of each break. The old API goes through its files, as in a real run.
fn breaks(old: &Workspace, new: &Workspace) -> Vec<String> {
    let described = describe(old, &Snapshot::default());
    let mut released = Snapshot::default();
    for text in described.to_files().values() {
        released.add_file(text).unwrap();
    }
    assert_eq!(released, described);
    let breaks = released.breaks(&describe(new, &released));
    breaks.iter().map(|text| text.lines().next().unwrap().to_owned()).collect()
}

/// Replaces `from` with `to` in the source.
#[track_caller]
fn check(source: &str, from: &str, to: &str, expected: &[&str]) {
    assert!(source.contains(from));
    assert_eq!(breaks(&workspace(source), &workspace(&source.replace(from, to))), expected);
}

#[test]
fn functions() {
    let source = "pub const fn f<T: Clone>(x: T, y: u8) -> u8 {}";
    check(source, "pub", "pub(crate)", &["a::f(): removed"]);
    check(source, "y: u8", "y: u16", &["a::f(): changed"]);
    check(source, "-> u8", "", &["a::f(): changed"]);
    check(source, "Clone", "Clone + Send", &["a::f(): changed"]);
    check(source, "const", "", &["a::f(): const: removed"]);
    check(source, "const", "const unsafe", &["a::f(): changed"]);
    check(source, "pub", "#[cfg(feature = \"x\")] pub", &["a::f(): changed"]);
    check(source, "pub", "#[cfg(test)] pub", &["a::f(): removed"]);
    check(source, "y:", "mut renamed:", &[]);
    check(source, "<T: Clone>(x: T, y: u8) -> u8", "<U>(x: U, y: u8,) -> u8 where U: Clone", &[]);
    check(source, "{}", "{} pub fn g() {}", &[]);
}

#[test]
fn structs() {
    let source = "pub struct S { pub x: u8, }";
    check(source, "u8", "i8", &["a::S: .x: changed"]);
    check(source, "pub x: u8,", "", &["a::S: .x: removed"]);
    check(source, ",", ", pub y: u8", &["a::S: .y: added to an exhaustive type"]);
    check(source, ",", ", y: u8", &["a::S: is no longer exhaustive"]);
    check(source, "pub struct", "#[non_exhaustive] pub struct", &["a::S: is no longer exhaustive"]);
    check("#[non_exhaustive] pub struct S { pub x: u8, }", ",", ", pub y: u8", &[]);
    check("pub struct S { x: u8 }", "x: u8", "pub y: u8, z: i8", &[]);
    check("pub struct S(pub u8);", "u8", "u8, pub u8", &["a::S: .1: added to an exhaustive type"]);
}

#[test]
fn enums() {
    let source = "pub enum E { A = 1, B { x: u8 }, }";
    check(source, "A = 1,", "", &["a::E: variant A: removed"]);
    check(source, "1", "2", &["a::E: variant A: changed"]);
    check(source, "x: u8", "x: u8, y: u8", &["a::E: variant B: changed"]);
    check(source, "},", "}, C", &["a::E: variant C: added to an exhaustive type"]);
    check("#[non_exhaustive] pub enum E { A }", "A", "A, B", &[]);
}

#[test]
fn traits() {
    let source = "pub trait T { type A; fn f(&self); fn g(&self) {} }";
    check(source, "type A;", "type A; fn h();", &["a::T: required fn h: added"]);
    check(source, "type A;", "type A: Send;", &["a::T: type A: changed"]);
    check(source, " {} ", ";", &["a::T: required fn g: added"]);
    check(source, "fn f(&self);", "", &["a::T: fn f: removed"]);
    check(source, "f(&self)", "f(&mut self)", &["a::T: fn f: changed"]);
    check(source, "trait T", "trait T: Send", &["a::T: changed"]);
    check(source, "type A;", "type A; fn h() {}", &[]);
    check(source, "f(&self);", "f(&self) {}", &[]);
}

#[test]
fn impls() {
    let source = "#[derive(Clone)] pub struct S; struct Private;
        mod m { impl super::S { pub fn new(self) -> Self {} fn private() {} } }
        impl Iterator for S { type Item = u8; }
        impl From<S> for u8 {}
        impl From<Private> for S {}";
    check(source, "Clone", "", &["a::S: impl Clone: removed"]);
    check(source, "pub fn", "fn", &["a::S: fn new: removed"]);
    check(source, "(self)", "(this: Self)", &["a::S: fn new: changed"]);
    check(source, "Item = u8", "Item = i8", &["a::S: impl Iterator: changed"]);
    check(source, "impl From<S> for u8 {}", "", &["a::S: impl From<a::S> for u8: removed"]);
    check(source, "#[derive(Clone)]", "impl Clone for S {}", &[]);
    check(source, "(self) -> Self", "(mut self) -> crate::S", &[]);
    check(source, "private", "renamed", &[]);
    check(source, "Private", "Renamed", &[]);
}

#[test]
fn paths() {
    let source = "mod m { pub struct S; } pub mod n { pub use crate::m::S; } pub fn f(s: m::S) {}";
    check(source, "pub use", "use", &["a::f(): changed", "a::n::S: removed"]);
    check(source, "pub fn", "pub use m::S; pub fn", &[]);
    check("mod old { pub struct S; } pub use old::S; pub fn f(s: old::S) {}", "old", "new", &[]);
    check("pub struct S; ---", "pub struct S; ---", "pub use inner::T as S; --- pub struct T;", &[]);
    check("use std::io::Error; pub fn f(e: Error) {}", "io", "fmt", &["a::f(): changed"]);
    check("pub use bytes::Bytes;", "bytes", "other", &["a::Bytes: changed"]);
    check("mod f { pub fn f() {} } pub use f::f;", "f()", "f(x: u8)", &["a::f(): changed"]);
}

#[test]
fn internal_crates() {
    let glob =
        "pub use inner::*; --- mod m { pub use super::*; pub fn f() {} } pub use m::*; fn private() {}";
    check(glob, "pub fn", "fn", &["a::f(): removed"]);
    check(glob, "private", "renamed", &[]);

    let unnamed = "pub fn f() -> inner::S {} --- pub struct S; impl S { pub fn g() {} } pub fn unused() {}";
    check(unnamed, "fn g", "fn h", &["inner::_::S: fn g: removed"]);
    check(unnamed, "unused", "renamed", &[]);
}

#[test]
fn macros() {
    let source = "#[macro_export] macro_rules! codes {
            ($(#[$doc:meta])* $name:ident: $($variant:ident => $code:literal),+ $(,)?) => {
                pub enum $name { $($variant = $code),+ }
                impl $crate::$name { pub fn code(self) -> i16 {} }
            };
        }
        codes!(#[doc = \"\"] E: A => -1, B => 2,);";
    check(source, "B => 2,", "", &["a::E: variant B: removed"]);
    check(source, "2,", "2, C => 3", &["a::E: variant C: added to an exhaustive type"]);
    check(source, "i16", "i32", &["a::E: fn code: changed"]);
    check(source, "#[macro_export]", "", &["a::codes!: removed"]);
}

#[test]
fn features() {
    let with = |default: &[&str], others: &[&str]| {
        let mut workspace = workspace("");
        let features = &mut workspace.packages[0].features;
        features.insert("default".to_owned(), default.iter().map(|name| name.to_string()).collect());
        features.extend(others.iter().map(|name| (name.to_string(), Vec::new())));
        workspace
    };
    let old = with(&["x"], &["x", "y"]);
    assert_eq!(breaks(&old, &with(&["x"], &["x"])), ["a: feature y: removed"]);
    assert_eq!(breaks(&old, &with(&[], &["x", "y"])), ["a: default feature x: removed"]);
    assert!(breaks(&old, &with(&["x", "z"], &["x", "y", "z"])).is_empty());
}
