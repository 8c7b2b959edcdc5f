//! Generated data: restarts, annotations, and schemas that are refused.

use connect_api::testing::{SourceTest, run};
use connect_api::{Regex, Result};
use connect_local::DatagenSource;

use crate::values;

async fn start(more: &[(&str, &str)]) -> Result<SourceTest> {
    SourceTest::start::<DatagenSource>(&[&[("kafka.topic", "t"), ("max.interval", "0")], more].concat()).await
}

/// The values of a record's only field.
async fn field(avro_type: &str, count: usize) -> Result<Vec<String>> {
    let schema = format!(r#"{{"type":"record","name":"R","fields":[{{"name":"f","type":{avro_type}}}]}}"#);
    let config = [("schema.string", &*schema), ("schema.keyfield", "f"), ("random.seed", "1")];
    let records = start(&config).await?.take(count).await?;
    records.iter().try_for_each(|record| record.value.value.as_struct().unwrap().validate())?;
    Ok(records.iter().map(|record| record.key.value.to_string()).collect())
}

#[test]
fn a_restarted_task_repeats_what_it_had_not_committed() {
    run(async {
        let mut source = start(&[("quickstart", "Orders"), ("iterations", "5")]).await.unwrap();
        source.take(2).await.unwrap();
        source.commit().await.unwrap();
        let rest = source.take(3).await.unwrap();
        assert_eq!(rest[0].key.value.as_i64(), Some(2));
        source.crash().await.unwrap();
        assert_eq!(values(&source.take(3).await.unwrap()), values(&rest));
        assert_eq!(source.poll().await.unwrap(), []);
    });
}

#[test]
fn annotations_shape_the_values() {
    let cases = [
        ("int", r#""iteration":{"start":1,"restart":4,"initial":2}"#, "2 3 1 2 3 1"),
        ("long", r#""iteration":{"start":0,"step":-5}"#, "0 -5 -10 -15 -20 -25"),
        ("double", r#""iteration":{"start":0,"step":0.5,"restart":1}"#, r"(0\.0 0\.5 ?){3}"),
        ("string", r#""iteration":{"start":7},"prefix":"id-""#, "id-7 id-8 .*"),
        ("boolean", r#""iteration":{"start":false}"#, "(false true ?){3}"),
        ("boolean", r#""odds":1"#, "(true ?){6}"),
        ("int", r#""range":{"min":-2,"max":0}"#, "(-[12] ?){6}"),
        ("string", r#""regex":"(ab|c)\\d{2}","suffix":"!""#, r"((ab|c)\d\d! ?){6}"),
        ("string", r#""length":3"#, "([a-z]{3} ?){6}"),
        (r#"map","values":"null"#, r#""length":1,"keys":{"options":["k"]}"#, r"(\{k=null\} ?){6}"),
        (
            r#"bytes","precision":4,"scale":2,"logicalType":"decimal"#,
            r#""range":{"min":1,"max":2}"#,
            r"([12]\.\d\d ?){6}",
        ),
    ];
    run(async {
        for (kind, annotations, expected) in cases {
            let found = field(&format!(r#"{{"type":"{kind}","arg.properties":{{{annotations}}}}}"#), 6)
                .await
                .unwrap()
                .join(" ");
            assert!(Regex::new(expected).unwrap().matches(&found).unwrap(), "{annotations}: {found}");
        }
        let optional = r#"["null",{"type":"record","name":"S","fields":[{"name":"a","type":"int"}],"arg.properties":{"options":[{"a":1}]}}]"#;
        let found = field(optional, 20).await.unwrap();
        assert!(found.contains(&"null".into()) && found.contains(&"Struct{a=1}".into()), "{found:?}");
    });
}

#[test]
fn a_schema_that_cannot_work_is_refused_with_its_field() {
    let cases = [
        (r#"["null","R"]"#, "contains itself"),
        (r#"{"type":"int","arg.properties":{"regex":"a"}}"#, "this regex has no effect"),
        (r#""int","arg.properties":{}"#, "from the field into its type"),
        (r#"["int","string"]"#, "f: a union must have"),
        (r#"{"type":"int","arg.properties":{"rnage":{}}}"#, "f: arg.properties: rnage is none of"),
        (r#"{"type":"int","arg.properties":{"options":["a"]}}"#, "does not fit"),
        (r#"{"type":"string","arg.properties":{"regex":"((a{1000}){1000}){1000}"}}"#, "more than a million"),
    ];
    run(async {
        for (avro_type, expected) in cases {
            let error = field(avro_type, 1).await.unwrap_err();
            assert!(error.message().contains(expected), "{error}");
        }
    });
}
