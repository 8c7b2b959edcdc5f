//! Whole imports, from the bytes of a file to records, with a registry in memory.

use std::io::Cursor;
use std::sync::mpsc;

use barnabas_schema_client::wire::{Framed, VALUE_HEADER};
use barnabas_schema_client::{Definition, Format as Language, Registry, Schema};
use client::ProducerRecord;
use serde_json::{Value, json};

use crate::{Edit, Encoder, Import, Plan, Schemas, Target, Warnings, dump};

pub const AVRO: &str = r#"{"type":"record","name":"A","fields":[
    {"name":"n","type":["null","long"],"default":null}, {"name":"s","type":["null","string"],"default":null},
    {"name":"b","type":["null","boolean"],"default":null}, {"name":"f","type":["null","float"],"default":null},
    {"name":"d","type":["null","double"],"default":null}, {"name":"l","type":["null",{"type":"array","items":"int"}],"default":null},
    {"name":"at","type":["null",{"type":"long","logicalType":"timestamp-millis"}],"default":null}]}"#;
const PROTOBUF: &str = "syntax = 'proto3'; message M { int64 order_id = 1; string s = 2; }";

/// The topic `t` with three partitions, and the options of an import.
#[derive(Clone, Default)]
pub struct Setup {
    options: serde_json::Map<String, Value>,
    configs: std::collections::BTreeMap<String, String>,
    registry: Option<Registry>,
}

impl Setup {
    pub fn of(format: &str) -> Setup {
        Setup::default().with("format", format)
    }

    pub fn with(&self, option: &str, value: impl Into<Value>) -> Setup {
        let mut setup = self.clone();
        setup.options.insert(option.to_owned(), value.into());
        setup
    }

    fn config(&self, name: &str, value: &str) -> Setup {
        let mut setup = self.clone();
        setup.configs.insert(name.to_owned(), value.to_owned());
        setup
    }

    pub fn schema(mut self, subject: &str, language: Language, text: &str) -> Setup {
        self.registry
            .get_or_insert_with(Registry::in_memory)
            .register(subject, &Definition::new(language, text), false)
            .unwrap();
        self
    }

    pub fn import(&self, warnings: Warnings) -> Import {
        let value =
            self.registry.as_ref().and_then(|registry| Encoder::of_topic(registry, "t", false).unwrap());
        Import {
            plan: Plan::new(serde_json::from_value(self.options.clone().into()).unwrap(), "").unwrap(),
            template: ProducerRecord::to("t"),
            schemas: Schemas { registry: self.registry.clone(), key: None, value },
            target: Target::new(3, self.configs.clone()),
            warnings,
            guessed_header: Default::default(),
        }
    }

    /// The records and the warnings.
    pub fn read(&self, file: impl AsRef<[u8]>) -> Result<(Vec<ProducerRecord>, String), String> {
        let (report, reported) = mpsc::channel();
        let import = self.import(Warnings::new(move |text| report.send(text).unwrap()));
        let mut records = Vec::new();
        let outcome = import.read_file(&mut Cursor::new(file.as_ref()), &mut |(_, record)| {
            records.push(record);
            Ok(())
        });
        outcome.map_err(|error| error.to_string())?;
        Ok((records, reported.try_iter().collect()))
    }

    pub fn dump(&self, record: &ProducerRecord) -> String {
        let header = record
            .headers
            .iter()
            .find(|header| header.key == VALUE_HEADER)
            .and_then(|header| header.value.as_deref());
        let schema = |registry: &Registry| {
            registry.schema(Framed::read(header, record.value.as_ref()?).ok()?.id, "").ok()
        };
        let record = dump::Record {
            topic: "t",
            partition: record.partition.unwrap_or(0),
            offset: 0,
            timestamp: record.timestamp.unwrap_or(-1),
            key: record.key.as_deref(),
            value: record.value.as_deref(),
            headers: record
                .headers
                .iter()
                .map(|header| (header.key.as_bytes(), header.value.as_deref()))
                .collect(),
            key_schema: None,
            value_schema: self.registry.as_ref().and_then(schema),
        };
        let mut line = Vec::new();
        dump::Writer::default().write(&record, &mut line);
        String::from_utf8(line).unwrap()
    }

