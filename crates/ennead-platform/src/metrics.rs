//! Queries Prometheus, and parses its answers.

use std::collections::BTreeMap;

use ennead_components::prometheus::{self, TimeRange};
use ennead_model::Node;
use serde_json::Value;

use crate::session::Session;

/// The answer to one query.
#[derive(Debug, Clone, Default)]
pub struct Answer {
    pub series: Vec<Series>,
    pub error: Option<String>,
}

/// The values of one metric over time.
#[derive(Debug, Clone)]
pub struct Series {
    labels: BTreeMap<String, String>,
    /// Pairs of time, in seconds since 1970, and a finite value; at least one.
    pub points: Vec<(f64, f64)>,
}

impl Series {
    /// Returns a label's value; empty if it has none.
    pub fn label(&self, name: &str) -> &str {
        self.labels.get(name).map_or("", String::as_str)
    }

    /// Returns the name that [`named`] gave its expression.
    pub fn name(&self) -> &str {
        self.label("what")
    }

    /// Returns the newest value.
    pub fn value(&self) -> f64 {
        self.points.last().map_or(0.0, |(_, value)| *value)
    }

    /// Skips values that are not finite, such as the mean time of zero requests. Returns `None` if
    /// no value is left.
    fn parse(json: &Value) -> Option<Self> {
        let pairs =
            json["values"].as_array().map_or(std::slice::from_ref(&json["value"]), Vec::as_slice);
        let point = |pair: &Value| {
            let value: f64 = pair[1].as_str()?.parse().ok()?;
            value.is_finite().then_some((pair[0].as_f64()?, value))
        };
        let points: Vec<_> = pairs.iter().filter_map(point).collect();
        let labels = serde_json::from_value(json["metric"].clone()).ok()?;
        (!points.is_empty()).then_some(Self { labels, points })
    }
}

impl Answer {
    /// `None` if it is not JSON: a Prometheus that is starting answers in plain text.
    pub fn parse(text: &str) -> Option<Self> {
        let json: Value = serde_json::from_str(text).ok()?;
        let series = json["data"]["result"].as_array().into_iter().flatten();
        let error = json["error"].as_str().map(str::to_owned);
        Some(Self { series: series.filter_map(Series::parse).collect(), error })
    }

    /// Returns the first series of an expression from [`named`].
    pub fn find(&self, name: &str) -> Option<&Series> {
        self.series.iter().find(|series| series.name() == name)
    }
}

/// Names an expression, so that its series can be told from those of others that are joined with
/// `or`.
pub fn named(name: &str, expression: &str) -> String {
    format!(r#"label_replace({expression}, "what", "{name}", "", "")"#)
}

/// Evaluates an expression now, on the first Prometheus that answers. If none does, there are no
/// series.
pub async fn query(session: &Session, expression: &str) -> Answer {
    for node in session.spec().fleet.running(prometheus::NAME) {
        let output = session.pool().run(&node.name, &prometheus::query(node, expression)).await;
        if let Some(answer) = output.ok().and_then(|output| Answer::parse(&output.stdout_text())) {
            return answer;
        }
    }
    Answer::default()
}

/// Returns one answer for each query, from the first Prometheus that answers.
pub async fn query_ranges(session: &Session, queries: &[(&str, TimeRange)]) -> Option<Vec<Answer>> {
    for node in session.spec().fleet.running(prometheus::NAME) {
        if let Some(answers) = query_ranges_on(session, node, queries).await {
            return Some(answers);
        }
    }
    None
}

/// Like [`query_ranges`], for one node. After a query that takes too long, all answers are errors.
async fn query_ranges_on(
    session: &Session,
    node: &Node,
    queries: &[(&str, TimeRange)],
) -> Option<Vec<Answer>> {
    let command = prometheus::queries(node, queries);
    let text = session.pool().run(&node.name, &command).await.ok()?.stdout_text();
    let mut answers: Vec<Answer> = text.lines().map_while(Answer::parse).collect();
    if answers.is_empty() {
        return None;
    }

    let error = Some("Prometheus did not answer in time".to_owned());
    answers.resize(queries.len(), Answer { series: Vec::new(), error });
    Some(answers)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn instants_ranges_and_errors_are_read_without_what_is_not_a_number() {
        let instant = r#"{"status":"success","data":{"resultType":"vector","result":[
            {"metric":{"what":"time"},"value":[10.5,"NaN"]},
            {"metric":{"what":"keys","instance":"a"},"value":[10.5,"3"]}]}}"#;
        let answer = Answer::parse(instant).unwrap();
        assert!(answer.find("time").is_none());
        let keys = answer.find("keys").unwrap();
        assert_eq!((keys.label("instance"), &keys.points[..]), ("a", &[(10.5, 3.0)][..]));

        let range =
            r#"{"data":{"result":[{"metric":{},"values":[[1,"2"],[2,"+Inf"],[3,"0.5"]]}]}}"#;
        assert_eq!(Answer::parse(range).unwrap().series[0].points, [(1.0, 2.0), (3.0, 0.5)]);

        let failed = Answer::parse(r#"{"status":"error","error":"parse error"}"#).unwrap();
        assert_eq!(failed.error.as_deref(), Some("parse error"));
        assert!(Answer::parse("Service Unavailable").is_none());
    }
}
