//! Writes the results of a run as JUnit XML.

use std::fmt::Write as _;

use super::tally::{Tally, Verdict};

const PATH: &str = "target/test/junit.xml";

pub(super) fn write(tally: &Tally) -> anyhow::Result<()> {
    let mut xml = String::from("<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<testsuites>\n");
    for cases in tally.cases.chunk_by(|one, next| one.suite == next.suite) {
        let suite = escape(&cases[0].suite);
        writeln!(xml, r#"  <testsuite name="{suite}" tests="{}">"#, cases.len())?;
        for case in cases {
            let time = case.seconds.map_or_default(|seconds| format!(r#" time="{seconds}""#));
            let result = match case.verdict {
                Verdict::Passed => String::new(),
                Verdict::Skipped => "<skipped/>".to_owned(),
                Verdict::Failed => format!(r#"<failure message="see target/test/{suite}.log"/>"#),
            };
            let name = escape(&case.name);
            let attributes = format!(r#"classname="{suite}" name="{name}"{time}"#);
            writeln!(xml, "    <testcase {attributes}>{result}</testcase>")?;
        }
        xml.push_str("  </testsuite>\n");
    }
    Ok(std::fs::write(PATH, xml + "</testsuites>\n")?)
}

fn escape(text: &str) -> String {
    let text = text.replace(char::is_control, " ");
    text.replace('&', "&amp;").replace('<', "&lt;").replace('"', "&quot;")
}