    /// `part` must be in the decoded `KEY=VALUE;` of all records. An empty `warning` means that there is none.
    #[track_caller]
    fn gives(&self, file: impl AsRef<[u8]>, count: usize, part: &str, warning: &str) {
        let (records, warnings) = self.read(file).unwrap();
        let mut shown = String::new();
        for record in &records {
            let line: Value = self.dump(record).parse().unwrap();
            shown += &format!(
                "{}={};",
                line["key"].as_str().unwrap_or(""),
                line["value"].as_str().unwrap_or("null")
            );
        }
        assert!(records.len() == count && shown.contains(part), "{shown}");
        assert!(warnings.contains(warning) && warnings.is_empty() == warning.is_empty(), "{warnings}");
    }

    #[track_caller]
    fn refuses(&self, file: impl AsRef<[u8]>, part: &str) {
        let error = self.read(file).unwrap_err();
        assert!(error.contains(part), "{error}");
    }
}

#[test]
fn files_as_spreadsheets_save_them_give_the_same_records() {
    for (text, warning) in [
        ("\u{feff}id,name\n007,\"a, b\"\n", ""),
        ("id;name\r\n007;a, b\r\n;\r\n", "such as line 3"),
        ("sep=;\nid;name\n007;a, b", ""),
        ("id\tname\t\r\r007\ta, b\t\r", ""),
        ("Orders;\n\n id ;name\n007;a, b\n", "Line 3 is taken"),
        ("Orders\nid;name\n007;a, b\n", "Line 2 is taken"),
        (",id,name\n,007,\"a, b\"\n", ""),
        (",id,name\n0,007,\"a, b\"\n", "pandas"),
    ] {
        let csv = Setup::of("csv").with("key_field", "ID");
        let expected = r#"007={"id":"007","name":"a, b"};"#;
        csv.gives(text, 1, expected, warning);
        let marked = format!("\u{feff}{}", text.trim_start_matches('\u{feff}'));
        csv.gives(Vec::from_iter(marked.encode_utf16().flat_map(u16::to_le_bytes)), 1, expected, warning);
    }
}

