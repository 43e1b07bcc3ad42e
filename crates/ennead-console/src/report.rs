//! One page for a manager or an auditor. It needs no other file.

use askama::Template;

#[derive(Debug, Template)]
#[template(path = "report.html")]
pub struct Report {
    pub platform: String,
    pub period: String,
    pub sections: Vec<Section>,
}

#[derive(Debug, Default)]
pub struct Section {
    pub title: &'static str,
    /// What the table shows, and where it comes from.
    pub about: String,
    pub header: &'static [&'static str],
    pub rows: Vec<Vec<String>>,
    /// What is not known, and why.
    pub gaps: Vec<String>,
}

impl Report {
    pub fn html(&self) -> Result<String, askama::Error> {
        self.render()
    }
}
