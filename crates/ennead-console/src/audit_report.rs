//! One page for a manager or an auditor. It needs no other file.

use askama::Template;
use serde::Serialize;

#[derive(Debug, Serialize, Template)]
#[template(path = "report.html")]
pub struct Report {
    pub platform: String,
    pub period: String,
    pub sections: Vec<Section>,
}

#[derive(Debug, Clone, Serialize)]
pub struct Section {
    pub title: &'static str,
    /// What the table shows, and where it comes from.
    pub about: &'static str,
    pub header: &'static [&'static str],
    pub rows: Vec<Vec<String>>,
    /// The text to show if the table is empty.
    pub if_empty: &'static str,
    /// What is not known, and why.
    pub gaps: Vec<String>,
}

impl Section {
    /// Creates a section without rows.
    pub fn new(title: &'static str, about: &'static str, header: &'static [&'static str]) -> Self {
        let if_empty = "There is no record.";
        Self { title, about, header, rows: Vec::new(), if_empty, gaps: Vec::new() }
    }
}

impl Report {
    pub fn html(&self) -> Result<String, askama::Error> {
        self.render()
    }
}