#[test]
fn no_row_is_dropped_by_a_guess() {
    let csv = Setup::of("csv");
    csv.gives(
        "tags\nred\nblue\nred;blue\nbig;small\n",
        4,
        r#"{"tags":"red;blue"}"#,
        "names of the columns: tags",
    );
    csv.gives("tags\na;b\n\"\"\nc|d\n", 3, r#"{"tags":""}"#, "names of the columns: tags");
    csv.with("header_line", 1).gives("tags\na;b\nc;d", 2, r#"{"tags":"a;b"}"#, "");
    csv.with("header_line", 2).gives("tags\na;b\nc;d", 1, r#"{"a":"c","b":"d"}"#, "");
    csv.with("null", "").gives("a,b\n,\n\"\",x\n", 2, r#"{"a":null,"b":null};={"a":"","#, "columns: a, b.");
    csv.refuses("a,b\nNULL,1", "add --null 'NULL'");
    csv.gives("a,b\n\"NULL\",1", 1, r#""NULL""#, "");
    csv.refuses("a\tb\n1\tC:\\temp", "--format mysql");
    csv.with("delimiter", "\\t").gives("a\tb\n1\tC:\\temp", 1, r"C:\\temp", "");
    Setup::of("lines").gives("a\n\nb\n", 2, "", "such as line 2");
    Setup::of("lines").gives("a\n\n", 1, "", "");
    Setup::of("mysql").gives(
        "a\tb\n\"x\tNULL\ny\"\t1\\t\\\\\n",
        2,
        r#"{"a":"\"x","b":null};={"a":"y\"","b":"1\t\\"}"#,
        "",
    );
    for (text, error) in [
        ("tags\na;b\nc;d", "--header-line 2"),
        ("name\nSmith, John\nDoe, Jane", "--header-line 2"),
        ("price\n1,5\n2,5", "--header-line 2"),
        ("Amount\n1,234,567\n2,345,678", "--header-line 2"),
        ("name,\nAnn,\nBob,late\nCy,", "--header-line 3"),
        ("Name\nAnn\nBob\nSmith,John\nDoe,Jane", "--header-line 4"),
        ("Full name\nAnn Lee\nSmith;John\nDoe;Jane", "--header-line 3"),
        (",north\n2019,1", "column 1 has a value, but no name"),
        (",a\n1017,x\n2040,y", "line 2: column 1 has a value, but no name"),
        (",a\n0,x\n2,y", "line 3: column 1 has a value, but no name"),
        ("n,s\r\n1,\"a\r\n\"\r\n2", "line 4: the row has 1 cell, and the header has 2"),
        ("s\na\nb,c", "line 3: the row has 2 cells"),
        ("n,s\n1,\"a\n2,b\n", "line 2: a quote is not closed"),
        ("n,s\n1,\"a\n2,\"b\"\n", "line 2: a cell goes on"),
        ("s,s\na,b", "line 1: two columns have the name s"),
        (",s\nx,a", "line 2: column 1 has a value, but no name"),
        ("a,b;c\n1,2;3", "the delimiter may be ',' or ';'"),
        ("a\nb\nERROR: This file is incomplete.", "line 3: the download"),
    ] {
        csv.refuses(text, error);
    }
    csv.gives("a,b\nERROR: This file is incomplete,1", 1, "ERROR", "");
    Setup::default().refuses("ERROR: This file is incomplete. Down.", "the download");
    csv.refuses(b"a,b\n1,2\n\xe9,3", "line 3: a character is not UTF-8");
}

#[test]
fn unusual_headers_are_read_with_a_warning() {
    for (text, count, part, warning) in [
        ("Report\n2019;2020\n1;2\n3;4", 2, r#"{"2019":"1","#, "Line 2"),
        ("report\n2019,2020\n1,2", 1, r#"{"2019":"1","#, "Line 2"),
        ("Sales\nRegion\nRegion;Total\nN;1", 1, r#"{"Region":"N","#, "Line 3"),
        ("Staff list\nname;city\nAnn;Rome", 1, r#"{"name":"Ann","#, "Line 2"),
        ("Report\nMay 2026\nname;city\nAnn;Rome\nBob;Oslo", 2, r#"{"name":"Ann","#, "Line 3"),
        (",a\n1,x\n2,y", 2, r#"{"a":"y"}"#, "pandas"),
        ("Key,partitionID,Offset\na,0,1", 1, "Offset", "Download"),
    ] {
        Setup::of("csv").gives(text, count, part, warning);
    }
}

#[test]
fn a_file_without_a_header_loses_no_row() {
    let csv = Setup::of("csv");
    for text in [
        "1017,tea\n1042,milk",
        "1017,tea",
        "ann@example.com,Ann\nbo@example.com,Bo",
        "Ann;2026-01-31T09:30:00Z\nBo;",
        "A-17,tea\nA-204,milk",
        "Ann,Bonn\nBo,Bonn",
        "123e4567-e89b-12d3-a456-426614174000\tAnn",
    ] {
        csv.refuses(text, "--columns id,name");
        csv.with("columns", "a, b").gives(text, text.lines().count(), r#"{"a":"#, "");
    }
    csv.clone().schema("t-value", Language::Avro, AVRO).refuses("tea\nmilk", "names no field");
    csv.with("header_line", 1).gives("2024,total\n1,2", 1, r#"{"2024":"1","#, "");
    csv.gives("@timestamp,address1\n2026-01-31,12 Main St", 1, "@timestamp", "");
    csv.with("columns", "a,b").gives("1,5;x,y\n2,5;z,w", 2, r#"{"a":"1,5","b":"x,y"}"#, "");
    csv.with("columns", "a,b").refuses("1,2,3", "the row has 3 cells, and --columns has 2");
    csv.with("columns", "id,,name").refuses("ID,x,name\n1,2,Ann", "add --header-line 1");
    csv.gives("name, id\n\"Ann\", 1", 1, r#""id":"1""#, "");
    let renamed = csv.with("header_line", 1);
    renamed.with("columns", "id,a").gives(",a\n1017,x", 1, r#"={"id":"1017","a":"x"};"#, "");
    renamed.with("columns", ",a").gives(",a\n1017,x", 1, r#"={"a":"x"};"#, "");
}

#[test]
fn spaces_around_quotes_and_after_all_delimiters_are_no_data() {
    let csv = Setup::of("csv");
    csv.gives("id,name\n1, \"Lee, Ann\" \n2, Bo", 2, r#""Lee, Ann"};={"id":"2","name":" Bo"}"#, "");
    csv.gives("id, \"name\"\n1, \" Ann\"\n2, Bo", 2, r#"" Ann"};={"id":"2","name":"Bo"}"#, "");
}

#[test]
fn an_empty_cell_without_quotes_is_null_if_its_field_allows_that() {
    let avro = r#"{"type":"record","name":"A","fields":[{"name":"a","type":["null","string"]},{"name":"b","type":"string"}]}"#;
    let json = r#"{"properties":{"a":{"type":["string","null"]},"b":{"type":"string"}}}"#;
    for (language, schema, null) in [
        (Language::Avro, avro, r#""a":null,"#),
        (Language::Json, json, r#""a":null,"#),
        (Language::Protobuf, "syntax = 'proto3'; message M { optional string a = 1; string b = 2; }", ""),
    ] {
        let csv = Setup::of("csv").schema("t-value", language, schema);
        csv.gives("a,b\n,x\n\"\",y", 2, &format!(r#"={{{null}"b":"x"}};={{"a":"","b":"y"}}"#), "");
        csv.gives("a,b\nx,", 1, r#""b":"""#, "");
        csv.with("null", "\\N").gives("a,b\n,x", 1, r#""a":"""#, "");
    }
}

#[test]
fn local_numbers_and_dates_are_read_if_their_form_is_certain() {
    let schema = r#"{"type":"record","name":"A","fields":[{"name":"d","type":"double","default":0},
        {"name":"m","type":{"type":"bytes","logicalType":"decimal","precision":9,"scale":2},"default":"\u0000"},
        {"name":"on","type":{"type":"int","logicalType":"date"},"default":0},
        {"name":"at","type":{"type":"long","logicalType":"timestamp-millis"},"default":0}]}"#;
    let csv = Setup::of("csv").with("delimiter", ";").schema("t-value", Language::Avro, schema);
    let german = csv.with("decimal_separator", ",").with("date_order", "dmy");
    let american = csv.with("decimal_separator", ".").with("date_order", "mdy");
    let expected = r#"{"d":-1234.5,"m":"1000.25","on":"2026-02-01","at":"2026-02-01T13:30:00.000Z"}"#;
    for (setup, row) in [
        (&german, "-1.234,5;1\u{a0}000,25;1.2.2026;01.02.2026 13:30"),
        (&german, "-1,2345E+03;1000,25;01/02/2026 00:00;01-02-2026, 14:30:00 +01:00"),
        (&american, "-1,234.5;1'000.25;2/1/2026;2/1/2026 1:30:00\u{202f}PM"),
        (&csv, "-1234.5;1000.25;2026/2/1;1 Feb 2026 13:30"),
    ] {
        setup.with("time_zone", "UTC").gives(format!("d;m;on;at\n{row}"), 1, expected, "");
    }
    csv.refuses("m\n12,50", "--decimal-separator ,");
    csv.refuses("d\n1,234", "--decimal-separator .");
    csv.refuses("on\n01/02/2026", "--date-order dmy");
    for number in ["1.5", "0.500", "1,234.5", "1234.567", "1,2,3"] {
        german.refuses(format!("d\n{number}"), "is not a number such as 1234,5");
    }
    german.refuses("on\n01.02.26", "four digits");
    german.refuses("on\n12/31/2026", "no date in this --date-order");
    Setup::of("csv").with("date_order", "dmy").refuses("a\n1", "need a schema");
}

#[test]
fn a_key_gets_a_tombstone_in_each_version_that_it_fits() {
    let avro = |more: &str| {
        format!(r#"{{"type":"record","name":"K","fields":[{{"name":"id","type":"long"}}{more}]}}"#)
    };
    let proto = |more: &str| format!("syntax = 'proto3'; message K {{ int64 id = 1; {more} }}");
    for (language, first, second) in [
        (Language::Avro, avro(""), avro(r#",{"name":"t","type":"string","default":""}"#)),
        (Language::Protobuf, proto(""), proto("string t = 2;")),
    ] {
        let setup = Setup::of("lines").schema("t-key", language, &first).schema("t-key", language, &second);
        let mut import = setup.import(Warnings::new(drop));
        import.schemas.key = Encoder::of_topic(setup.registry.as_ref().unwrap(), "t", true).unwrap();
        for (key, expected) in
            [(r#"{"id":1}"#, &[1, 2][..]), (r#"{"id":1,"t":"x"}"#, &[2]), (r#"{"u":1}"#, &[])]
        {
            import.template.key = Some(key.into());
            let mut ids = Vec::new();
            let outcome = import.read_values(&mut [(1, None)].into_iter(), &mut |(_, record)| {
                ids.push(record.key.unwrap()[4]);
                Ok(())
            });
            assert!(ids == expected && outcome.is_err() == expected.is_empty(), "{key}: {ids:?}");
        }
    }
}

#[test]
fn what_the_topic_would_refuse_is_refused_first() {
    let json = Setup::of("json");
    json.config("cleanup.policy", "compact,delete").refuses("1", "line 1: the record has no key");
    let validated = json.config("confluent.value.schema.validation", "true");
    validated.refuses("1", "the value has no schema id");
    validated.clone().schema("t-value", Language::Avro, AVRO).gives("{}", 1, "", "");
    let other = validated.with("format", "binary").schema("other", Language::Avro, r#""int""#);
    other.refuses(b"\0\0\0\0\x01\x02", "the schema 1 is no version of t-value");
}

#[test]
fn an_edit_of_protobuf_changes_only_the_edited_fields() {
    let text = "syntax = 'proto3'; import 'google/protobuf/any.proto';
        message M { string s = 1; double d = 2; M one = 3; repeated M list = 4; map<string, M> by = 5; google.protobuf.Any any = 6; }";
    let schema = Schema::parse(Language::Protobuf, text, &[]).unwrap();
    let field = |number: u8, body: &[u8]| [&[number << 3 | 2, body.len() as u8], body].concat();
    // The field 9 is unknown.
    let item = |text: &str| [field(9, &text.as_bytes()[..1]), field(1, text.as_bytes())].concat();
    let entry = |key: &str, text: &str| field(5, &[field(1, key.as_bytes()), field(2, &item(text))].concat());
    let message = |[top, one, first, second, mapped, any]: [&str; 6]| {
        let any = field(6, &[field(1, b"x/M"), field(2, &item(any))].concat());
        let list =
            [first, second].map(|text| if text.is_empty() { Vec::new() } else { field(4, &item(text)) });
        let zero = [&[0x11][..], &(-0.0_f64).to_le_bytes()].concat();
        [zero, item(top), field(3, &item(one)), list.concat(), entry("k", mapped), entry("l", "z0"), any]
            .concat()
    };
    let texts = ["a0", "b0", "c0", "d0", "e0", "f0"];
    let original = message(texts);
    let shown = schema.decode_readable(&original, &[]).unwrap();
    let edit = |json: &str| {
        Edit { schema: &schema, message: &[], original: &original, json }.encode(&Warnings::new(drop))
    };
    for index in 0..texts.len() {
        let longer = format!("{}-edited", texts[index]);
        let mut expected = texts;
        expected[index] = &longer;
        let json = shown.to_string().replace(&format!("\"{}\"", texts[index]), &format!("\"{longer}\""));
        assert_eq!(edit(&json).unwrap(), message(expected), "{json}");
    }
    let with_list = |list: Value| {
        let mut value = shown.clone();
        value["list"] = list;
        edit(&value.to_string())
    };
    assert_eq!(
        with_list(json!([{"s": "d0"}, {"s": "c0"}])).unwrap(),
        message(["a0", "b0", "d0", "c0", "e0", "f0"])
    );
    assert_eq!(with_list(json!([{"s": "d0"}])).unwrap(), message(["a0", "b0", "", "d0", "e0", "f0"]));
    assert!(with_list(json!([{"s": "d1"}])).unwrap_err().to_string().contains("unclear to which new item"));
}

#[test]
fn an_edit_of_avro_changes_no_string_that_is_not_utf_8() {
    let schema = Schema::parse(Language::Avro, r#"{"type":"array","items":"string"}"#, &[]).unwrap();
    let edit = |json| {
        Edit { schema: &schema, message: &[], original: b"\x02\x02\xe9\0", json }.encode(&Warnings::new(drop))
    };
    assert!(edit("[\"\u{fffd}\",\"b\"]").is_err() && edit(r#"["é","b"]"#).is_ok());
}

#[test]
fn cells_get_the_types_of_the_schema() {
    let csv = Setup::of("csv").schema("t-value", Language::Avro, AVRO);
    csv.gives(
        "N, s,b,f,d,l\n 7.0 , 1.0,t,.5,-inf,[2]",
        1,
        r#"{"n":7,"s":" 1.0","b":true,"f":0.5,"d":"-Infinity","l":[2]"#,
        "",
    );
    csv.gives("n,s,b\n,,f", 1, r#"{"n":null,"s":null,"b":false"#, "");
    csv.gives("n,at\n\\N,NULL", 1, r#""at":null"#, "");
    csv.gives("s\na;b\nc;d", 2, "a;b", "");
    csv.refuses("n;s\n1,5;a", "line 2: column n: '1,5' is not a number");
    csv.gives("d\n5.", 1, r#""d":5.0"#, "");
    csv.refuses("d\n.", "is not a number");
    csv.refuses("d\nNA", "--null NA");
    csv.refuses("at\n202401310930", "--epoch-unit");
    csv.refuses("at\n2024013109", "--epoch-unit");
    let midnight = "2026-01-01T00:00:00.000Z";
    csv.gives("at\n1767225600000", 1, midnight, "");
    csv.gives("at\n1767225600.000000", 1, midnight, "taken for s");
    csv.gives("at\n2026-01-01 01:00:00+01", 1, midnight, "");
    csv.with("time_zone", "+08:00").gives("at\n2026-01-01 08:00:00", 1, midnight, "");
    csv.with("epoch_unit", "s").gives("at\n-0.5", 1, "1969-12-31T23:59:59.500Z", "");
    csv.refuses("at\n2026-01-01 08:00:00", "--time-zone");
    csv.with("format", "json").gives(r#"{"at":1767225600}"#, 1, "1970-01-21", "another unit");
    csv.refuses("at\n20260101", "--epoch-unit");
    csv.refuses("at\n1767225600000\n1767225600", "line 3");
    csv.refuses("at\n1767225600000001", "finer");
    let optional = PROTOBUF.replace("string", "optional string");
    let protobuf = Setup::of("csv").with("null", "").schema("t-value", Language::Protobuf, &optional);
    protobuf.gives("order_id,s\n1,\"\"\n2,", 2, r#""s":""};={"order_id":2}"#, "");
    let schema = r#"{"properties":{"a":{"type":["number","null"]},"b":{"type":"number"}},"required":["a"]}"#;
    Setup::of("csv").schema("t-value", Language::Json, schema).gives(
        "a,b,c\n,,x",
        1,
        r#"{"a":null,"c":"x"}"#,
        "",
    );
}

#[test]
fn no_number_is_rounded_silently() {
    let avro = Setup::of("json").schema("t-value", Language::Avro, AVRO);
    avro.gives(
        r#"{"n":9007199254740993,"f":0.100000001,"d":0.10000000000000001}"#,
        1,
        "9007199254740993",
        "",
    );
    avro.gives(r#"{"f":1234567.89}"#, 1, "", "1234567.89 is stored as");
    avro.refuses(r#"{"f":1e-50}"#, "would be rounded to 0");
    avro.refuses(r#"{"f":1234567.99}"#, "would be rounded");
    let mut lenient = avro.import(Warnings::new(drop));
    lenient.plan.refuses_rounding = false;
    lenient.read_file(&mut Cursor::new(r#"{"f":123456789.5}"#), &mut |_| Ok(())).unwrap();
    avro.refuses(r#"{"n":16777217,"f":16777217}"#, "would be rounded");
    avro.refuses(r#"{"d":{"double":9007199254740993}}"#, "would be rounded");
    avro.with("allow_rounding", true).gives(r#"{"f":16777217}"#, 1, "16777216", "");
    Setup::of("json")
        .schema("t-value", Language::Protobuf, PROTOBUF)
        .refuses(r#"{"orderId":9007199254740993.0}"#, "would be rounded");
    Setup::of("json").with("key_field", "k").gives(
        r#"{"k":123456789012345678901}"#,
        1,
        "123456789012345678901=",
        "",
    );
}

#[test]
fn arrays_and_lines_give_the_same_records() {
    let json = Setup::of("json");
    let first = r#"{"a":"\\\" ,]","b":0.10000000000000000001}"#;
    let spaced = first.replace("\":", "\" :\n ");
    for text in [format!("[{first},[1]]"), format!("\n[\n {spaced} ,\n [ 1 ]\n]\n"), format!("{first}\r[1]")]
    {
        json.gives(text, 2, &format!("={first};=[1];"), "");
    }
    json.gives(" [ ] ", 0, "", "");
    json.gives("[1,2]\n[3]", 2, "=[1,2];", "");
    json.with("skip", 2).gives("1 22 333", 1, "=333;", "");
    json.refuses("{}\n{\"a\":1,}", "line 2: invalid JSON");
    json.refuses("[1,\n2", "line 2: invalid JSON");
    json.with("keep_partitions", true).refuses("1", "only for a dump");
    json.gives(r#"{"barnabas_dump":1,"value":"a"}"#, 1, "barnabas_dump", "use --format dump");
    Setup::of("csv").gives("partition,offset,timestamp\n0,1,2", 1, "offset", "looks like an export");
}

#[test]
fn a_dump_is_checked_against_the_topic() {
    let lines = |all: &[&str]| {
        Vec::from_iter(all.iter().map(|fields| format!(r#"{{"barnabas_dump":1,"value":"v",{fields}}}"#)))
            .join("\n")
    };
    let dump = Setup::default();
    let two_topics = lines(&[r#""topic":"a""#, r#""topic":"b","key":{"id": 1}"#]);
    dump.refuses(&two_topics, "line 2: the dump has several topics");
    dump.with("from_topic", json!(["b"])).gives(&two_topics, 1, r#"{"id":1}=v"#, "");
    dump.with("from_topic", json!(["a", "c"])).refuses(&two_topics, "no record of the topic c");
    dump.refuses(
        lines(&[r#""topic":"a","partition":0,"offset":2"#, r#""topic":"a","partition":0,"offset":1"#]),
        "comes after",
    );
    dump.refuses(lines(&[r#""vaule":"w""#]), "unknown field `vaule`");
    dump.refuses(r#"{"barnabas_dump":1,"key":"k"}"#, "missing field `value`");
    dump.refuses(r#"{"barnabas_dump":2,"new":1}"#, "newer");
    dump.gives(lines(&[r#""partition":2"#]), 1, "", "--keep-partitions");
    dump.with("keep_partitions", true).refuses(lines(&[r#""partition":3"#]), "no partition 3");
    dump.with("keep_partitions", true).gives("", 0, "", "");
    dump.gives(lines(&[r#""topic":"t","key":"a","partition":1"#]), 1, "", "");
    dump.refuses(lines(&[r#""topic":"t","key":"a","partition":0"#]), "Add --keep-partitions");

    let hour_ago = format!(r#""timestamp":{}"#, jiff::Timestamp::now().as_millisecond() - 3_600_000);
    dump.gives(lines(&[&hour_ago]), 1, "", "DescribeConfigs");
    let old = lines(&[r#""timestamp":5"#]);
    let expiring = dump.config("retention.ms", "1000").config("cleanup.policy", "delete");
    dump.gives(&old, 1, "", "DescribeConfigs");
    expiring.refuses(&old, "retention.ms=1000");
    expiring.config("retention.ms", "-1").gives(&old, 1, "", "");
    expiring.config("message.timestamp.type", "LogAppendTime").gives(&old, 1, "", "");
    expiring.config("cleanup.policy", "compact").refuses(&old, "no key");
    dump.config("message.timestamp.before.max.ms", "9").refuses(&old, "before.max.ms=9");
    for (choice, timestamp) in [("keep", Some(5)), ("now", None)] {
        assert_eq!(expiring.with("timestamps", choice).read(&old).unwrap().0[0].timestamp, timestamp);
    }
}

#[test]
fn a_schema_keeps_its_meaning_in_another_registry() {
    let dump = Setup::default().with("keep_partitions", true);
    let source = dump.clone().schema("t-value", Language::Protobuf, PROTOBUF);
    let value = |setup: &Setup, line: &str| setup.read(line).unwrap().0.remove(0).value.unwrap();
    // The field 3 is unknown.
    let original = &b"\0\0\0\0\x01\0\x12\x03tea\x18\x05"[..];
    let line = source.dump(&ProducerRecord::to("t").value(original));
    // Dumps in users' files depend on these hashes.
    assert!(
        line.contains("dffb49f86a8fe904") && line.contains("0c0900eae4290a19:e0adb090878874fe"),
        "{line}"
    );
    assert_eq!(value(&source, &line), original);
    source.gives(line.replace("tea", "milk"), 1, "milk", "keeps 2 bytes of unknown fields");
    assert_eq!(value(&source, &line.replace("tea", "milk")), b"\0\0\0\0\x01\0\x12\x04milk\x18\x05"[..]);
    source.refuses(line.replace("order_id", "other"), "other");
    source.refuses(line.replace("\"id\":1", "\"id\":2"), "cannot be edited");
    dump.refuses(&line, "no schema registry");
    assert_eq!(value(&dump.with("raw", true), &line), original);
    dump.with("raw", true).refuses(line.replace("tea", "milk"), "was edited");
    let large = source.dump(
        &source
            .with("format", "json")
            .with("keep_partitions", false)
            .read(r#"{"order_id":9007199254740993}"#)
            .unwrap()
            .0[0],
    );
    source.refuses(large.replace("740993", "740992"), "has rounded");

    let other = dump.clone().schema("other", Language::Avro, AVRO);
    other.refuses(&line, "is no version of t-value");
    other.refuses(dump.dump(&ProducerRecord::to("t").value(original)), "may mean another");
    other.gives(dump.dump(&ProducerRecord::to("t").value(&original[..8])), 1, "", "8 bytes");
    dump.clone().schema("other", Language::Protobuf, PROTOBUF).gives(&line, 1, "tea", "no subject t-value");
    let other = other.schema("t-value", Language::Protobuf, PROTOBUF);
    other.refuses(dump.dump(&ProducerRecord::to("t").value("{}")), "names no schema");
    assert_eq!(value(&other, &line), [b"\0\0\0\0\x02", &original[5..]].concat());
    let in_header =
        source.dump(&ProducerRecord::to("t").value(&original[6..]).header(VALUE_HEADER, &original[..6]));
    other.gives(in_header.replace("tea", "milk"), 1, r#""s":"milk""#, "the id 2");
}
