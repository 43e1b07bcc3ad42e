//! The status of an instance: one type for each component, from which its role, its drift, its
//! warnings and its metrics follow. So `ennead status`, plans and alerts cannot disagree.

use std::collections::BTreeMap;
use std::fmt::{self, Display};

use ennead_model::{ComponentName, Known, Observation, Role};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::component::{Answer, ComponentError};

/// What a component's observer returns. It travels as JSON, in [`Observation::status`].
pub trait InstanceStatus: Serialize + DeserializeOwned {
    /// Returns the status of an instance of this type's component.
    fn of(observation: &Observation) -> Known<Self> {
        match &observation.status {
            Known::Unknown { why } => Known::unknown(why),
            Known::Known(json) => match Self::deserialize(json) {
                Ok(status) => Known::Known(status),
                Err(error) => Known::unknown(format!("its status cannot be read: {error}")),
            },
        }
    }

    /// Returns the value for [`Observation::status`].
    fn to_known(&self) -> Known<Value> {
        Known::Known(serde_json::json!(self))
    }

    fn role(&self) -> Option<Role> {
        None
    }

    /// Returns what sending the order again repairs, one line each.
    fn drift(&self) -> Vec<String> {
        Vec::new()
    }

    /// Returns the problems that do not make the instance unhealthy, each with what to do.
    fn warnings(&self, _node: &str) -> Vec<String> {
        Vec::new()
    }

    /// Adds the metrics that no exporter has.
    fn metrics(&self, _to: &mut Metrics) {}
}

/// An [`InstanceStatus`] of any component, and what follows from it on the node.
#[derive(Debug, Default)]
pub struct Observed {
    /// Null for a component that has only its health to report.
    pub status: Value,
    pub role: Option<Role>,
    pub drift: Vec<String>,
    pub metrics: Metrics,
}

/// Turns an observer into the result of [`Component::observe`](crate::Component).
pub fn observed<'a, S: InstanceStatus>(
    observer: impl Future<Output = Result<S, ComponentError>> + Send + 'a,
) -> Answer<'a, Observed> {
    Box::pin(async move {
        let status = observer.await?;
        let (role, drift, mut metrics) = (status.role(), status.drift(), Metrics::default());
        status.metrics(&mut metrics);
        Ok(Observed { status: serde_json::json!(status), role, drift, metrics })
    })
}

/// The function for [`Component::warnings`](crate::Component).
pub(crate) fn warnings<S: InstanceStatus>(node: &str, of: &Observation) -> Known<Vec<String>> {
    match S::of(of) {
        Known::Known(status) => Known::Known(status.warnings(node)),
        Known::Unknown { why } => Known::Unknown { why },
    }
}

/// Parses JSON for an observer. `source` names the file or the answer, for the error.
pub fn parse<T: DeserializeOwned>(
    component: &'static ComponentName,
    source: &str,
    json: &[u8],
) -> Result<T, ComponentError> {
    serde_json::from_slice(json).map_err(|error| ComponentError::Answer {
        component,
        what: format!("cannot read {source}: {error}"),
    })
}

/// Values by series. `Display` gives the text format of Prometheus.
#[derive(Debug, Default)]
pub struct Metrics(BTreeMap<String, String>);

impl Metrics {
    /// Adds a number. Of two for the same series, the first stays: the exporter would refuse both.
    pub fn add(&mut self, name: &str, labels: &[(&str, &str)], value: impl Display) {
        let mut pairs = Vec::new();
        for (label, text) in labels {
            // Alerts carry labels into terminals, mail and chats.
            let text = text.replace(char::is_control, "?");
            pairs.push(format!("{label}=\"{}\"", text.replace('\\', r"\\").replace('"', "\\\"")));
        }
        let series = if pairs.is_empty() {
            name.to_owned()
        } else {
            format!("{name}{{{}}}", pairs.join(","))
        };
        self.0.entry(series).or_insert_with(|| value.to_string());
    }

    /// Like [`Metrics::add`], if there is a value.
    pub fn add_some(&mut self, name: &str, labels: &[(&str, &str)], value: Option<impl Display>) {
        if let Some(value) = value {
            self.add(name, labels, value);
        }
    }

    /// Adds the series of an earlier text whose names have one of these prefixes.
    pub fn keep(&mut self, earlier: &str, prefixes: &[&str]) {
        for (series, value) in earlier.lines().filter_map(|line| line.rsplit_once(' ')) {
            if prefixes.iter().any(|prefix| series.starts_with(prefix)) {
                self.0.insert(series.to_owned(), value.to_owned());
            }
        }
    }

    pub fn merge(&mut self, other: Self) {
        self.0.extend(other.0);
    }
}

impl Display for Metrics {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|(series, value)| writeln!(f, "{series} {value}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_label_can_neither_forge_nor_repeat_a_series() {
        let mut metrics = Metrics::default();
        metrics.add("a", &[("b", "\"} 1\nc \\")], 2);
        metrics.add("a", &[("b", "\"} 1\tc \\")], 3);
        assert_eq!(metrics.to_string().trim_end(), r#"a{b="\"} 1?c \\"} 2"#);
    }
}
