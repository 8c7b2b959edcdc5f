//! The test kit's rules for the connectors of files.

use connect_api::Result;
use connect_api::testing::rules::{Input, Target, check_sink, check_source};
use connect_api::testing::{SinkTest, SourceTest, run};
use connect_local::{FileSink, FileSource, TailSource};

struct Log<const IS_TAILED: bool>(tempfile::TempDir);

impl<const IS_TAILED: bool> Default for Log<IS_TAILED> {
    fn default() -> Self {
        Log(tempfile::tempdir().unwrap())
    }
}

impl<const IS_TAILED: bool> Log<IS_TAILED> {
    fn path(&self) -> String {
        format!("{}/app.log", self.0.path().display())
    }
}

impl<const IS_TAILED: bool> Input for Log<IS_TAILED> {
    async fn start(&self) -> Result<SourceTest> {
        let path = self.path();
        match IS_TAILED {
            true => SourceTest::start::<TailSource>(&[("paths", &path), ("topic", "t")]).await,
            false => {
                SourceTest::start::<FileSource>(&[("file", &path), ("topic", "t"), ("batch.size", "4")]).await
            }
        }
    }

    async fn append(&self, texts: &[String]) {
        crate::append(self.path().as_ref(), texts.join("\n") + "\n");
    }

    async fn clear(&self) {
        std::fs::remove_file(self.path()).unwrap();
    }
}

impl Target for Log<false> {
    async fn start(&self) -> Result<SinkTest> {
        SinkTest::start::<FileSink>(&[("file", &self.path())]).await
    }

    async fn content(&self) -> String {
        std::fs::read_to_string(self.path()).unwrap()
    }
}

#[test]
fn each_connector_follows_the_rules() -> Result<()> {
    run(check_source::<Log<false>>())?;
    run(check_source::<Log<true>>())?;
    run(check_sink::<Log<false>>())
}
