//! Random spellings of options and numbers keep their meaning. The compiler `protox` checks the options.

use platform::Random;
use prost_reflect::{DescriptorPool, DynamicMessage};
use protox::file::{File, FileResolver, GoogleFileResolver};
use schemas::Format;
use testkit::fuzzing::{each_seed, pick};

use crate::fidelity::{descriptor, serialized};
use crate::parse;

const DEFINITIONS: &str = "syntax = 'proto2'; package p; import 'google/protobuf/descriptor.proto';
    import 'google/protobuf/any.proto'; enum E { A = 0; B = -2; }
    message O { optional sint64 s = 1; optional float f = 2; optional double d = 3; optional bytes b = 4; optional E e = 5;
      repeated sfixed32 r = 6; map<int32, string> m = 7; optional O o = 8; optional group G = 9 { optional bool t = 1; }
      optional google.protobuf.Any a = 10; optional uint64 u = 11; extensions 100; }
    extend O { optional int32 x = 100; } extend google.protobuf.MessageOptions { optional O o = 5000; }";

/// Two spellings of the same members: inside braces, and as statements whose names begin with `path`.
fn spellings(path: &str, depth: u32, random: &mut Random) -> (String, String) {
    let choices: [(&str, &[(&str, &str)]); 11] = [
        ("s: -9", &[("s", "-9")]),
        ("f: 0.100000001", &[("f", "0.1")]),
        (*pick(&["d: 1e18", "d: 1000000000000000000"], random), &[("d", "1.0e18")]),
        (r"b: '\377' 'a'", &[("b", r"'\xffa'")]),
        ("e: B", &[("e", "B")]),
        (*pick(&["r: [2, -1, 2]", "r: 2 r: [-1] r: 2"], random), &[("r", "2"), ("r", "-1"), ("r", "2")]),
        (
            "m: [{ key: 2 value: 'b' }, { value: 'a' key: 1 }]",
            &[("m", "{ key: 1 value: 'a' }"), ("m", "{ key: 2 value: 'b' }")],
        ),
        ("G < t: true >", &[("g.t", "true")]),
        ("a { [type.googleapis.com/p.O] { s: 1 } }", &[("a", "{ [type.googleapis.com/p.O]: { s: 1 } }")]),
        ("u: 0xffffffffffffffff", &[("u", "18446744073709551615")]),
        ("[p.x]: -1", &[("(x)", "-1")]),
    ];
    let mut members = String::new();
    let mut statements = String::new();
    let certain = random.below(choices.len() as u64) as usize;
    for (index, (member, settings)) in choices.into_iter().enumerate() {
        if index == certain || random.one_in(3) {
            members = format!("{member} {members}");
            statements
                .extend(settings.iter().map(|(name, value)| format!("option {path}.{name} = {value};")));
        }
    }
    if depth > 0 && random.one_in(2) {
        let inner = spellings(&format!("{path}.o"), depth - 1, random);
        members += &format!("o {{ {} }}", inner.0);
        statements += &inner.1;
    }
    (members, statements)
}

struct OneFile(String);

impl FileResolver for OneFile {
    fn open_file(&self, name: &str) -> Result<File, protox::Error> {
        GoogleFileResolver::new().open_file(name).or_else(|_| File::from_source(name, &self.0))
    }
}

/// The options of the last message, decoded with the types of `pool`.
fn last_options(file: &[u8], pool: &DescriptorPool) -> prost_reflect::Value {
    let descriptor = pool.get_message_by_name("google.protobuf.FileDescriptorProto").unwrap();
    let file = DynamicMessage::decode(descriptor, file).unwrap();
    let messages = file.get_field_by_name("message_type").unwrap();
    let last = messages.as_list().unwrap().last().unwrap().as_message().unwrap();
    last.get_field_by_name("options").unwrap().into_owned()
}

#[test]
fn all_spellings_of_an_option_normalize_alike_and_encode_as_the_compiler_does() {
    each_seed(12, |random| {
        let (members, statements) = spellings(pick::<&str>(&["(o)", "(p.o)", "(.p.o)"], random), 2, random);
        let braces = format!("{DEFINITIONS} message M {{ option (o) = {{ {members} }}; }}");
        let paths = format!("{DEFINITIONS} message M {{ {statements} }}");
        let mut compiler = protox::Compiler::with_file_resolver(OneFile(braces.clone()));
        let pool = compiler.open_file("m").unwrap().descriptor_pool();
        let expected = last_options(&pool.get_file_by_name("m").unwrap().encode_to_vec(), &pool);
        let normalized = parse(Format::Protobuf, &braces).normalized();
        for text in [&braces, &paths, &normalized] {
            let schema = parse(Format::Protobuf, text);
            assert_eq!(last_options(&descriptor(&schema), &pool), expected, "{text}");
            assert_eq!(schema.normalized(), normalized, "{text}");
            assert_eq!(parse(Format::Protobuf, &serialized(&schema)).normalized(), normalized, "{text}");
        }
    });
}

#[test]
fn random_digits_are_stored_with_their_value() {
    each_seed(300, |random| {
        let digits: String =
            (0..random.below(40)).map(|_| char::from(b'0' + random.below(10) as u8)).collect();
        let digits = format!("7{digits}3");
        let exponent = *pick(&["", "e-25", "E+40"], random);
        let stored = parse(Format::Json, &format!(r#"{{"const":-{digits}{exponent}}}"#)).canonical();
        let number = &stored[r#"{"const":"#.len()..stored.len() - 1];
        let mantissa = number.split(['e', 'E']).next().unwrap().replace('.', "");
        assert_eq!(mantissa.trim_matches(['-', '0']), digits);
        assert_eq!(number.parse::<f64>(), format!("-{digits}{exponent}").parse());
    });
}
